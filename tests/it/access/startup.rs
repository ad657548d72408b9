//! Validation of the web configuration file at startup.

use std::net::TcpListener;

use crate::harness::process::{LoggedProcess, Pushgateway, quorumgate_command};
use crate::harness::web_config::{TLS, WebConfigDir, hash};

/// Files and the expected errors. `TLS` stands for a valid TLS section, `REST` for a hash's tail.
const REJECTED_BY_BOTH: &[(&str, &str)] = &[
    ("nope: 1", "line 1: unknown key `nope`; expected one of tls_server_config"),
    ("tls_server_config: {nope}", "unknown key `nope`; expected one of cert"),
    ("http_server_config: {nope}", "unknown key `nope`; expected one of http2"),
    ("rate_limit: {nope}", "unknown key `nope`; expected one of interval"),
    ("basic_auth_users:\n  a: $2y$04$REST\n  a: $2y$04$REST", "line 3: duplicate key `a`"),
    ("basic_auth_users:\nbasic_auth_users:", "line 2: duplicate key `basic_auth_users`"),
    ("- a", "line 1: expected a mapping"),
    ("hunter2", "line 1: expected a mapping"),
    ("basic_auth_users: 5", "line 1, at `basic_auth_users`: expected a mapping"),
    ("basic_auth_users:\n  a:$2y$04$REST", "line 2, at `a`: expected a mapping"),
    ("http_server_config:\n  http2: maybe", "line 2, at `http2`: expected true or false"),
    ("http_server_config:\n  http2: 0", "at `http2`: expected true or false"),
    ("rate_limit:\n  interval: 1d", "rate_limit: interval must be a duration"),
    ("a: b: c", "line 1"),
    ("rate_limit:\n\tburst: 1", "line 2"),
    ("tls_server_config: {key_file: gate.key}", "missing one of cert or cert_file"),
    ("tls_server_config: {cert_file: gate.crt}", "missing one of key or key_file"),
    ("tls_server_config: {client_auth_type: NoClientCert}", "missing one of cert or cert_file"),
    ("TLS  min_version: TLS14", "at `min_version`: unknown value `TLS14`"),
    ("TLS  max_version: 1.2", "at `max_version`: unknown value `1.2`"),
    ("TLS  cipher_suites: [TLS_RSA_WITH_AES_128_CBC_SHA]", "cipher_suites: unknown cipher"),
    ("TLS  cipher_suites: [TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA]", "CBC is not supported"),
    ("TLS  curve_preferences: [X25519MLKEM768]", "unknown value `X25519MLKEM768`"),
    ("TLS  client_ca_file: ca.crt", "client_ca needs a client_auth_type"),
    ("TLS  client_ca_file: ca.crt\n  client_auth_type: NoClientCert", "needs a client_auth_type"),
    ("TLS  client_auth_type: requireany", "client_auth_type: unknown value"),
    ("TLS  client_ca_file: nofile", "nofile: No such file"),
    ("basic_auth_users: {a: hunter2}", NO_HASH),
    ("basic_auth_users: {a: $2y$10$abc}", NO_HASH),
    ("basic_auth_users: {a: }", NO_HASH),
    ("basic_auth_users: {'a:$2y$04$REST'}", NO_HASH),
    ("basic_auth_users: {a: $3y$10$REST}", NO_HASH),
    ("basic_auth_users: {a: $2y$xx$REST}", NO_HASH),
    ("basic_auth_users: {a: X2y$10$REST}", NO_HASH),
    ("basic_auth_users: {a: $2y$99$REST}", "\"a\" has bcrypt cost 99"),
    ("http_server_config: {headers: {X-Foo: a}}", "\"X-Foo\" cannot be set"),
    ("http_server_config: {headers: {x-frame-options: deny}}", "cannot be set"),
    ("http_server_config: {headers: {X-Frame-Options: DENY}}", "must be deny or sameorigin"),
    ("http_server_config: {headers: {X-Frame-Options: ''}}", "must be deny or sameorigin"),
    ("http_server_config: {headers: {X-Content-Type-Options: a}}", "must be nosniff"),
];
const NO_HASH: &str = "basic_auth_users: the password of \"a\" is not a bcrypt hash";

const REJECTED_BY_QUORUMGATE: &[(&str, &str)] = &[
    ("tls_server_config: {min_version: TLS13}", "missing one of cert or cert_file"),
    ("tls_server_config: {client_allowed_sans: [a]}", "missing one of cert or cert_file"),
    ("TLS  min_version: TLS13\n  max_version: TLS12", "not below min_version"),
    ("TLS  min_version: TLS10\n  max_version: TLS11", "max_version must be TLS12 or TLS13"),
    ("TLS  curve_preferences: [CurveP521]", "CurveP521 is not supported"),
    ("TLS  client_auth_type: RequireAndVerifyClientCert", "needs client_ca or client_ca_file"),
    ("TLS  client_auth_type: VerifyClientCertIfGiven\n  client_ca_file: web.yml", "no certificate"),
    ("basic_auth_users: {a: $2y$04$SHORT}", NO_HASH),
    ("basic_auth_users: {a: $2y$17$REST}", "allowed are 4 to 16"),
    ("rate_limit: {interval: 1s}", "burst must be at least 1"),
    ("rate_limit: {interval: 1s, burst: 0}", "burst must be at least 1"),
];

