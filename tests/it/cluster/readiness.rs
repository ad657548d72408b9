//! Polls the readiness of replicas, as a load balancer does.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use crate::harness::cluster::Cluster;
use crate::harness::http;

const POLL: Duration = Duration::from_millis(10);

/// Background threads that check that replicas stay ready.
pub(crate) struct ReadinessMonitor {
    stop: Arc<AtomicBool>,
    pollers: Vec<JoinHandle<usize>>,
}

impl ReadinessMonitor {
    pub(crate) fn start(cluster: &Cluster, names: &[&'static str]) -> ReadinessMonitor {
        let stop = Arc::new(AtomicBool::new(false));
        let pollers = names.iter().map(|name| {
            let (name, address, stop) = (*name, cluster.server(name).addr(), Arc::clone(&stop));
            std::thread::spawn(move || {
                let mut count = 0;
                while !stop.load(Ordering::Relaxed) {
                    let ready = http::send(address, "GET", "/-/ready", b"");
                    assert_eq!(ready.status, 200, "{name}: {}", ready.text());
                    count += 1;
                    std::thread::sleep(POLL);
                }
                count
            })
        });
        ReadinessMonitor { pollers: pollers.collect(), stop }
    }

    /// Stops polling, and fails if a replica was ever not ready.
    pub(crate) fn assert_always_ready(self) {
        self.stop.store(true, Ordering::Relaxed);
        for poller in self.pollers {
            assert!(poller.join().unwrap() > 0, "no probe was sent");
        }
    }
}
