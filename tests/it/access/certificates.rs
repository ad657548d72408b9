//! Certificates and keys as common tools write them, for both ports and for `ctl`.

use std::process::Output;
use std::time::{Duration, SystemTime};

use super::startup::assert_start_fails;
use super::{expect_log_after, probe};
use crate::certs::Authority;
use crate::harness::cluster::Cluster;
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT, quorumgate_command};
use crate::harness::web_config::{PASSWORD, TLS, WebConfigDir, users};
use crate::support::wait_for_text;

const VERIFY: &str = "  client_auth_type: RequireAndVerifyClientCert\n  client_ca_file: ca.crt\n";
const MEMBER: &str = "gate.example";

/// Runs each line of `lines` as the arguments of `openssl`.
fn openssl(site: &WebConfigDir, lines: &str) {
    for line in lines.lines() {
        let output = site.run(&format!("openssl {line}"));
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    }
}

/// Runs `quorumgate ctl` in the directory. Returns stderr on failure.
fn ctl(site: &WebConfigDir, args: &str) -> Result<(), String> {
    let mut command = quorumgate_command();
    command.current_dir(site.path(".")).arg("ctl").args(args.split_whitespace());
    let Output { status, stderr, .. } = command.output().unwrap();
    if status.success() { Ok(()) } else { Err(String::from_utf8(stderr).unwrap()) }
}

fn ctl_probe(site: &WebConfigDir, gate: &Server, files: [&str; 3]) -> Result<(), String> {
    let [ca, cert, key] = files;
    let files = format!("--tls.ca-file {ca} --tls.cert-file {cert} --tls.key-file {key}");
    ctl(site, &format!("healthy --timeout 1m --endpoint {} {files}", gate.addr()))
}

/// The peer port's flags for `ca.crt`, `peer.crt` and `peer.key`.
fn peer_flags(site: &WebConfigDir) -> [String; 3] {
    [("ca", "ca.crt"), ("cert", "peer.crt"), ("key", "peer.key")]
        .map(|(kind, file)| format!("--cluster.tls.{kind}-file={}", site.path(file)))
}

fn start_with_peer_port(site: &WebConfigDir) -> Cluster {
    Cluster::start_all(&["g1"], &peer_flags(site).each_ref().map(String::as_str))
}

fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
#[ignore = "slow"]
fn every_certificate_of_a_concatenated_file_is_trusted() {
    let site = WebConfigDir::new(&format!("{TLS}{VERIFY}"));
    let (old, new, disabled) = (Authority::new("old"), site.ca.pem(), Authority::new("disabled"));
    site.write_identity("old", &old.issue(&["a"]));
    site.write_identity("disabled", &disabled.issue(&["a"]));
    site.write_identity("peer", &site.ca.issue(&[MEMBER]));
    site.write("trusted.crt", &new);
    let old = old.pem();
    site.write("ca.crt", &format!("# {}\u{feff}{}\u{feff}{new}", disabled.pem(), old.trim()));
    let gate = site.start_server(&[]);
    let statuses =
        ["old", "gate", "disabled"].map(|name| probe(&site, &gate, name, "--cacert trusted.crt"));
    assert_eq!(statuses, [200, 200, 0]);
    // A replica starts only if it trusts its own certificate.
    start_with_peer_port(&site);

    let (cert, key) = (site.read("gate.crt"), site.read("gate.key"));
    let forms: [fn(&str, &str) -> Vec<u8>; 9] = [
        |a, b| format!("{}{b}", a.trim()).into(),
        |a, b| format!("\u{feff}{a}\u{feff}{b}").replace('\n', "\r\n").into(),
        |a, b| format!("{a}{b}").replace('\n', "\n  \t").into(),
        |a, b| format!("{a}{b}").replace('\n', " ").into(),
        |a, b| format!("{a}{b}").replace('\n', "\\n").into(),
        |a, b| [utf16(a), utf16(b)].concat(),
        |a, b| [a.into(), utf16(b)].concat(),
        |a, b| {
            [a.as_bytes(), b"Bag Attributes\n  friendlyName: M\xfcller\n", b.as_bytes()].concat()
        },
        |a, b| {
            format!("{a}-----BEGIN EC PARAMETERS-----\nBggq\n-----END EC PARAMETERS-----{b}").into()
        },
    ];
    for (index, join) in forms.into_iter().enumerate() {
        std::fs::write(site.path("cas"), join(&old, &new)).unwrap();
        std::fs::write(site.path("pair"), join(&cert, &key)).unwrap();
        assert_eq!(ctl_probe(&site, &gate, ["cas", "pair", "pair"]), Ok(()), "form {index}");
    }
}

#[test]
#[ignore = "slow"]
fn ignored_parts_of_a_ca_file_are_logged() {
    let site = WebConfigDir::new(&format!("{TLS}{VERIFY}"));
    site.write_identity("peer", &site.ca.issue(&[MEMBER]));
    let (gate, cluster) = (site.start_server(&[]), start_with_peer_port(&site));
    let other = Authority::new("other").pem();
    for (part, warning) in [
        (other.replace("CERTIFICATE", "X509 CRL"), "revoked certificates are still accepted"),
        (other.replace("CERTIFICATE", "TRUSTED CERTIFICATE"), "are ignored; convert them"),
        (other.replacen('-', "", 1), "its BEGIN line is missing"),
    ] {
        site.write("ca.crt", &(site.ca.pem() + &part));
        gate.wait_for_log(warning);
        cluster.server("g1").wait_for_log(warning);
    }
}

