//! Mutual TLS between replicas: switched on and off and rotated under load, and whom it keeps out.

use std::net::TcpStream;

use super::load::{Front, Load};
use crate::certs::{Authority, Identity};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::eventually;
use crate::harness::keyring::Keyring;
use crate::harness::process::{PATIENCE, Run, gate_in};

const NAME: &str = "gate.prod.example";
/// Nothing is to fail because the machine is slow.
const CALM: &[&str] = &[
    "--cluster.shutdown-delay=0s",
    "--cluster.election-timeout=1s",
    "--limits.request-timeout=18s",
    "--read.timeout=18s",
];
const RELOADED: &str = "quorumgate_config_last_reload_successful{config=\"cluster\"}";

/// Writes somebody's files; the flags that name them.
fn equip(ring: &Keyring, who: &str, trusted: &str, own: &Identity) -> String {
    let files = [("ca", trusted), ("cert", &own.cert), ("key", &own.key)];
    let flag = |(kind, text)| {
        format!("--cluster.tls.{kind}-file={}", ring.put(&format!("{who}.{kind}"), text))
    };
    files.map(flag).join(" ")
}

fn share(ring: &Keyring, who: &str, secrets: &str) -> String {
    format!("--cluster.secret-file={}", ring.put(who, secrets))
}

fn words(flags: &str) -> Vec<&str> {
    flags.split_whitespace().collect()
}

fn until_all_answer(cluster: &Cluster) {
    cluster.until_ready(THREE);
    eventually(PATIENCE, "each replica to reach the others", || {
        let reaches_all =
            |at| THREE.iter().all(|name| cluster.member(at, name, "reachable") == true);
        THREE.iter().copied().all(reaches_all).then_some(())
    });
}

fn backup(cluster: &Cluster, flags: &str) -> String {
    format!("ctl snapshot save backup --endpoint {} {flags}", cluster.web_address("g1"))
}

#[test]
fn from_plain_to_tls_and_back_no_push_fails() {
    let ring = Keyring::new();
    ring.run("ctl certs .").unwrap();
    let own = Identity { cert: ring.read("cluster.crt"), key: ring.read("cluster.key") };
    let files = equip(&ring, "all", &ring.read("ca.crt"), &own);
    let mut cluster = Cluster::of(THREE, CALM);
    let front = Front::of(&cluster, THREE);
    let load = Load::start(&front);
    for mode in ["accept", "prefer", "require", "prefer", "accept", ""] {
        let flags = if mode.is_empty() {
            String::new()
        } else {
            format!("{files} --cluster.tls.mode={mode}")
        };
        for name in THREE {
            front.drain(name);
            assert!(cluster.stop(name).success());
            cluster.start_with(name, &words(&flags));
            cluster.until_ready(&[name]);
            front.open(&cluster, name);
            load.more(10);
        }
        until_all_answer(&cluster);
        for (flags, refused_in, why) in
            [("", "require", "requires TLS"), (&files, "", "does not speak TLS")]
        {
            if mode == refused_in {
                ring.refuses(&backup(&cluster, flags), why);
            } else {
                ring.run(&backup(&cluster, flags)).unwrap();
            }
        }
    }
    load.finish().check("to TLS and back", &cluster, THREE);
}

/// Takes one replica after the other through three steps; `write` makes somebody's files of a step.
fn rotate(ring: &Keyring, write: impl Fn(&str, usize) -> String, refusal: &str) -> Cluster {
    let mut cluster = Cluster::prepared(THREE, CALM);
    for name in THREE {
        cluster.start_with(name, &words(&write(name, 0)));
    }
    until_all_answer(&cluster);
    let load = Load::start(&Front::of(&cluster, THREE));
    for step in 1..=3 {
        for name in THREE {
            let reloads = || cluster.server(name).stderr().matches("reloaded the").count();
            let before = reloads();
            write(name, step);
            eventually(PATIENCE, "a reload", || (reloads() > before).then_some(()));
            load.more(10);
        }
        // New connections work as well, of who is a step behind.
        ring.run(&backup(&cluster, &write("tool", step - 1))).unwrap();
    }
    eventually(PATIENCE, "the old connections to be closed", || {
        let closed =
            |name: &&str| cluster.server(name).stderr().matches("no longer trusted").count();
        // At least one from each replica to each other.
        (THREE.iter().map(closed).sum::<usize>() >= 6).then_some(())
    });
    until_all_answer(&cluster);
    load.more(100);
    load.finish().check("rotation", &cluster, THREE);
    ring.refuses(&backup(&cluster, &write("tool", 1)), refusal);
    cluster
}

#[test]
fn the_ca_is_replaced_and_no_push_fails() {
    let (ring, old, new) = (Keyring::new(), Authority::new("old"), Authority::new("new"));
    let both = old.pem() + &new.pem();
    let trusted = [old.pem(), both.clone(), both, new.pem()];
    let own = [old.issue(&[NAME]), new.issue_until(&[NAME], 2080)];
    let write = |who: &str, step: usize| equip(&ring, who, &trusted[step], &own[step / 2]);
    let cluster = rotate(&ring, write, "rejected our certificate: unknown CA");

    let server = cluster.server("g1");
    for (bad, why) in [
        (Identity { key: own[0].key.clone(), ..new.issue(&[NAME]) }, "does not belong"),
        (old.issue(&[NAME]), "g1.cert: its certificate is signed by an unknown CA"),
        (new.issue_until(&[NAME], 2001), "is expired"),
        (new.issue(&["gate.staging.example"]), "has a different name"),
    ] {
        equip(&ring, "g1", &new.pem(), &bad);
        server.until_said(why);
    }
    assert_eq!(server.metric(RELOADED), Some(0.0));
    for (used, end) in [("cluster", 3_471_292_800.0), ("cluster_ca", 4_102_444_800.0)] {
        let name = format!("quorumgate_certificate_expiry_timestamp_seconds{{use=\"{used}\"}}");
        assert_eq!(server.metric(&name), Some(end));
    }
    cluster.push("g1", "job/after", "a 1\n");
}

