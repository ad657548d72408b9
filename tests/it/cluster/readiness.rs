//! Polls the readiness of replicas, as a load balancer does.

use std::time::Duration;

use crate::harness::cluster::Cluster;
use crate::harness::http;
use crate::support::workers::Workers;

const POLL: Duration = Duration::from_millis(10);

/// Background threads that check that replicas stay ready.
pub(crate) struct ReadinessMonitor(Workers<usize>);

impl ReadinessMonitor {
    pub(crate) fn start(cluster: &Cluster, names: &[&'static str]) -> ReadinessMonitor {
        let mut pollers = Workers::default();
        for &name in names {
            let address = cluster.server(name).addr();
            pollers.repeat(POLL, move || {
                let ready = http::send(address, "GET", "/-/ready", b"");
                assert_eq!(ready.status, 200, "{name}: {}", ready.text());
                1
            });
        }
        ReadinessMonitor(pollers)
    }

    /// Stops polling, and fails if a replica was ever not ready.
    pub(crate) fn assert_always_ready(self) {
        assert!(!self.0.finish().contains(&0), "no probe was sent");
    }
}