#[test]
#[ignore = "needs openssl"]
fn ec_keys_without_their_public_part_are_accepted() {
    let site = WebConfigDir::new("tls_server_config: {cert_file: own.crt, key_file: java.key}");
    for (curve, convert) in [("P-256", "pkcs8 -topk8 -nocrypt"), ("P-384", "ec -no_public")] {
        openssl(&site, &format!(
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:{curve} -nodes -keyout own.key -subj /CN=127.0.0.1 -out own.crt
             ec -in own.key -no_public -out short.key
             {convert} -in short.key -out java.key"
        ));
        assert_eq!(probe(&site, &site.start_server(&[]), "", "--cacert own.crt"), 200, "{curve}");
    }
    // The public part comes from the certificate, which must not make any key match.
    openssl(&site, "ec -in gate.key -no_public -out java.key");
    site.write("own.crt", &site.ca.issue(&["other"]).cert);
    assert_start_fails(&site, "web", "does not belong to the certificate");
}

#[test]
#[ignore = "needs openssl"]
fn ctl_certs_signs_with_a_ca_key_in_a_traditional_format() {
    for generate in ["ecparam -genkey -name prime256v1", "genrsa -traditional"] {
        let site = WebConfigDir::new("");
        openssl(
            &site,
            &format!("{generate} -out ca.key\nreq -x509 -key ca.key -subj /CN=ca -out ca.crt"),
        );
        assert_eq!(ctl(&site, "certs . --client ci"), Ok(()));
        openssl(&site, "verify -CAfile ca.crt client-ci.crt");
    }
}

