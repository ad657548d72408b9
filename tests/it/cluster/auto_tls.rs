//! The generated secret, the mode `auto`, and the rule that credentials must cover the peer port.

use super::load::{Load, LoadBalancer};
use super::mutual_tls::{RELAXED_TIMEOUTS, backup, wait_until_connected, words};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::process::{LoggedProcess, Server, WAIT_TIMEOUT, quorumgate_command_in};
use crate::harness::secrets_dir::SecretsDir;
use crate::harness::web_config::{PASSWORD, basic, users};

/// Waits until g1 reports these modes for the members.
pub(super) fn until_modes(cluster: &Cluster, modes: [&str; 3]) {
    for (name, mode) in THREE.iter().zip(modes) {
        cluster.until_member("g1", name, "tls_mode", mode);
    }
}

#[test]
#[ignore = "slow"]
fn one_rolling_restart_moves_to_a_generated_secret_and_the_usual_steps_lead_on() {
    let files = SecretsDir::new();
    files.run("ctl certs .").unwrap();
    let generated = format!("--cluster.generated-secret-file={}", files.path("generated"));
    let variable = format!("QUORUMGATE_CLUSTER_GENERATED_SECRET_FILE={}", files.path("generated"));
    let own = [("ca", "ca.crt"), ("cert", "cluster.crt"), ("key", "cluster.key")]
        .map(|(kind, name)| format!("--cluster.tls.{kind}-file={}", files.path(name)))
        .join(" ");
    let mut cluster = Cluster::start_all(THREE, RELAXED_TIMEOUTS);
    let balancer = LoadBalancer::new(&cluster, THREE);
    let load = Load::start(&balancer);
    let restart = |cluster: &mut Cluster, names: &[&'static str], flags: &str| {
        for name in names {
            balancer.drain(name);
            assert!(cluster.stop(name).success());
            cluster.start_with(name, &words(flags));
            cluster.until_ready(&[name]);
            balancer.enable(cluster, name);
            load.wait_for_writes(10);
        }
        wait_until_connected(cluster);
    };

    restart(&mut cluster, &["g3", "g2"], &generated);
    until_modes(&cluster, ["off", "auto", "auto"]);
    assert_eq!(cluster.status("g2")["notices"][0]["reason"], "plaintext_peer");
    files.run(&format!("{variable} {}", backup(&cluster, ""))).unwrap();
    restart(&mut cluster, &["g2"], "");
    restart(&mut cluster, &["g2", "g1"], &generated);
    until_modes(&cluster, ["require"; 3]);
    files.assert_fails(&backup(&cluster, ""), "requires TLS");
    files.run(&format!("{variable} {}", backup(&cluster, ""))).unwrap();
    let status =
        files.run(&format!("ctl status --endpoint {}", cluster.web_address("g1"))).unwrap();
    assert_eq!(status.matches(" require\n").count(), 3, "{status}");

    for mode in ["accept", "prefer", "require", "prefer", "accept"] {
        restart(&mut cluster, THREE, &format!("{generated} {own} --cluster.tls.mode={mode}"));
        until_modes(&cluster, [mode; 3]);
        if mode == "require" {
            files.assert_fails(
                &format!("{variable} {}", backup(&cluster, "")),
                "a different secret",
            );
        }
    }
    restart(&mut cluster, THREE, "");
    // Having left TLS, a replica can move to it again.
    restart(&mut cluster, &["g3"], &generated);
    load.finish().verify("to a generated secret and on", &cluster, THREE);
}

#[test]
#[ignore = "slow"]
fn a_new_cluster_lets_in_neither_a_stranger_nor_a_member_without_tls() {
    let files = SecretsDir::new();
    let generated = format!("--cluster.generated-secret-file={}", files.path("generated"));
    let mut cluster = Cluster::new(THREE, &[]);
    for name in THREE {
        cluster.start_with(name, &[&generated]);
    }
    until_modes(&cluster, ["require"; 3]);
    cluster.until_ready(THREE);
    cluster.push("g1", "job/payroll", "a 1\n");
    // The record must outlast a restart, at which a peer without TLS would be reason to fall back.
    for name in THREE {
        cluster.kill(name);
    }
    for name in ["g3", "g4"] {
        cluster.start(name);
    }
    for name in ["g1", "g2"] {
        cluster.start_with(name, &[&generated]);
    }
    cluster.until_ready(&["g1", "g2"]);
    let is_rejected = || cluster.ready("g3").text().contains("requires TLS").then_some(());
    eventually(WAIT_TIMEOUT, "the rejection", is_rejected);
    assert_eq!(cluster.ready("g4").status, 503);
    assert_eq!(cluster.members("g1").0, THREE);

    // A new disk has no record, and learns of it from g1.
    cluster.kill("g2");
    cluster.wipe_disk("g2");
    cluster.start_with("g2", &[&generated]);
    let log = cluster.server("g2").wait_for_log("a caller on the peer port");
    assert!(log.contains("requires TLS"), "{log}");
}

