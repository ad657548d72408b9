//! `QUORUMGATE_ENDPOINT`.

use crate::harness::process::{Server, free_port};
use crate::harness::secrets_dir::SecretsDir;

#[test]
fn the_endpoint_variable_names_the_cluster_unless_the_flag_does() {
    let servers = [(); 2].map(|()| Server::start(&[]));
    let [named, other] = servers.each_ref().map(Server::addr);
    let groups =
        || servers.each_ref().map(|server| server.metric("quorumgate_groups").unwrap() > 0.0);
    for server in &servers {
        assert_eq!(server.send("PUT", "/metrics/job/j", "m 1\n").status, 200);
    }
    let shell = SecretsDir::new();
    // First, and without a password: a binary that ignores the variable fails before it connects.
    shell.assert_fails("QUORUMGATE_ENDPOINT=, ctl status --user me", "ENDPOINT contains no URL");
    let delete = r#"ctl group delete {job="j"}"#;
    let error = shell.run(&format!("QUORUMGATE_ENDPOINT=me:hunter2@{named} {delete}")).unwrap_err();
    assert!(error.contains("QUORUMGATE_ENDPOINT") && !error.contains("hunter2"), "{error}");
    // An empty flag, as from an unset shell variable.
    shell.assert_fails(&format!("QUORUMGATE_ENDPOINT={named} {delete} --endpoint="), "no URL");
    assert_eq!(groups(), [true, true]);

    shell.run(&format!("QUORUMGATE_ENDPOINT={named} {delete} --endpoint {other}")).unwrap();
    assert_eq!(groups(), [true, false]);
    // Kubernetes sets this variable for a Service named quorumgate.
    let injected = format!("QUORUMGATE_PORT=tcp://{other}");
    shell.run(&format!("{injected} QUORUMGATE_ENDPOINT={},{named} {delete}", free_port())).unwrap();
    assert_eq!(groups(), [false, false]);
}