#[test]
#[ignore = "slow"]
fn errors_name_the_cause_of_an_unusable_certificate_or_key() {
    let site = WebConfigDir::new("");
    openssl(&site,
        "x509 -in gate.crt -outform der -out der.crt
         pkey -in gate.key -outform der -out der.key
         pkcs12 -export -in gate.crt -inkey gate.key -passout pass: -out p12
         crl2pkcs7 -nocrl -certfile gate.crt -out p7b
         req -new -key gate.key -subj /CN=a -out csr
         x509 -in gate.crt -trustout -out trusted
         pkey -in gate.key -pubout -out public
         ec -in gate.key -aes128 -passout pass:abcd -out locked
         req -x509 -subj /CN=a -nodes -newkey rsa:2560 -keyout rsa.key -out rsa.crt
         req -x509 -subj /CN=a -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-521 -keyout ec.key -out ec.crt
         ec -in gate.key -param_enc explicit -out explicit.key
         req -x509 -subj /CN=a -key explicit.key -out explicit.crt");
    let (ca, cert) = (site.ca.pem(), site.read("gate.crt"));
    site.write("reversed", &format!("{ca}{cert}"));
    site.write("crl", &ca.replace("CERTIFICATE", "X509 CRL"));
    site.write("cut", &format!("{cert}{}", &ca[..100]));
    site.write("zeroed", &format!("{cert}\0\0\0\0"));
    std::fs::write(site.path("jks"), b"\xfe\xed\xfe\xed\0\0\0\x02").unwrap();
    for (cert, key, part) in [
        ("der.crt", "gate.key", "with openssl"),
        ("gate.crt", "der.key", "with openssl"),
        ("p12", "p12", "with openssl"),
        ("jks", "jks", "keytool"),
        ("p7b", "gate.key", "holds no certificate"),
        ("csr", "gate.key", "holds no certificate"),
        ("crl", "gate.key", "holds no certificate"),
        ("trusted", "gate.key", "holds no certificate"),
        ("gate.crt", "public", "holds no private key"),
        ("gate.crt", "locked", "holds an encrypted key"),
        ("rsa.crt", "rsa.key", "the private key is not supported"),
        ("ec.crt", "ec.key", "the private key is not supported"),
        ("explicit.crt", "explicit.key", "the private key is not supported"),
        ("reversed", "gate.key", "wrong order: the private key belongs to certificate 2"),
        ("cut", "gate.key", "corrupt or truncated"),
        ("zeroed", "gate.key", "or corrupt"),
    ] {
        site.write(
            "web.yml",
            &format!("tls_server_config: {{cert_file: {cert}, key_file: {key}}}"),
        );
        assert_start_fails(&site, "web", part);
        let files = format!("--tls.ca-file ca.crt --tls.cert-file {cert} --tls.key-file {key}");
        let error = ctl(&site, &format!("healthy --endpoint 127.0.0.1:0 {files}")).unwrap_err();
        assert!(error.contains(part), "{error}");
    }
}

#[test]
#[ignore = "needs openssl"]
fn the_log_names_the_cause_of_a_rejected_client_certificate() {
    let site = WebConfigDir::new(&format!("{TLS}{VERIFY}"));
    site.write("v3", "basicConstraints=CA:FALSE\n");
    let sign = "x509 -req -in csr -CA own.crt -CAkey own.key -CAcreateserial";
    openssl(&site, &format!(
        "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout own.key -subj /CN=own -out own.crt
         req -new -key gate.key -subj /CN=ci -out csr
         {sign} -out plain.crt
         {sign} -extfile v3 -out unnamed.crt
         {sign} -extfile v3 -sha1 -out sha1.crt"
    ));
    site.write("ca.crt", &(site.ca.pem() + &site.read("own.crt")));
    site.write(
        "auth.yml",
        "principals: [{name: ci, certificates: [ci]}]\nrules: [{principals: [ci], verbs: [read]}]",
    );
    let gate = site.start_server(&[&site.flag("auth")]);
    let mut cases = vec![
        ("own.crt", "own.key", "basicConstraints=critical,CA:FALSE"),
        ("sha1.crt", "gate.key", "reissue it with SHA-256"),
        ("unnamed.crt", "gate.key", "has no subject alternative name"),
    ];
    // Since 3.2, OpenSSL writes version 3 even without extensions.
    let text = site.run("openssl x509 -in plain.crt -noout -text").stdout;
    if String::from_utf8_lossy(&text).contains("Version: 1") {
        cases.push(("plain.crt", "gate.key", "is X.509 version 1"));
    }
    for (cert, key, why) in cases {
        expect_log_after(&gate, why, || drop(ctl_probe(&site, &gate, ["ca.crt", cert, key])));
    }
    let error = ctl_probe(&site, &gate, ["ca.crt", "own.crt", "own.key"]).unwrap_err();
    assert!(error.contains("the server's log has the reason"), "{error}");

    site.write("web.yml", "tls_server_config: {cert_file: unnamed.crt, key_file: gate.key}");
    let error = ctl_probe(&site, &site.start_server(&[]), ["ca.crt", "gate.crt", "gate.key"]);
    assert!(error.unwrap_err().contains("the common name does not count"));
}

#[test]
#[ignore = "slow"]
fn an_expired_certificate_replaces_no_valid_one_and_delays_no_revocation() {
    let site = WebConfigDir::new(&format!("{TLS}{}", users(&["a", "b", "c"])));
    let expired = site.ca.issue_until(&["127.0.0.1"], 2001);
    site.write_identity("gate", &expired);
    let gate = site.start_server(&[]);
    gate.wait_for_log("expired since 2001-01-01T00:00:00Z, so clients reject it");
    let get = |user: &str| site.curl(&gate, &format!("-u {user}:{PASSWORD}"), "/-/metrics");
    site.write_identity("gate", &site.ca.issue(&["127.0.0.1"]));
    wait_for_text("successful{config=\"web\"} 1", || get("a").1);

    let future = site.ca.issue_between(&["127.0.0.1"], 2080, 2081);
    for (identity, why, kept, revoked) in [
        (expired, "expired since 2001-01-01", &["a", "b"][..], "c"),
        (future, "not valid before 2080-01-01", &["a"], "b"),
    ] {
        let error = format!("{why}T00:00:00Z, so the previous one stays active");
        expect_log_after(&gate, &error, || site.write_identity("gate", &identity));
        site.write("web.yml", &format!("{TLS}{}", users(kept)));
        eventually(WAIT_TIMEOUT, "the revocation", || (get(revoked).0 == 401).then_some(()));
        wait_for_text("successful{config=\"web\"} 0", || get("a").1);
    }

    let key = rcgen::KeyPair::from_pem(&site.read("gate.key")).unwrap();
    let mut params = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();

    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap();
    params.not_before = rcgen::date_time_ymd(1970, 1, 1) + now + Duration::from_secs(3);
    site.write("ca.crt", &params.self_signed(&key).unwrap().pem());
    site.write("gate.crt", &site.read("ca.crt"));
    // It takes effect at its start time, without another write.
    wait_for_text("successful{config=\"web\"} 1", || get("a").1);
}

#[test]
#[ignore = "slow"]
fn an_expired_peer_certificate_replaces_no_valid_one_and_delays_no_ca_change() {
    let site = WebConfigDir::new("");
    site.write_identity("peer", &site.ca.issue(&[MEMBER]));
    let cluster = start_with_peer_port(&site);
    let g1 = cluster.server("g1");
    let endpoint = cluster.web_address("g1");
    for (from, until) in [(2000, 2001), (2080, 2081)] {
        let identity = site.ca.issue_between(&[MEMBER], from, until);
        expect_log_after(g1, "expired, or not valid yet", || {
            site.write_identity("peer", &identity);
        });
        let next = Authority::new("next");
        site.write_identity("tool", &next.issue(&[MEMBER]));
        site.write("ca.crt", &(site.ca.pem() + &next.pem()));
        let save = format!(
            "snapshot save {from} --endpoint {endpoint} --cluster.tls.ca-file ca.crt \
             --cluster.tls.cert-file tool.crt --cluster.tls.key-file tool.key"
        );
        eventually(WAIT_TIMEOUT, "the new CA to be trusted", || ctl(&site, &save).ok());
    }
}
