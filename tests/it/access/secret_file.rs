//! Edits of the peer port's secret and CA files while a replica runs.

use std::fs::File;

use super::{RELOADED, expect_log_after};
use crate::certs::Authority;
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT, quorumgate_command};
use crate::harness::secrets_dir::SecretsDir;

const PEER_PORT: &str = "--cluster.listen-address=127.0.0.1:0";

#[test]
#[ignore = "slow"]
fn concatenated_secrets_are_rejected_and_other_mistakes_cause_a_warning() {
    let dir = SecretsDir::new();
    let [a, b, c] = [(); 3].map(|()| dir.run("ctl secret").unwrap().trim().to_owned());
    let flag = format!("--cluster.secret-file={}", dir.put("secret", &a));
    let gate = Server::start(&[PEER_PORT, &flag]);
    for (text, message) in [
        (format!("{a}{b}\n"), "line 1 joins two secrets"),
        (format!("# new\n{b}{a}"), "line 2 joins two secrets"),
        (format!("{a}\n\u{feff}{b}\n"), "line 2 has quotes, or invisible"),
        (format!("{a}\n{b}{c}\n"), "line 2 is as long as two secrets"),
        (format!("{c}\n"), "has none of the previous secrets"),
    ] {
        expect_log_after(&gate, message, || drop(dir.put("secret", &text)));
        assert!(!(message.contains("joins") && gate.stderr().contains(RELOADED)));
    }
    assert!([a, b, c].iter().all(|secret| !gate.stderr().contains(secret)));
}

#[cfg(target_os = "linux")]
#[test]
fn ctl_secret_appends_to_a_secret_file_on_a_new_line() {
    let dir = SecretsDir::new();
    let old = dir.run("ctl secret").unwrap();
    assert_eq!(old.len(), 65);
    for (before, separator) in
        [(old.trim(), "\n"), ("# next", "\n"), (&old, ""), ("", ""), ("SECRET=", "")]
    {
        let file = File::options().append(true).open(dir.put("secret", before)).unwrap();
        let status = quorumgate_command().args(["ctl", "secret"]).stdout(file).status().unwrap();
        assert!(status.success());
        let text = dir.read("secret");
        assert_eq!(text[..text.len() - old.len()], format!("{before}{separator}"));
    }
}

#[test]
#[ignore = "slow"]
fn a_ca_is_removed_although_the_replicas_certificate_is_unusable() {
    let (dir, ours, other) = (SecretsDir::new(), Authority::new("ours"), Authority::new("other"));
    let flags = |owner: &str, ca: &Authority| {
        let identity = ca.issue(&["gate.example"]);
        [("ca", ours.pem() + &other.pem()), ("cert", identity.cert), ("key", identity.key)].map(
            |(kind, text)| {
                format!("--cluster.tls.{kind}-file={}", dir.put(&format!("{owner}.{kind}"), &text))
            },
        )
    };
    let [ca, cert, key] = flags("gate", &ours);
    let gate = Server::start(&[PEER_PORT, &ca, &cert, &key]);
    let tool = flags("tool", &other).join(" ");
    let backup = || dir.run(&format!("ctl snapshot save backup --endpoint {} {tool}", gate.addr()));
    gate.until_ready();
    backup().unwrap();
    std::fs::remove_file(dir.path("gate.cert")).unwrap();
    dir.put("gate.ca", &ours.pem());
    eventually(WAIT_TIMEOUT, "the rejection", || {
        backup().err().filter(|error| error.contains("unknown CA"))
    });
}
