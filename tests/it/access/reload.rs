//! Reloading configuration files while the server runs.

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
#[ignore = "slow"]
fn users_are_reloaded_unless_the_file_is_invalid() {
    let site = WebConfigDir::new(&users(&["a"]));
    let servers = site.start_both();
    let gate = servers.last().unwrap();
    let with_tls = format!("{TLS}{}", users(&["a"]));
    for (file, message, pushgateway) in [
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

#[test]
fn a_file_that_leaves_the_port_open_starts_with_a_warning() {
    let (open, users) = ("any client can push", users(&["a"]));
    let verified = "  client_auth_type: RequireAndVerifyClientCert\n  client_ca_file: ca.crt\n";
    for (file, warnings) in [
        (String::new(), &[open][..]),
        (format!("---\nrate_limit:\n---\n{users}"), &["line 4 and the rest are ignored", open]),
        (format!("{TLS}basic_auth_users:\n"), &[open]),
        (format!("{TLS}{verified}  client_allowed_sans:\n"), &["allows every name"]),
        (format!("---\n{users}---\n"), &[]),
    ] {
        let site = WebConfigDir::new(&file);
        let gate = site.start_server(&[]);
        gate.wait_for_log("loaded the web configuration");
        for warning in warnings {
            gate.wait_for_log(warning);
        }
        let log = gate.stderr();
        assert_eq!(log.contains(open), warnings.contains(&open), "{file}: {log}");
        assert_eq!(log.contains("are ignored"), warnings.len() == 2, "{file}: {log}");
    }
}

#[test]
fn users_that_are_added_together_with_tls_wait_for_the_restart() {
    let site = WebConfigDir::new("{}");
    let gate = site.start_server(&[]);
    let secured = format!("{TLS}{}", users(&["a"]));
    expect_log_after(&gate, "requires a restart", || site.write("web.yml", &secured));
    assert_eq!(gate.send("GET", "/-/healthy", "").status, 200);
}

#[test]
#[ignore = "slow"]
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
