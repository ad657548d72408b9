//! The peer secret and evictions, with a mock of the API server. `make kube-test` has a real one.

use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use parking_lot::Mutex;
use rustls::{ServerConnection, StreamOwned};
use serde_json::{Value, json};

use super::auto_tls::until_modes;
use super::mutual_tls::{wait_until_connected, words};
use crate::certs::{Authority, tls_config};
use crate::connections::sidecar::serve;
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::{WAIT_TIMEOUT, free_port};
use crate::harness::secrets_dir::SecretsDir;
use crate::harness::web_config::users;
use crate::support::proxy::Proxy;

#[derive(Default)]
struct State {
    is_forbidden: bool,
    secret: Option<String>,
    version: u32,
    pod_ip: &'static str,
    pod_reads: usize,
    evictions: Vec<Value>,
}

impl State {
    fn respond(&mut self, path: &str, body: &str) -> (u16, Value) {
        let body: Value = serde_json::from_str(body).unwrap_or_default();
        if self.is_forbidden {
            return (403, json!({"message": "forbidden by the mock"}));
        }
        if path.ends_with("/eviction") {
            self.evictions.extend(body["deleteOptions"]["dryRun"].is_null().then_some(body));
            // The budget rejects the first one.
            return (if self.evictions.len() < 2 { 429 } else { 201 }, json!({}));
        }
        if path.ends_with("/status") {
            self.pod_reads += 1;
            let ready = json!({"type": "Ready", "status": "True"});
            let status = json!({"podIP": self.pod_ip, "conditions": [ready]});
            return (200, json!({"metadata": {"uid": "u"}, "status": status}));
        }
        if let Some(secret) = body["data"]["secret"].as_str() {
            if body["metadata"]["resourceVersion"].as_str() != Some(&self.version.to_string()) {
                return (409, json!({}));
            }
            (self.secret, self.version) = (Some(secret.to_owned()), self.version + 1);
        }
        let metadata = json!({"resourceVersion": self.version.to_string()});
        (200, json!({"metadata": metadata, "data": {"secret": self.secret}}))
    }
}

struct Api {
    state: Arc<Mutex<State>>,
    flags: String,
    files: SecretsDir,
    _server: Proxy,
}

impl Api {
    fn start(state: State, feature: &str) -> Api {
        let (ca, files, address) = (Authority::new("kubernetes"), SecretsDir::new(), free_port());
        files.put("ca.crt", &ca.pem());
        files.put("token", "secret");
        let (tls, state) = (tls_config(&ca.issue(&["127.0.0.1"])), Arc::new(Mutex::new(state)));
        let shared = Arc::clone(&state);
        let server = Proxy::start(address, move |tcp, _| {
            let stream = StreamOwned::new(ServerConnection::new(tls).unwrap(), tcp);
            serve(stream, |path, body| shared.lock().respond(path, body));
        });
        let flags = format!(
            "--kubernetes.{feature} --kubernetes.namespace=n --kubernetes.api-server={address} \
             --kubernetes.service-account={}",
            files.path("")
        );
        Api { state, flags, files, _server: server }
    }

    fn start_replica(&self, cluster: &mut Cluster, name: &'static str) {
        cluster.start_with(name, &words(&self.flags));
    }
}

fn until_notice(cluster: &Cluster, is_shown: bool) {
    eventually(WAIT_TIMEOUT, "the notice", || {
        let notices = cluster.status("g1")["notices"].to_string();
        let gauge = cluster.server("g1").metric("quorumgate_kubernetes_api_failing");
        let expected = (is_shown, Some(f64::from(u8::from(is_shown))));
        ((notices.contains("forbidden by the mock"), gauge) == expected).then_some(())
    });
}

#[test]
#[ignore = "slow"]
fn a_new_cluster_waits_for_its_secret_and_then_needs_no_api_server() {
    let api = Api::start(State { is_forbidden: true, ..State::default() }, "secret=s");
    let mut cluster = Cluster::new(THREE, &[]);
    for name in THREE {
        api.start_replica(&mut cluster, name);
    }
    until_notice(&cluster, true);
    assert!(cluster.until_unready("g1").contains("waiting for its peer secret"));

    api.state.lock().is_forbidden = false;
    until_modes(&cluster, ["require"; 3]);
    until_notice(&cluster, false);
    let secret = api.state.lock().secret.take().unwrap();
    assert_eq!(api.state.lock().version, 1);
    // A replica without a copy must wait until a running one has written the secret back.
    cluster.kill("g3");
    cluster.wipe_disk("g3");
    api.start_replica(&mut cluster, "g3");
    wait_until_connected(&cluster);
    assert_eq!(api.state.lock().secret.as_ref(), Some(&secret));

    let both =
        [BASE64_STANDARD.decode(&secret).unwrap(), api.files.run("ctl secret").unwrap().into()];
    api.state.lock().secret = Some(BASE64_STANDARD.encode(both.concat()));
    cluster.server("g1").wait_for_log("reloaded the configuration");

    api.state.lock().is_forbidden = true;
    for name in THREE {
        cluster.kill(name);
    }
    for name in THREE {
        api.start_replica(&mut cluster, name);
    }
    wait_until_connected(&cluster);
    until_notice(&cluster, true);
    cluster.push("g1", "job/j", "a 1\n");
    let check = format!("ctl status --check --endpoint {}", cluster.web_address("g1"));
    eventually(WAIT_TIMEOUT, "a check that passes", || api.files.run(&check).ok());
}

