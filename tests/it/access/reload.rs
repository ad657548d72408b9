//! Reloading configuration files while the server runs.

use std::time::Instant;

use quorumgate::limits::RELOAD_DOUBT;

use super::{RELOADED, expect_log_after, login, probe};
use crate::certs::Authority;
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::web_config::{PASSWORD, TLS, WebConfigDir, basic, hash, users};

fn wait_for_reload_gauge(gate: &Server, value: f64) {
    eventually(WAIT_TIMEOUT, "the gauge", || {
        let self_metrics =
            gate.send_with("GET", "/-/metrics", &[("Authorization", &basic("a", PASSWORD))]);
        let gauge = self_metrics.metric("quorumgate_config_last_reload_successful{config=\"web\"}");
        (gauge == Some(value)).then_some(())
    });
}

#[test]
fn users_are_reloaded_unless_the_file_is_invalid() {
    let site = WebConfigDir::new(&users(&["a"]));
    let servers = site.start_both();
    let gate = servers.last().unwrap();
    let with_tls = format!("{TLS}{}", users(&["a"]));
    for (file, message, pushgateway) in [
        (Some("basic_auth_users: {a: $2y$04$cut}"), "not a bcrypt hash", [401, 401]),
        (Some("basic_auth"), "expected a mapping", [500, 500]),
        (None, "No such file", [500, 500]),
        (Some(""), "has become empty", [200, 200]),
        (Some(&*with_tls), "requires a restart", [200, 401]),
    ] {
        expect_log_after(gate, message, || match file {
            Some(file) => site.write("web.yml", file),
            None => std::fs::remove_file(site.path("web.yml")).unwrap(),
        });
        wait_for_reload_gauge(gate, 0.0);
        for server in &servers {
            let expected = if server.is_pushgateway() { pushgateway } else { [200, 401] };
            assert_eq!([PASSWORD, ""].map(|p| login(server, "a", p)), expected, "{file:?}");
        }
    }
    let logins = [("a", "new"), ("b", "new"), ("a", PASSWORD)];
    for valid in logins {
        let file = format!("basic_auth_users: {{{}: {}}}", valid.0, hash(valid.1));
        expect_log_after(gate, RELOADED, || site.write("web.yml", &file));
        for (server, tried) in servers.iter().flat_map(|s| logins.map(|tried| (s, tried))) {
            assert_eq!(login(server, tried.0, tried.1) == 200, tried == valid, "{tried:?}");
        }
    }
    wait_for_reload_gauge(gate, 1.0);
}

/// Files are replaced atomically here, so only their content shows that they were truncated.
#[test]
fn a_truncated_file_never_disables_auth_and_otherwise_applies_after_a_delay() {
    let (two, any) = (users(&["a", "b"]), "  client_auth_type: RequireAnyClientCert\n");
    let one: String = two.split_inclusive('\n').take(2).collect();
    let rule = |verb| format!("- {{principals: [anonymous], verbs: [{verb}]}}\n");
    let rules = format!("rules:\n{}", rule("admin"));
    let cases = [
        ("web", format!("{TLS}{two}"), format!("{TLS}basic_auth_users:\n"), "", [401, 200]),
        ("web", format!("{TLS}{two}"), format!("{TLS}{one}"), "-u b:open-sesame", [200, 401]),
        ("web", format!("{TLS}{any}"), TLS.to_owned(), "", [0, 200]),
        ("auth", format!("{rules}{}", rule("read")), rules, "", [200, 401]),
    ];
    std::thread::scope(|scope| {
        for (config, complete, truncated, args, [before, after]) in cases {
            scope.spawn(move || {
                let (site, file) = (WebConfigDir::new(TLS), format!("{config}.yml"));
                site.write(&file, &complete);
                let auth = if config == "auth" {
                    site.flag(config)
                } else {
                    "--auth.config.file=".to_owned()
                };
                let gate = site.start_server(&[&auth]);
                let status = || site.curl(&gate, args, "/metrics").0;
                let mut truncated = truncated;
                if after == 200 {
                    let in_place = || std::fs::write(site.path(&file), &truncated).unwrap();
                    expect_log_after(&gate, "add a comment", in_place);
                    assert_eq!(status(), before, "{truncated}");
                    truncated.push_str("# meant\n");
                }
                let started = Instant::now();
                expect_log_after(&gate, "may be partially written", || {
                    site.write(&file, &truncated);
                });
                assert!(status() == before || started.elapsed() >= RELOAD_DOUBT, "{truncated}");
                gate.wait_for_log(RELOADED);
                assert!(started.elapsed() >= RELOAD_DOUBT);
                assert_eq!(status(), after, "{truncated}");
            });
        }
    });
}

#[test]
fn a_new_certificate_applies_once_its_key_is_written() {
    let site = WebConfigDir::new(TLS);
    let servers = site.start_both();
    let gate = servers.last().unwrap();
    let ca = Authority::new("next");
    let next = ca.issue_until(&["127.0.0.1"], 2080);
    site.write("next.crt", &ca.pem());
    let strict =
        format!("{TLS}  client_auth_type: RequireAndVerifyClientCert\n  client_ca_file: next.crt");
    // The statuses for a client that trusts the old CA, and for one that trusts the new CA.
    for (file, text, message, pushgateway, ours) in [
        ("gate.crt", &*next.cert, "does not belong", [0, 0], [200, 0]),
        ("gate.key", &next.key, RELOADED, [0, 200], [0, 200]),
        ("web.yml", "{}", "requires a restart", [0, 0], [0, 200]),
        ("web.yml", "nope: 1", "unknown key", [0, 0], [0, 200]),
        ("web.yml", &strict, RELOADED, [0, 0], [0, 0]),
    ] {
        expect_log_after(gate, message, || site.write(file, text));
        for server in &servers {
            let got = ["", "--cacert next.crt"].map(|args| probe(&site, server, "", args));
            assert_eq!(got, if server.is_pushgateway() { pushgateway } else { ours }, "{message}");
        }
    }
    let expiries = ["{use=\"web\"} 3.4712928e+09", "{use=\"web_client_ca\"} 4.1024448e+09"];
    eventually(WAIT_TIMEOUT, "the certificate expiry metrics", || {
        let (_, self_metrics) =
            site.curl(gate, "--cacert next.crt --cert gate.crt --key gate.key", "/-/metrics");
        expiries.iter().all(|end| self_metrics.contains(end)).then_some(())
    });
}
