//! Replicas are restarted one after the other behind a load balancer, and no client notices.

use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use super::load::{Load, LoadBalancer};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::http;
use crate::harness::process::WAIT_TIMEOUT;

/// How long a replica serves after it turns not ready: enough for the balancer on a busy machine.
const DELAY: &str = "--cluster.shutdown-delay=1500ms";

/// The balancer's probe interval.
const POLL: Duration = Duration::from_millis(20);

/// Keeps a replica in service while it is ready. The result is set when a probe fails.
fn balance(cluster: &Cluster, balancer: &Arc<LoadBalancer>, name: &'static str) -> NotReadyReason {
    let address = cluster.server(name).addr();
    balancer.enable(cluster, name);
    let reason = NotReadyReason::default();
    let (balancer, shared) = (Arc::clone(balancer), Arc::clone(&reason));
    std::thread::spawn(move || {
        let probe = http::request("GET", "/-/ready", &[], b"");
        let why = loop {
            match http::exchange(address, &probe) {
                Ok(response) if response.status == 200 => std::thread::sleep(POLL),
                Ok(response) => break response.text(),
                Err(err) => break err.to_string(),
            }
        };
        balancer.disable(name);
        *shared.lock().unwrap() = Some(why);
    });
    reason
}

type NotReadyReason = Arc<Mutex<Option<String>>>;

/// Pushes over one keep-alive connection until a response has `Connection: close`, as pooling
/// clients do. The thread returns the number of its last push.
fn push_until_connection_close(cluster: &Cluster, name: &str) -> JoinHandle<u32> {
    let mut connection = TcpStream::connect(cluster.server(name).addr()).unwrap();
    connection.set_nodelay(true).unwrap();
    let target = format!("/metrics/job/kept/at/{name}");
    std::thread::spawn(move || {
        let mut n = 0;
        loop {
            n += 1;
            let body = format!("k {n}\n");
            let length = body.len();
            let head = format!("PUT {target} HTTP/1.1\r\nHost: gate\r\nContent-Length: {length}");
            connection.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).unwrap();
            let response = http::read_response(&mut connection, false)
                .unwrap_or_else(|err| panic!("{target}: push {n} was cut off: {err}"));
            assert_eq!(response.status, 200, "{target}: {}", response.text());
            if response.header("Connection") == Some("close") {
                assert_eq!(connection.read(&mut [0]).unwrap(), 0, "the connection is still open");
                return n;
            }
            std::thread::sleep(POLL);
        }
    })
}

#[test]
fn a_rolling_restart_fails_no_push_and_no_scrape() {
    let mut cluster = Cluster::start_all(THREE, &[DELAY]);
    let balancer = Arc::new(LoadBalancer::default());
    let mut reasons: BTreeMap<&str, NotReadyReason> =
        THREE.iter().map(|name| (*name, balance(&cluster, &balancer, name))).collect();
    // Only the stopping replica ever leaves service, even during a leadership transfer.
    let all_serve = |reasons: &BTreeMap<&str, NotReadyReason>, except: &str| {
        for (name, reason) in reasons.iter().filter(|(name, _)| **name != except) {
            assert_eq!(*reason.lock().unwrap(), None, "{name}");
        }
    };
    let load = Load::start(&balancer);
    load.wait_for_writes(30);
    // The leader first, so that each replica transfers leadership at most once.
    let first = cluster.leader();
    let others = THREE.iter().copied().filter(|name| *name != first);
    for name in std::iter::once(first).chain(others) {
        let was_leader = cluster.leader() == name;
        let pusher = push_until_connection_close(&cluster, name);
        load.wait_for_writes(10);
        assert!(!pusher.is_finished(), "{name} closed a connection for no reason");
        cluster.server(name).signal("TERM");
        if was_leader {
            // The old leader is still running when its successor takes over.
            eventually(WAIT_TIMEOUT, "the leadership transfer", || {
                let leader = cluster.status(name)["leader"].as_str().unwrap().to_owned();
                (!leader.is_empty() && leader != name).then_some(())
            });
        }
        let why = eventually(WAIT_TIMEOUT, "the load balancer to notice", || {
            reasons[name].lock().unwrap().clone()
        });
        assert!(why.contains("stopping: failed"), "{why}");
        let (status, output) = cluster.until_stopped(name);
        assert_eq!(status.code(), Some(0), "{output}");
        assert!(!output.contains("leadership transfer failed"), "{output}");
        assert!(!output.contains("level=error"), "{output}");
        all_serve(&reasons, name);
        let last = pusher.join().unwrap();
        let kept = format!("k{{at=\"{name}\",instance=\"\",job=\"kept\"}} {last}\n");
        let other = cluster.running()[0];
        assert!(cluster.scrape(other).contains(&kept), "{other} does not show {kept}");
        load.wait_for_writes(30);
        cluster.start(name);
        cluster.until_ready(&[name]);
        reasons.insert(name, balance(&cluster, &balancer, name));
        load.wait_for_writes(30);
        all_serve(&reasons, "");
    }
    let report = load.finish();
    all_serve(&reasons, "");
    report.verify("rolling restart", &cluster, THREE);
}
