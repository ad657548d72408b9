//! Handshakes, as curl and OpenSSL see them.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use super::probe;
use crate::certs::Authority;
use crate::harness::process::Server;
use crate::harness::web_config::{TLS, WebConfigDir};

const TLS11: &str = "-tls1_1 -cipher ALL:@SECLEVEL=0";
const CBC: &str = "-tls1_2 -cipher ECDHE-ECDSA-AES128-SHA";
const WORKS: &str = "New, TLSv";
const NO_VERSION: &str = "alert number 70";
const FAILS: &str = "alert number";

fn handshake(site: &WebConfigDir, server: &Server, args: &str) -> String {
    let output = site.run(&format!("openssl s_client -connect {} {args}", server.addr()));
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}

/// Each row has OpenSSL's arguments and its expected output for the Pushgateway and quorumgate.
fn compare(section: &str, rows: &[(&str, [&str; 2])]) -> String {
    let site = WebConfigDir::new(&format!("{TLS}{section}"));
    let servers = site.start_both();
    for server in &servers {
        for (args, parts) in rows {
            let output = handshake(&site, server, args);
            assert!(
                output.contains(parts[usize::from(!server.is_pushgateway())]),
                "{args}: {output}"
            );
        }
    }
    servers.last().unwrap().stderr()
}

#[test]
#[ignore = "slow"]
fn versions_suites_curves_and_protocols() {
    compare(
        "",
        &[
            ("-tls1 -cipher ALL:@SECLEVEL=0", [NO_VERSION, FAILS]),
            (TLS11, [NO_VERSION, FAILS]),
            ("-tls1_2", ["New, TLSv1.2"; 2]),
            ("-servername any.example", ["New, TLSv1.3"; 2]),
            ("-alpn h2,http/1.1", ["ALPN protocol: h2", "ALPN protocol: http/1.1"]),
            ("-alpn other", ["alert number 120"; 2]),
            (CBC, [WORKS, FAILS]),
            ("-groups P-521", [WORKS, FAILS]),
        ],
    );
    assert!(
        compare("  min_version: TLS10", &[(TLS11, [WORKS, FAILS])])
            .contains("versions before TLS 1.2")
    );
    compare("  min_version: TLS13", &[("-tls1_2", [NO_VERSION; 2]), ("", [WORKS; 2])]);
    compare("  max_version: TLS12", &[("-tls1_3", [FAILS; 2]), ("", ["New, TLSv1.2"; 2])]);
    let curves = [("-groups X25519", [FAILS; 2]), ("-groups P-384", [WORKS; 2])];
    assert!(
        compare("  curve_preferences: [CurveP521, CurveP384]", &curves).contains("not supported")
    );
    let suites = "  prefer_server_cipher_suites: false\n  cipher_suites: [TLS_AES_256_GCM_SHA384, \
        TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA]\n";
    let output = compare(
        &format!("{suites}http_server_config: {{http2: false}}"),
        &[
            ("-tls1_2", ["Cipher is ECDHE-ECDSA-CHACHA20"; 2]),
            ("-tls1_2 -cipher AESGCM", [FAILS; 2]),
            ("-ciphersuites TLS_AES_128_GCM_SHA256", ["New, TLSv1.3"; 2]),
            ("-alpn h2,http/1.1", ["No ALPN negotiated"; 2]),
        ],
    );
    assert!(output.contains("CBC is not supported"));
}

#[test]
#[ignore = "needs openssl"]
fn sessions_are_resumed_and_plain_http_is_rejected() {
    let site = WebConfigDir::new(TLS);
    site.write(
        "ask",
        "printf 'GET /-/healthy HTTP/1.0\\r\\n\\r\\n' | openssl s_client -ign_eof \"$@\"",
    );
    for server in site.start_both() {
        for version in ["-tls1_2", "-tls1_3"] {
            site.run(&format!("sh ask -connect {} {version} -sess_out session", server.addr()));
            let output = handshake(&site, &server, &format!("{version} -sess_in session"));
            assert!(output.contains("Reused, "), "{output}");
        }
        let (mut client, mut response) =
            (TcpStream::connect(server.addr()).unwrap(), String::new());
        client.write_all(b"GET / HTTP/1.0\r\n\r\n").unwrap();
        client.read_to_string(&mut response).unwrap();
        let text = "Client sent an HTTP request to an HTTPS server.\n";
        assert_eq!(response, format!("HTTP/1.0 400 Bad Request\r\n\r\n{text}"));
    }
}

