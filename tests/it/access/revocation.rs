//! Every ordinary way to revoke access works, and a partially written file grants no access.

use std::fs;
use std::io::{Read as _, Write as _};
use std::sync::Arc;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use super::{RELOADED, expect_log_after, login, probe};
use crate::certs::Authority;
use crate::harness::eventually;
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::web_config::{PASSWORD, TLS, WebConfigDir, basic, users};
use crate::http_server::connect_and_send;

const VERIFIED: &str =
    "  client_auth_type: RequireAndVerifyClientCert\n  client_ca_file: cas.crt\n";
/// The SHA-256 of the token `abc`.
const TOKEN_HASH: &str = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

/// For each case, restores `file` to `complete`, overwrites it in place, and waits for its statuses.
fn assert_edits<const N: usize>(
    site: &WebConfigDir,
    (file, complete): (&str, &str),
    statuses: impl Fn() -> [u16; N],
    cases: &[(String, [u16; N])],
) {
    let initial = statuses();
    for (text, expected) in cases {
        assert_ne!(*expected, initial, "{text}");
        fs::write(site.path(file), text).unwrap();
        let what = format!("{expected:?} with {text:?}");
        eventually(WAIT_TIMEOUT, &what, || (statuses() == *expected).then_some(()));
        site.write(file, complete);
        eventually(WAIT_TIMEOUT, "the initial access", || (statuses() == initial).then_some(()));
    }
}

/// `text` up to `rest`.
fn before(text: &str, rest: &str) -> String {
    text.split_once(rest).unwrap().0.to_owned()
}

#[test]
#[ignore = "slow"]
fn a_removed_user_is_denied_and_the_last_one_leaves_the_port_closed() {
    let both = users(&["a", "b"]);
    let site = WebConfigDir::new(&both);
    let gate = site.start_server(&[]);
    let statuses = || {
        let anonymous = gate.send("GET", "/-/healthy", "").status;
        assert_eq!([anonymous, login(&gate, "", &format!(":{PASSWORD}"))], [401; 2]);
        ["a", "b"].map(|user| login(&gate, user, PASSWORD))
    };
    let (only_a, none) = (before(&both, "  b:"), [401, 401]);
    let cases = [
        (before(&both, "\n  b:"), [200, 401]),
        (format!("{only_a}  b:\n"), [200, 401]),
        (both.replace("b: ", "b: disabled"), [200, 401]),
        (format!("{only_a}rate_limit: {{interval: 1d}}\n"), [200, 401]),
        (format!("{only_a}{TLS}"), [200, 401]),
        (before(&both, "  a:"), none),
        ("basic_auth_users: {}\n".to_owned(), none),
        (format!("#{}", both.replace('\n', "\n#")), none),
    ];
    assert_edits(&site, ("web.yml", &both), statuses, &cases);
    gate.wait_for_log("no user is left");
    assert!(!gate.stderr().contains("still works"));
    let suffixed = format!("{}DISABLED\n", both.trim_end());
    expect_log_after(&gate, "still works", || site.write("web.yml", &suffixed));
}

#[test]
fn a_file_that_is_swapped_all_the_time_still_revokes() {
    let both = users(&["a", "b"]);
    let site = WebConfigDir::new(&both);
    let gate = site.start_server(&[]);
    // As Kubernetes does: the file links into `..data`, which links to the newest directory.
    let link = |target: &str, name| {
        std::os::unix::fs::symlink(target, site.path("link")).unwrap();
        fs::rename(site.path("link"), site.path(name)).unwrap();
    };
    let mut version = 0;
    eventually(WAIT_TIMEOUT, "the revocation", || {
        version += 1;
        fs::create_dir(site.path(&version.to_string())).unwrap();
        let text = format!("# version {version}\n{}", before(&both, "  b:"));
        site.write(&format!("{version}/web.yml"), &text);
        link(&version.to_string(), "..data");
        link("..data/web.yml", "web.yml");
        (login(&gate, "b", PASSWORD) == 401).then_some(())
    });
    assert_eq!(login(&gate, "a", PASSWORD), 200);
}

