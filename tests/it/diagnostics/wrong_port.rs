//! Requests with the wrong scheme, or to the peer port.

use crate::harness::process::{Server, free_port};
use crate::harness::secrets_dir::SecretsDir;
use crate::harness::{http, installed};
use crate::support::tools;

const PEER_PORT: &str = "This is the peer port";

#[test]
fn clients_learn_which_port_and_scheme_to_use() {
    let dir = SecretsDir::new();
    dir.run("ctl certs . --server 127.0.0.1").unwrap();
    let web = "tls_server_config:\n  cert_file: server.crt\n  key_file: server.key\n";
    let secret = dir.put("secret", &dir.run("ctl secret").unwrap());
    let [plain_peers, tls_peers] = [free_port(), free_port()];
    let plain = Server::start(&[&format!("--cluster.listen-address={plain_peers}")]);
    let tls = Server::start(&[
        &format!("--cluster.listen-address={tls_peers}"),
        &format!("--cluster.secret-file={secret}"),
        &format!("--web.config.file={}", dir.put("web.yml", web)),
    ]);

    for peers in [plain_peers, tls_peers] {
        for (method, bytes) in [("GET", 0), ("PUT", 10), ("POST", 4 << 20)] {
            let response = http::send(peers, method, "/metrics/job/j", &vec![b'#'; bytes]);
            assert_eq!(response.status, 400);
            assert!(response.text().starts_with(PEER_PORT), "{}", response.text());
        }
        if installed("curl") {
            let url = format!("http://{peers}/metrics");
            let args = ["-si", "--noproxy", "*", "--http2-prior-knowledge", &url];
            let response = tools::run("curl", &args).unwrap();
            assert!(
                response.starts_with("HTTP/2 400") && response.contains(PEER_PORT),
                "{response}"
            );
        }
    }
    for (scheme, address, hint) in [
        ("http", plain_peers, PEER_PORT),
        ("http", tls_peers, PEER_PORT),
        ("https", tls_peers, "a replica's peer port"),
        ("https", plain_peers, "try http://"),
        ("https", plain.addr(), "try http://"),
        ("http", tls.addr(), "use https://"),
    ] {
        for command in ["status", "healthy", "metrics", "check", "group list", "snapshot save -"] {
            dir.assert_fails(&format!("ctl {command} --endpoint {scheme}://{address}"), hint);
        }
    }
}