#[test]
#[ignore = "slow"]
fn keys_of_every_kind_in_files_and_inline() {
    let site = WebConfigDir::new("");
    let works = |section: &str, ca: &str| {
        site.write("web.yml", &format!("tls_server_config: {{{section}}}"));
        for server in site.start_both() {
            assert_eq!(probe(&site, &server, "gate", &format!("--cacert {ca}")), 200, "{section}");
        }
    };
    let [cert, key, ca] = ["gate.crt", "gate.key", "ca.crt"].map(|name| site.read(name));
    let policy = "client_auth_type: RequireAndVerifyClientCert";
    works(&format!("cert: {cert:?}, key: {key:?}, client_ca: {ca:?}, {policy}"), "ca.crt");
    site.write("all.pem", &format!("{key}{cert}{ca}"));
    let unused = Authority::new("other").issue(&["other"]);
    let inline = format!("cert: {:?}, key: {:?}", unused.cert, unused.key);
    works(&format!("{inline}, cert_file: all.pem, key_file: all.pem"), "ca.crt");
    for make in
        ["genrsa -traditional", "ecparam -genkey -name secp384r1", "genpkey -algorithm ed25519"]
    {
        assert!(site.run(&format!("openssl {make} -out own.key")).status.success());
        site.run("openssl req -x509 -key own.key -subj /CN=127.0.0.1 -out own.crt");
        works("cert_file: own.crt, key_file: own.key", "own.crt");
    }
}

#[test]
#[ignore = "slow"]
fn client_auth_types_are_enforced() {
    let site = WebConfigDir::new("");
    site.write_identity("foreign", &Authority::new("other").issue(&["a"]));
    site.write_identity("expired", &site.ca.issue_until(&["a"], 2001));
    for (policy, expected) in [
        ("''", [200, 200, 200, 200]),
        ("NoClientCert", [200, 200, 200, 200]),
        ("RequestClientCert", [200, 200, 200, 200]),
        ("RequireAnyClientCert", [0, 200, 200, 200]),
        ("RequireClientCert", [0, 200, 200, 200]),
        ("VerifyClientCertIfGiven", [200, 200, 0, 0]),
        ("RequireAndVerifyClientCert", [0, 200, 0, 0]),
    ] {
        let ca = if policy.starts_with(['R', 'V']) { "ca.crt" } else { "" };
        site.write(
            "web.yml",
            &format!("{TLS}  client_auth_type: {policy}\n  client_ca_file: {ca}"),
        );
        let servers = site.start_both();
        for (server, args) in servers.iter().flat_map(|s| [(s, "--tls-max 1.2"), (s, "--tlsv1.3")])
        {
            let got =
                ["", "gate", "foreign", "expired"].map(|name| probe(&site, server, name, args));
            assert_eq!(got, expected, "{policy} {args}");
        }
        if expected == [0, 200, 0, 0] {
            for why in ["presented no certificate", "unknown CA", "expired since 2001-01-01"] {
                servers.last().unwrap().wait_for_log(why);
            }
        }
    }
}

#[test]
#[ignore = "slow"]
fn client_allowed_sans_are_enforced() {
    let site = WebConfigDir::new("");
    let good = ["good.example", "a@b.c", "10.0.0.1", "spiffe://x/y"];
    for (number, name) in good.iter().enumerate() {
        site.write_identity(&number.to_string(), &site.ca.issue(&["first.example", name]));
    }
    site.write_identity("near", &site.ca.issue(&["GOOD.example", "*.example", "a.wild"]));
    site.write_identity("foreign", &Authority::new("other").issue(&good));
    let list = format!("{:?}", [&good[..], &["*.wild", "common-name"]].concat());
    let verified = "VerifyClientCertIfGiven\n  client_ca_file: ca.crt";
    for (policy, list, admitted) in [
        (verified, &*list, "0,1,2,3"),
        (verified, "[]", "nobody"),
        ("RequestClientCert", &list, "0,1,2,3,foreign"),
        ("NoClientCert", &list, "0,1,2,3,foreign,near,"),
    ] {
        let section = format!("  client_auth_type: {policy}\n  client_allowed_sans: {list}");
        site.write("web.yml", &format!("{TLS}{section}"));
        for server in site.start_both() {
            for name in ["0", "1", "2", "3", "foreign", "near", ""] {
                let expected = if admitted.split(',').any(|one| one == name) { 200 } else { 0 };
                assert_eq!(probe(&site, &server, name, ""), expected, "{section}: {name}");
            }
            if !server.is_pushgateway() {
                assert_eq!(server.stderr().contains("protects nothing"), policy != verified);
            }
        }
    }
}