#[test]
#[ignore = "slow"]
fn a_removed_name_is_rejected_and_the_last_one_leaves_the_port_closed() {
    let web = format!("{TLS}{VERIFIED}  client_allowed_sans:\n  - ops\n  - ci-test\n");
    let site = WebConfigDir::new(&web);
    site.write("cas.crt", &site.ca.pem());
    for name in ["ops", "ci-test", "ci"] {
        site.write_identity(name, &site.ca.issue(&[name]));
    }
    site.write_identity("expired", &site.ca.issue_until(&["127.0.0.1"], 2001));
    let gate = site.start_server(&[]);
    let statuses = || ["ops", "ci-test", "ci"].map(|name| probe(&site, &gate, name, "--insecure"));
    let (only_ops, none) = (before(&web, "  - ci"), [0; 3]);
    let cases = [
        (only_ops.clone(), [200, 0, 0]),
        (before(&web, "-test"), [200, 0, 0]),
        (web.replace("ci-test", "# ci-test"), [200, 0, 0]),
        (only_ops.replace("gate.crt", "missing.crt"), [200, 0, 0]),
        (only_ops.replace("gate.", "expired."), [200, 0, 0]),
        (only_ops.replace("cas.crt", "missing.crt"), [200, 0, 0]),
        (only_ops.replace("RequireAnd", "Typo"), [200, 0, 0]),
        (before(&web, "  - ops"), none),
        (before(&web, "  client_allowed_sans"), none),
        (TLS.to_owned(), none),
    ];
    assert_edits(&site, ("web.yml", &web), statuses, &cases);
    let open = format!("{TLS}  client_auth_type: NoClientCert\n");
    expect_log_after(&gate, RELOADED, || site.write("web.yml", &open));
    assert_eq!(probe(&site, &gate, "", ""), 200);
}

#[test]
#[ignore = "slow"]
fn an_invalid_setting_does_not_hold_back_a_new_client_ca() {
    let web = format!("{TLS}{VERIFIED}");
    let (site, other) = (WebConfigDir::new(&web), Authority::new("other"));
    site.write("cas.crt", &site.ca.pem());
    site.write("other.crt", &other.pem());
    site.write_identity("old", &site.ca.issue(&["old"]));
    site.write_identity("new", &other.issue(&["new"]));
    let gate = site.start_server(&[]);
    let statuses = || ["old", "new"].map(|name| probe(&site, &gate, name, ""));
    let moved = web.replace("cas.crt", "other.crt");
    let cases = [
        (format!("{moved}  cipher_suites: [typo]\n"), [0, 200]),
        (moved.replace("RequireAnd", "Typo"), [0, 200]),
    ];
    assert_edits(&site, ("web.yml", &web), statuses, &cases);
    let unused_ca = web.replace("RequireAndVerify", "No");
    expect_log_after(&gate, "or remove client_ca", || site.write("web.yml", &unused_ca));
}

/// Opens a connection with the certificate `name`. The result sends a request on it, and returns
/// whether that succeeded.
#[expect(deprecated, reason = "only one crypto provider is compiled in")]
fn connect(site: &WebConfigDir, gate: &Server, name: &str) -> impl FnMut() -> bool + use<> {
    let certificate = |file: &str| CertificateDer::from_pem_file(site.path(file)).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(certificate("ca.crt")).unwrap();
    let key = PrivateKeyDer::from_pem_file(site.path(&format!("{name}.key"))).unwrap();
    let config = ClientConfig::builder().with_root_certificates(roots);
    let config = config.with_client_auth_cert(vec![certificate(&format!("{name}.crt"))], key);
    let session = ClientConnection::new(Arc::new(config.unwrap()), gate.addr().ip().into());
    let socket = connect_and_send(gate, "");
    socket.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    let mut stream = StreamOwned::new(session.unwrap(), socket);
    move || {
        let (mut head, mut byte) = (Vec::new(), [0]);
        let sent = stream.write_all(b"HEAD /-/healthy HTTP/1.1\r\nHost: gate\r\n\r\n");
        while sent.is_ok() && !head.ends_with(b"\r\n\r\n") && stream.read_exact(&mut byte).is_ok() {
            head.extend(byte);
        }
        head.starts_with(b"HTTP/1.1 200")
    }
}