#[test]
fn the_secret_is_replaced_and_no_push_fails() {
    let ring = Keyring::new();
    let [old, new] = [(); 2].map(|()| ring.run("ctl secret").unwrap());
    let steps = [old.clone(), format!("{old}{new}"), format!("{new}{old}"), new.clone()];
    let cluster = rotate(&ring, |who, step| share(&ring, who, &steps[step]), "a different secret");
    let said = cluster.server("g1").until_said("a different secret");
    assert!(!said.contains(old.trim()) && !said.contains(new.trim()));
}

#[test]
fn a_replica_with_the_wrong_certificate_is_refused_and_all_say_why() {
    let (ring, company, foreign) =
        (Keyring::new(), Authority::new("company"), Authority::new("other"));
    let (ca, good) = (company.pem(), company.issue(&[NAME]));
    let mut cluster = Cluster::prepared(THREE, CALM);
    for name in THREE {
        cluster.start_with(name, &words(&equip(&ring, name, &ca, &good)));
    }
    until_all_answer(&cluster);
    // It trusts the others, so that it is they who refuse, as callers and when called.
    let trusted = company.pem() + &foreign.pem();
    let allowed = format!("--cluster.tls.allowed-name={NAME},gate.staging.example,*.prod.example");
    for (own, why, hears) in [
        (foreign.issue(&[NAME]), "is signed by an unknown CA", "unknown CA"),
        (
            company.issue(&["gate.staging.example"]),
            "it is for [gate.staging.example]",
            "not a cluster member",
        ),
        (company.issue(&["*.prod.example"]), "it is for [*.prod.example]", "not a cluster member"),
        (
            company.issue_until(&[NAME], 2001),
            "expired since 2001-01-01",
            "expired since 2001-01-01",
        ),
    ] {
        cluster.kill("g3");
        cluster
            .start_with("g3", &words(&format!("{} {allowed}", equip(&ring, "g3", &trusted, &own))));
        for side in ["with a caller", "with a peer"] {
            eventually(PATIENCE, &format!("{side}: {why}"), || {
                let said = cluster.server("g1").stderr();
                said.lines().any(|line| line.contains(side) && line.contains(why)).then_some(())
            });
        }
        eventually(PATIENCE, &format!("the signs to say: {why}"), || {
            let (ready, troubles) =
                (cluster.ready("g3"), cluster.status("g1")["troubles"].to_string());
            (troubles.contains(why) && ready.status == 503 && ready.text().contains(hears))
                .then_some(())
        });
        cluster.server("g3").until_said(hears);
    }
    // Who says nothing holds up nobody's handshake.
    let _silent = [(); 20].map(|()| TcpStream::connect(cluster.address("g3")).unwrap());
    equip(&ring, "g3", &ca, &good);
    until_all_answer(&cluster);
    cluster.push("g3", "job/back", "a 1\n");
    cluster.agree(THREE);

    let port = cluster.address("g1");
    let bare = format!("ctl ready --endpoint {port} --tls.ca-file g1.ca --tls.server-name {NAME}");
    ring.run(&bare).unwrap_err();
    cluster.server("g1").until_said("presented no certificate");
}

#[test]
fn a_plain_replica_hears_why_it_cannot_join() {
    let ring = Keyring::new();
    let secret = share(&ring, "secret", &ring.run("ctl secret").unwrap());
    let mut cluster = Cluster::of(&["g1"], &[&secret]);
    cluster.start_with("g2", &["--cluster.secret-file=", "--cluster.bootstrap-expect=0"]);
    for name in ["g1", "g2"] {
        cluster.server(name).until_said("requires TLS");
    }
    cluster.until_voters(&["g1"], &["g1"]);
}

#[test]
fn a_replica_does_not_start_with_files_that_cannot_work() {
    let (ring, ca) = (Keyring::new(), Authority::new("company"));
    let named = |who, names| equip(&ring, who, &ca.pem(), &ca.issue(names));
    ring.run("ctl certs . --client ci").unwrap();
    let client = Identity { cert: ring.read("client-ci.crt"), key: ring.read("client-ci.key") };
    for (flags, why) in [
        (named("a", &["gate", NAME]), "set --cluster.tls.allowed-name"),
        (named("b", &["*.example.com"]), "set --cluster.tls.allowed-name"),
        (named("c", &["127.0.0.1"]), "has no DNS subject alternative name"),
        (named("d", &[NAME]) + " --cluster.tls.allowed-name=other", "not a cluster member"),
        (equip(&ring, "e", &ring.read("ca.crt"), &client), "server auth"),
        (share(&ring, "f", "short"), "at least 32"),
        (format!("--cluster.secret-file={}", ring.path("absent")), "absent: No such file"),
    ] {
        let flags = format!("{flags} --cluster.listen-address=127.0.0.1:0");
        let mut run = Run::start(gate_in(ring.path("").as_ref(), &words(&flags)));
        assert_eq!(run.wait().code(), Some(1));
        assert!(run.stderr().contains(why), "{}", run.stderr());
    }
}