/// Asserts that startup fails with `part`. The port is in use, to prove that the file is read first.
pub(super) fn assert_start_fails(site: &WebConfigDir, file: &str, part: &str) -> String {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut command = quorumgate_command();
    command.arg(format!("--web.listen-address={}", taken.local_addr().unwrap()));
    let output = command.arg(site.flag(file)).current_dir(site.path(".")).output().unwrap();
    let stderr = String::from_utf8(output.stderr).unwrap().replace("\\\"", "\"");
    assert_eq!(output.status.code(), Some(1), "{stderr}");
    assert!(stderr.contains(part) && stderr.contains(&format!("{file}.yml: ")), "{part}: {stderr}");
    assert!(!stderr.contains("hunter2"), "{stderr}");
    stderr
}

fn assert_pushgateway_logs(site: &WebConfigDir, part: &str) {
    if let Some(pushgateway) = Pushgateway::reference() {
        let any_port = ([127, 0, 0, 1], 0).into();
        LoggedProcess::start(pushgateway.command(any_port, &[&site.flag("web")]))
            .wait_for_log(part);
    }
}

const STOPS: &str = "HTTP server stopped";

#[test]
#[ignore = "slow"]
fn invalid_files_are_rejected_without_leaking_secrets() {
    let (site, rest) = (WebConfigDir::new(""), &hash("p")[7..]);
    for (table, pushgateway) in [(REJECTED_BY_BOTH, STOPS), (REJECTED_BY_QUORUMGATE, "TLS is ")] {
        for (file, part) in table {
            let file = file.replace("TLS ", &format!("{TLS} ")).replace("SHORT", &rest[..52]);
            site.write("web.yml", &file.replace("REST", rest));
            assert!(!assert_start_fails(&site, "web", part).contains(&rest[..20]));
            assert_pushgateway_logs(&site, pushgateway);
        }
    }
    std::fs::remove_file(site.path("web.yml")).unwrap();
    assert_start_fails(&site, "web", "No such file");
    assert_pushgateway_logs(&site, STOPS);
    std::fs::create_dir(site.path("web.yml")).unwrap();
    assert_start_fails(&site, "web", "Is a directory");
    assert_pushgateway_logs(&site, STOPS);
}

#[test]
#[ignore = "needs curl"]
fn only_the_pushgateway_rejects_http2_settings() {
    let no_suite_for_it = "  cipher_suites: [TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384]";
    for rest in ["http_server_config: {http2: 'false'}", no_suite_for_it] {
        let site = WebConfigDir::new(&format!("{TLS}{rest}"));
        assert_pushgateway_logs(&site, STOPS);
        assert_eq!(super::probe(&site, &site.start_server(&[]), "", ""), 200);
    }
}

#[test]
#[ignore = "needs openssl"]
fn invalid_key_pairs_are_rejected() {
    let site = WebConfigDir::new("");
    site.write_identity("other", &site.ca.issue(&["other"]));
    site.run("openssl genpkey -algorithm ed25519 -out edwards.key");
    site.run("openssl pkey -in gate.key -aes128 -passout pass:abcd -out locked.key");
    for (cert, key, part) in [
        ("sub/nofile", "gate.key", "cert_file /"),
        ("gate.crt", "sub/nofile", "key_file /"),
        ("gate.crt", "other.key", "does not belong to the certificate"),
        ("gate.crt", "edwards.key", "does not belong to the certificate"),
        ("web.yml", "gate.key", "holds no certificate"),
        ("gate.crt", "web.yml", "holds no private key"),
        ("gate.key", "gate.key", "no certificate; are the two swapped?"),
        ("gate.crt", "gate.crt", "no private key; are the two swapped?"),
        ("gate.crt", "locked.key", "holds an encrypted key"),
        ("gate.crt", "'-----BEGIN hunter2'", "key_file must be a path"),
    ] {
        site.write(
            "web.yml",
            &format!("tls_server_config: {{cert_file: {cert}, key_file: {key}}}"),
        );
        assert_start_fails(&site, "web", part);
        assert_pushgateway_logs(&site, STOPS);
    }
}

#[test]
fn files_without_restrictions_allow_every_client() {
    for file in [
        "",
        "# a comment\n",
        "tls_server_config:\nhttp_server_config:\nbasic_auth_users:\nrate_limit:\n",
        "tls_server_config: {cert_file: ''}\n---\nnope: 1\n",
        "http_server_config: {http2: off}\nrate_limit: {burst: 1}",
        "http_server_config: {http2: no}\nrate_limit: {burst: 1, interval: 0}",
        "http_server_config: {http2: n}\nrate_limit: {burst: 1, interval: -1h}",
        "http_server_config: {http2: False}\nrate_limit: {burst: 1, interval: 5}",
    ] {
        let site = WebConfigDir::new(file);
        for server in site.start_both() {
            assert_eq!(server.send("GET", "/metrics", "").status, 200, "{file}");
            assert_eq!(super::login(&server, "any", "thing"), 200, "{file}");
        }
    }
}