#[test]
fn an_open_connection_is_closed_when_its_name_or_its_ca_is_removed() {
    let web = |names| format!("{TLS}{VERIFIED}  client_allowed_sans: [{names}]\n");
    let (site, other) = (WebConfigDir::new(&web("a, b, c")), Authority::new("other"));
    site.write("cas.crt", &(site.ca.pem() + &other.pem()));
    for (name, ca) in [("a", &site.ca), ("b", &site.ca), ("c", &other)] {
        site.write_identity(name, &ca.issue(&[name]));
    }
    let gate = site.start_server(&["--limits.idle-timeout=1h"]);
    let mut clients = ["a", "b", "c"].map(|name| connect(&site, &gate, name));
    let mut succeed = || clients.each_mut().map(|request| request());
    assert_eq!(succeed(), [true; 3]);
    expect_log_after(&gate, RELOADED, || site.write("web.yml", &web("a, c")));
    assert_eq!(succeed(), [true, false, true]);
    expect_log_after(&gate, RELOADED, || site.write("cas.crt", &site.ca.pem()));
    assert_eq!(succeed(), [true, false, false]);
}

#[test]
#[ignore = "needs openssl"]
fn a_tls_session_is_not_resumed_after_a_reload() {
    let web = |name| {
        format!("{TLS}  client_auth_type: RequireAnyClientCert\n  client_allowed_sans: [{name}]\n")
    };
    let site = WebConfigDir::new(&web("127.0.0.1"));
    let gate = site.start_server(&[]);
    let request = "printf 'GET /-/healthy HTTP/1.0\\r\\n\\r\\n'";
    site.write("ask", &format!("{request} | openssl s_client -ign_eof \"$@\""));
    let succeeds = |args: &str| {
        let output = site.run(&format!("sh ask -connect {} {args}", gate.addr())).stdout;
        String::from_utf8_lossy(&output).contains("200 OK")
    };
    assert!(succeeds("-cert gate.crt -key gate.key -sess_out session"));
    assert!(succeeds("-sess_in session"));
    expect_log_after(&gate, RELOADED, || site.write("web.yml", &web("other")));
    assert!(!succeeds("-sess_in session"));
}

#[test]
#[ignore = "slow"]
fn a_removed_token_principal_or_rule_is_denied() {
    let principal = format!("- name: ci\n  tokens_sha256:\n  - {TOKEN_HASH}\n");
    let auth = format!(
        "principals:\n- {{name: ops, users: [a]}}\n{principal}rules:\n\
         - principals: [ops, ci]\n  verbs: [push]\n  jobs:\n  - ci-*-test\n"
    );
    let site = WebConfigDir::new(&users(&["a"]));
    site.write("auth.yml", &auth);
    let gate = site.start_server(&[&site.flag("auth")]);
    let push = |credentials: &str, job| {
        let path = format!("/metrics/job/{job}");
        gate.send_with("PUT", &path, &[("Authorization", credentials)]).status
    };
    eventually(WAIT_TIMEOUT, "a push", || (push("Bearer abc", "ci-a-test") == 200).then_some(()));
    let statuses = || {
        let user = basic("a", PASSWORD);
        assert_eq!(push(&user, "ci-a"), 403);
        [push(&user, "ci-a-test"), push("Bearer abc", "ci-a-test")]
    };
    let cases = [
        (auth.replace(&principal, ""), [200, 401]),
        (auth.replace(&format!("  - {TOKEN_HASH}\n"), ""), [200, 401]),
        (auth.replace(TOKEN_HASH, "# stolen"), [200, 401]),
        (auth.replace(TOKEN_HASH, "revoked"), [200, 401]),
        (auth.replace("[ops, ci]", "[]"), [403, 403]),
        (before(&auth, "-test"), [403, 403]),
        (before(&auth, "- principals"), [403, 403]),
        (before(&auth, "rules:"), [403, 403]),
        (format!("#{}", auth.replace('\n', "\n#")), [403, 401]),
    ];
    assert_edits(&site, ("auth.yml", &auth), statuses, &cases);
}