#[test]
#[ignore = "slow"]
fn an_upgrade_without_the_api_server_stays_in_plaintext_until_the_secret_arrives() {
    let api = Api::start(State { is_forbidden: true, ..State::default() }, "secret=s");
    let mut cluster = Cluster::start_all(THREE, &["--cluster.shutdown-delay=0s"]);
    for name in THREE {
        cluster.stop(name);
        api.start_replica(&mut cluster, name);
        wait_until_connected(&cluster);
    }
    until_modes(&cluster, ["off"; 3]);
    until_notice(&cluster, true);
    // A restart of all replicas works too, also with passwords.
    let web = format!("--web.config.file={}", api.files.put("web.yml", &users(&["a"])));
    for name in THREE {
        cluster.kill(name);
    }
    cluster.start_with("g1", &words(&format!("{} {web}", api.flags)));
    api.start_replica(&mut cluster, "g2");
    cluster.until_ready(&["g2"]);
    cluster.kill("g1");
    for name in ["g1", "g3"] {
        api.start_replica(&mut cluster, name);
    }
    wait_until_connected(&cluster);
    api.state.lock().is_forbidden = false;
    until_modes(&cluster, ["require"; 3]);
    wait_until_connected(&cluster);
}

#[test]
#[ignore = "slow"]
fn an_upgrade_of_all_replicas_at_once_needs_no_api_server() {
    let api = Api::start(State { is_forbidden: true, ..State::default() }, "secret=s");
    let mut cluster = Cluster::start_all(THREE, &[]);
    for name in THREE {
        cluster.kill(name);
    }
    for name in THREE {
        api.start_replica(&mut cluster, name);
    }
    cluster.until_ready(THREE);
    cluster.push("g1", "job/j", "a 1\n");
}

#[test]
#[ignore = "slow"]
fn a_replica_that_gives_up_its_own_secret_generates_one() {
    let api = Api::start(State::default(), "secret=s");
    let own = api.files.put("own", &api.files.run("ctl secret").unwrap());
    let mut cluster = Cluster::new(&["g1"], &[]);
    cluster.start_with("g1", &[&format!("--cluster.secret-file={own}"), "--cluster.tls.mode=auto"]);
    cluster.server("g1").wait_for_log("the move to TLS is complete");
    cluster.kill("g1");
    api.start_replica(&mut cluster, "g1");
    eventually(WAIT_TIMEOUT, "the secret", || api.state.lock().secret.clone());
}

#[test]
#[ignore = "slow"]
fn a_pod_is_evicted_only_once_its_node_does_not_respond() {
    let api = Api::start(State { pod_ip: "127.0.0.8", ..State::default() }, "dead-pods=evict");
    let mut cluster = Cluster::new(THREE, &["--cluster.election-timeout=1s"]);
    for name in THREE {
        api.start_replica(&mut cluster, name);
    }
    wait_until_connected(&cluster);
    let (leader, dead) = (cluster.leader(), cluster.follower());
    // The kernel drops the connections that a full queue has no room for, as a dead node does.
    let port: u16 = cluster.address(leader).rsplit(':').next().unwrap().parse().unwrap();
    let listener = TcpListener::bind(("127.0.0.9", port)).unwrap();
    let connect =
        || TcpStream::connect_timeout(&listener.local_addr().unwrap(), Duration::from_millis(300));
    let _queued: Vec<_> = std::iter::from_fn(|| connect().ok()).collect();

    cluster.kill(dead);
    cluster.until_member(leader, dead, "reachable", false);
    let reads = api.state.lock().pod_reads;
    eventually(WAIT_TIMEOUT, "probes", || (api.state.lock().pod_reads > reads + 7).then_some(()));
    assert_eq!(api.state.lock().evictions, [Value::Null; 0]);

    api.state.lock().pod_ip = "127.0.0.9";
    cluster.server(leader).wait_for_log("evicted the pod");
    std::thread::sleep(Duration::from_secs(4));
    let evictions = api.state.lock().evictions.clone();
    assert_eq!(evictions.len(), 2, "{evictions:?}");
    assert_eq!(evictions[1]["metadata"]["name"], dead);
    assert_eq!(evictions[1]["deleteOptions"], json!({"preconditions": {"uid": "u"}}));
}