#[test]
#[ignore = "slow"]
fn another_cluster_at_the_address_of_a_member_does_not_open_the_port() {
    let files = SecretsDir::new();
    let generated = format!("--cluster.generated-secret-file={}", files.path("generated"));
    let mut cluster = Cluster::start_all(THREE, &["--cluster.label=ours"]);
    for name in THREE {
        cluster.kill(name);
    }
    cluster.wipe_disk("g3");
    cluster.start_with("g3", &["--cluster.label=theirs"]);
    for name in ["g1", "g2"] {
        cluster.start_with(name, &[&generated]);
    }
    cluster.until_ready(&["g1", "g2"]);
    files.assert_fails(&backup(&cluster, ""), "requires TLS");
}

#[test]
#[ignore = "slow"]
fn what_another_cluster_requires_does_not_end_a_move() {
    let files = SecretsDir::new();
    let generated = format!("--cluster.generated-secret-file={}", files.path("generated"));
    let mut other = Cluster::new(&["g1"], &[]);
    other.start_with("g1", &[&generated]);
    other.server("g1").wait_for_log("the move to TLS is complete");
    let mut cluster = Cluster::start_all(THREE, &[]);
    cluster.kill("g3");
    // An earlier version leaves this file when it restores a backup into the directory.
    let record = |cluster: &Cluster, name| cluster.data_dir(name).join("PEER_TLS_REQUIRED");
    std::fs::copy(record(&other, "g1"), record(&cluster, "g3")).unwrap();
    cluster.start_with("g3", &[&generated, &format!("--cluster.join={}", other.address("g1"))]);
    cluster.until_ready(THREE);
    until_modes(&cluster, ["off", "off", "auto"]);
}

#[test]
fn credentials_on_the_web_port_need_a_protected_peer_port() {
    let files = SecretsDir::new();
    let secret = files.put("secret", &files.run("ctl secret").unwrap());
    let web = format!("--web.config.file={}", files.put("web.yml", &users(&["a"])));
    let rules = |name, verbs: &str| {
        let text = format!("rules: [{{principals: [anonymous], verbs: [{verbs}], jobs: ['*']}}]\n");
        format!("--auth.config.file={}", files.put(name, &text))
    };
    let (reads, all) =
        (rules("reads.yml", "read, push"), rules("all.yml", "read, push, delete, admin"));
    for (flags, starts) in [
        (web.clone(), false),
        (reads, false),
        (format!("{web} {all}"), true),
        (format!("{web} --cluster.allow-unauthenticated"), true),
        (format!("{web} --cluster.secret-file={secret} --cluster.tls.mode=accept"), true),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let flags = format!("{flags} --cluster.listen-address=127.0.0.1:0");
        let command = quorumgate_command_in(dir.path(), &words(&flags));
        let mut process = LoggedProcess::start(command);
        if starts {
            process.wait_for_log("msg=listening");
        } else {
            assert!(!process.wait().success());
            let log = process.stderr();
            assert!(log.contains("--cluster.secret-file") && log.contains("allow-unauth"), "{log}");
        }
    }
}

#[test]
fn credentials_from_a_reload_apply_and_raise_a_condition() {
    let files = SecretsDir::new();
    let web = format!("--web.config.file={}", files.put("web.yml", "basic_auth_users: {}\n"));
    let gate = Server::start(&[&web, "--cluster.listen-address=127.0.0.1:0"]);
    files.put("web.yml", &users(&["a"]));
    gate.until_status("GET", "/metrics", "", 401);
    let login = basic("a", PASSWORD);
    let metrics = gate.send_with("GET", "/-/metrics", &[("Authorization", &login)]).text();
    assert!(
        metrics.contains("quorumgate_trouble{reason=\"peer_port_open\",severity=\"warning\"} 1")
    );
    gate.wait_for_log("will not start again");
}
