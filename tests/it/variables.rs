//! A server that is configured by environment variables, and the tools beside it.

use quorumgate::harness::run_ctl;

use crate::harness::eventually;
use crate::harness::netns::Netns;
use crate::harness::process::{LoggedProcess, Server, WAIT_TIMEOUT, free_port, quorumgate_command};
use crate::harness::secrets_dir::SecretsDir;
use crate::support::process::program;

#[test]
fn variables_configure_the_server_and_ctl_beside_it() {
    let dir = SecretsDir::new();
    dir.run("ctl certs .").unwrap();
    let variables = [
        ("QUORUMGATE_WEB_LISTEN_ADDRESS", free_port().to_string()),
        ("QUORUMGATE_WEB_ROUTE_PREFIX", "/overridden".to_owned()),
        ("QUORUMGATE_CLUSTER_LISTEN_ADDRESS", free_port().to_string()),
        ("QUORUMGATE_CLUSTER_TLS_KEY_FILE", dir.path("cluster.key")),
        ("QUORUMGATE_STORAGE_PATH", dir.path("elsewhere")),
        ("QUORUMGATE_LOG_LEVL", "hunter2".to_owned()),
        ("QUORUMGATE_WEB_PORT", "tcp://127.0.0.1:1".to_owned()),
    ];
    let flags = [
        "--web.route-prefix=/gate".to_owned(),
        format!("--cluster.tls.cert-file={}", dir.path("cluster.crt")),
        format!("--cluster.tls.ca-file={}", dir.path("ca.crt")),
    ];
    let mut command = quorumgate_command();
    command.args(&flags).envs(variables.clone()).current_dir(dir.path(""));
    let server = Server::from_command(command);
    assert_eq!(server.addr().to_string(), variables[0].1);
    assert!(std::fs::exists(dir.path("elsewhere/IDENTITY")).unwrap());

    let log = server.stderr();
    let version = concat!("msg=\"starting quorumgate\" version=", env!("CARGO_PKG_VERSION"));
    assert!(log.lines().next().unwrap().contains(version), "{log}");
    let warnings: Vec<_> = log.lines().filter(|line| line.contains("unknown env")).collect();
    let names = "variable=QUORUMGATE_LOG_LEVL did_you_mean=QUORUMGATE_LOG_LEVEL";
    assert!(warnings.len() == 1 && warnings[0].contains(names), "{log}");
    assert!(log.contains("QUORUMGATE_STORAGE_PATH") && !log.contains("hunter2"), "{log}");

    // As in a container, whose health check and `exec` inherit its variables.
    let pid1 = format!("quorumgate\0{}\0", flags.join("\0"));
    let variables = variables.each_ref().map(|(name, value)| (*name, &**value));
    let output = run_ctl("ctl healthy", &pid1, &variables);
    assert_eq!(output.code, 0, "{output:?}");
}

#[test]
#[ignore = "needs root"]
fn ctl_reads_the_variables_that_only_pid_1_has() {
    let (net, dir) = (Netns::new(), tempfile::tempdir().unwrap());
    let mut command = net.command("unshare");
    command.args(["--pid", "--kill-child", "--mount-proc"]).arg(program());
    command.env("QUORUMGATE_WEB_LISTEN_ADDRESS", "127.0.0.1:8080").current_dir(dir.path());
    let server = LoggedProcess::start(command);
    eventually(WAIT_TIMEOUT, "the server", || server.listen_addr());
    // `unshare` shares the server's mounts, and with them its /proc.
    let mut check = net.command("nsenter");
    check.arg(format!("--mount=/proc/{}/ns/mnt", server.pid()));
    check.arg(format!("--pid=/proc/{}/ns/pid_for_children", server.pid()));
    let output = check.arg(program()).args(["ctl", "healthy"]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}
