//! `ctl`, `drill` and the health check against replicas that require TLS, passwords or tokens.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::MetadataExt as _;

use quorumgate::harness::{Answer, run_ctl};
use serde_json::Value;

use crate::certs::{Authority, Identity};
use crate::harness::cluster::{Cluster, THREE};
use crate::harness::process::{Server, WAIT_TIMEOUT, free_port};
use crate::harness::secrets_dir::SecretsDir;
use crate::harness::{eventually, installed};
use crate::support::{process, tools};

const TRUST: &str = "--tls.ca-file ca.crt --tls.server-name gate.example";
const TLS: &str = "tls_server_config:\n  cert_file: server.crt\n  key_file: server.key\n";

/// Creates all files of a secured gateway with `ctl`. Returns them and the flags that name them.
fn secured_config() -> (SecretsDir, [String; 3]) {
    let secrets_dir = SecretsDir::new();
    secrets_dir.run("ctl certs . --server gate.example").unwrap();
    secrets_dir.run("ctl certs . --client ops").unwrap();
    secrets_dir.put("password", "sésame:1\r\n");
    let hash = tools::run_with_input(
        process::program().to_str().unwrap(),
        &["ctl", "password"],
        "sésame:1\n",
    )
    .unwrap();
    let token: Value =
        serde_json::from_str(&secrets_dir.run("ctl token -o json").unwrap()).unwrap();
    secrets_dir.put("token", token["token"].as_str().unwrap());
    let web = format!(
        "{TLS}  client_auth_type: VerifyClientCertIfGiven\n  client_ca_file: ca.crt\n\
         basic_auth_users:\n  ops: {hash}\n"
    );
    let auth = format!(
        "principals: [{{name: ops, users: [ops], certificates: [ops], tokens_sha256: [{}]}}]\n\
         rules: [{{principals: [ops], verbs: [read, push, delete], jobs: ['quorumgate_*']}}]\n",
        token["token_sha256"]
    );
    let flags = [
        format!("--web.config.file={}", secrets_dir.put("web.yml", &web)),
        format!("--auth.config.file={}", secrets_dir.put("auth.yml", &auth)),
        format!(
            "--cluster.secret-file={}",
            secrets_dir.put("secret", &secrets_dir.run("ctl secret").unwrap())
        ),
    ];
    (secrets_dir, flags)
}

#[test]
fn each_kind_of_credential_works_by_flag_and_by_variable() {
    let (secrets_dir, [web, auth, _]) = secured_config();
    let server = Server::start(&[&web, &auth]);
    let check = format!("ctl check --endpoint {} {TRUST}", server.addr());
    for (variables, flags) in [
        ("", "--user ops --password-file password"),
        ("", "--token-file token"),
        ("", "--tls.cert-file client-ops.crt --tls.key-file client-ops.key"),
        ("QUORUMGATE_USER=ops QUORUMGATE_PASSWORD=sésame:1 QUORUMGATE_TOKEN=", ""),
        (&format!("QUORUMGATE_TOKEN={}", secrets_dir.read("token")), ""),
        ("QUORUMGATE_TLS_CERT_FILE=client-ops.crt QUORUMGATE_TLS_KEY_FILE=client-ops.key", ""),
        ("QUORUMGATE_TOKEN=wrong QUORUMGATE_PASSWORD_FILE=password", "--user ops"),
        ("QUORUMGATE_USER=other QUORUMGATE_TLS_CA_FILE=absent", "--token-file token"),
    ] {
        secrets_dir.run(&format!("{variables} {check} {flags}")).unwrap();
    }
    for (variables, flags, why) in [
        ("", "", "authentication required"),
        ("QUORUMGATE_PASSWORD=hunter2", "--user ops", "is not accepted"),
        ("QUORUMGATE_TOKEN=hunter2", "", "is not accepted"),
        ("QUORUMGATE_PASSWORD=hunter2", "", "needs --user"),
        ("", "--user ops", "needs --password-file"),
        ("", "--user ops:hunter2", "must not contain a colon"),
        ("", "--password=hunter2", "unexpected argument '--password'"),
        ("", "--user ops --token-file token", "either"),
        ("", "--token-file web.yml", "more than one line"),
        ("", "--tls.cert-file client-ops.crt", "must be set together"),
    ] {
        let output = secrets_dir.run(&format!("{variables} {check} {flags}")).unwrap_err();
        assert!(output.contains(why) && !output.contains("hunter2"), "{flags}: {output}");
    }
}

#[test]
fn tls_errors_name_their_cause() {
    let (secrets_dir, ca) = (SecretsDir::new(), Authority::new("company"));
    let put = |owner: &str, identity: Identity| {
        secrets_dir.put(&format!("{owner}.crt"), &identity.cert);
        secrets_dir.put(&format!("{owner}.key"), &identity.key);
        format!("{TRUST} --tls.cert-file {owner}.crt --tls.key-file {owner}.key")
    };
    let serve = |identity, more: &str| {
        put("server", identity);
        Server::start(&[&format!(
            "--web.config.file={}",
            secrets_dir.put("web.yml", &format!("{TLS}{more}"))
        )])
    };
    let health_command =
        |at: &Server, flags: &str| format!("ctl healthy --endpoint https://{} {flags}", at.addr());
    secrets_dir.put("ca.crt", &ca.pem());
    let strict = "  client_auth_type: RequireAndVerifyClientCert\n  client_ca_file: ca.crt\n";
    let server = serve(ca.issue(&["gate.example"]), strict);
    for (flags, why) in [
        ("", "signed by an unknown CA (--tls.ca-file)"),
        ("--tls.ca-file ca.crt", "wrong name: not 127.0.0.1, but [gate.example]"),
        (TRUST, "requires a client certificate (--tls.cert-file)"),
        (&put("foreign", Authority::new("other").issue(&["ops"])), "our certificate: unknown CA"),
        (
            &put("old", ca.issue_until(&["ops"], 2002)),
            "old.crt: its certificate has been expired since 2002",
        ),
    ] {
        secrets_dir.assert_fails(&health_command(&server, flags), why);
    }
    secrets_dir.assert_fails(&format!("ctl healthy --endpoint {}", server.addr()), "HTTPS");
    secrets_dir.assert_fails(&health_command(&Server::start(&[]), TRUST), "does not speak TLS");
    let server = serve(ca.issue_until(&["gate.example"], 2001), "");
    secrets_dir.assert_fails(&health_command(&server, TRUST), "expired since 2001-01-01");
    let server = serve(ca.issue(&["127.0.0.1"]), "");
    secrets_dir.run(&format!("SSL_CERT_FILE=ca.crt {}", health_command(&server, ""))).unwrap();

    // A self-signed CA certificate, as `openssl req -x509` creates it.
    let mut params = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let key = rcgen::KeyPair::generate().unwrap();
    let server = serve(
        Identity { cert: params.self_signed(&key).unwrap().pem(), key: key.serialize_pem() },
        "",
    );
    secrets_dir.run(&health_command(&server, "--tls.ca-file server.crt")).unwrap();
    secrets_dir.assert_fails(
        &health_command(&server, "--tls.ca-file server.crt --tls.server-name x"),
        "wrong name",
    );
    secrets_dir.assert_fails(&health_command(&server, "--tls.ca-file ca.crt"), "unknown CA");
}

#[test]
#[ignore = "slow"]
fn ctl_and_drill_work_against_a_secured_cluster() {
    let (secrets_dir, [web, auth, secret]) = secured_config();
    let mut cluster = Cluster::new(THREE, &[&web, &auth, &secret, "--cluster.election-timeout=2s"]);
    for name in THREE {
        cluster.start(name);
    }
    let all: Vec<_> = THREE.iter().map(|name| cluster.web_address(name)).collect();
    let at = format!("--endpoint {} {TRUST} --token-file token", all.join(","));
    let light_load = "--duration 1s --rate 20 --timeout 1m --max-gap 1m --max-failed 1000 --json -";
    let report = secrets_dir.run(&format!("drill {at} {secret} {light_load}")).unwrap();
    let round = &serde_json::from_str::<Value>(&report).unwrap()["rounds"][0];
    assert_ne!(round["leader_before"], round["leader_after"]);
    assert!(!report.contains(&secrets_dir.read("token")));
    secrets_dir.assert_fails(&format!("ctl leader transfer {at}"), "requires TLS");
    for verb in
        ["digest", "snapshot save backup", "group import backup", "member keep g1,g2 --drain 1ms"]
    {
        secrets_dir.run(&format!("QUORUMGATE_CLUSTER_SECRET_FILE=secret ctl {verb} {at}")).unwrap();
    }
}

/// The test passes in the command line of PID 1, because only root could run a server as PID 1.
#[test]
#[ignore = "slow"]
fn in_a_container_the_servers_own_flags_are_enough() {
    let (secrets_dir, [web, auth, secret]) = secured_config();
    let [clients, peers, internal] = ["web.", "cluster.", "web.internal-"]
        .map(|of| format!("--{of}listen-address={}", free_port()));
    let flags = [&*web, &auth, &secret, &clients, &peers, &internal];
    let _server = Server::start_bare(secrets_dir.path("").as_ref(), &flags);
    let run = |flags: &[&str], line: &str, token: &str| -> Answer {
        let first = format!("quorumgate\0{}\0", flags.join("\0"));
        run_ctl(line, &first, &[("QUORUMGATE_TOKEN", token)])
    };
    eventually(WAIT_TIMEOUT, "the internal listener", || {
        (run(&flags, "ctl ready", "").code == 0).then_some(())
    });
    let token = secrets_dir.read("token");
    assert!(run(&flags[..5], "ctl healthy", "").err.contains("authentication required"));
    for line in ["ctl healthy", "ctl snapshot save -"] {
        let response = run(&flags[..5], line, &token);
        assert_eq!(response.code, 0, "{response:?}");
    }
    // With another certificate configured, the server on that port looks like an impostor.
    let (_other, [other_web, ..]) = secured_config();
    assert!(run(&[&other_web, &clients], "ctl healthy", &token).err.contains("unknown CA"));
}

/// No replica redirects to another host, so a mock server sends the redirect.
#[test]
fn a_token_does_not_follow_a_redirect() {
    let [target, other] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let [here, there] = [&target, &other].map(|listener| listener.local_addr().unwrap());
    let request_head = std::thread::spawn(move || {
        let (mut stream, _) = target.accept().unwrap();
        let lines = BufReader::new(&stream).lines().map(Result::unwrap);
        let head: String = lines.take_while(|line| !line.is_empty()).collect();
        write!(stream, "HTTP/1.1 307 Go\r\nLocation: http://{there}/\r\nContent-Length: 0\r\n\r\n")
            .unwrap();
        head
    });
    SecretsDir::new().assert_fails(
        &format!("QUORUMGATE_TOKEN=abc ctl status --endpoint {here}"),
        "returned 307",
    );
    assert!(request_head.join().unwrap().contains("Bearer abc"));
    other.set_nonblocking(true).unwrap();
    other.accept().unwrap_err();
}

#[test]
fn generated_keys_are_private_never_overwritten_and_work_with_curl() {
    let (secrets_dir, [web, auth, _]) = secured_config();
    let before = ["ca.crt", "ca.key", "server.key"].map(|name| secrets_dir.read(name));
    secrets_dir.put("long", &"x".repeat(73));
    for (line, why) in [
        ("ctl certs . --server 127.0.0.1", "--force to renew it"),
        ("ctl certs . --server gate:9091", "without a port"),
        ("ctl certs . --client ../x", "a valid DNS name"),
        ("ctl certs . --client a --server b", "one certificate"),
        ("ctl certs . --days 0", "from 1 to"),
        ("ctl password --password-file long", "72 bytes"),
        ("ctl password", "is empty"),
    ] {
        secrets_dir.assert_fails(line, why);
    }
    secrets_dir.run("ctl certs . --server 127.0.0.1 --force").unwrap();
    assert_eq!(
        ["ca.crt", "ca.key", "server.key"].map(|name| before.contains(&secrets_dir.read(name))),
        [true, true, false]
    );
    for key in ["ca.key", "server.key", "client-ops.key"] {
        assert_eq!(std::fs::metadata(secrets_dir.path(key)).unwrap().mode() & 0o777, 0o600);
    }
    if installed("curl") {
        let server = Server::start(&[&web, &auth]);
        let [ca, cert, key] =
            ["ca.crt", "client-ops.crt", "client-ops.key"].map(|name| secrets_dir.path(name));
        let url = format!("https://{}/metrics", server.addr());
        tools::run(
            "curl",
            &["-fsS", "--noproxy", "*", "--cacert", &ca, "--cert", &cert, "--key", &key, &url],
        )
        .unwrap();
    }
    std::fs::remove_file(secrets_dir.path("ca.key")).unwrap();
    secrets_dir.assert_fails("ctl certs .", "ca.key: No such file");
}

#[test]
fn certs_follows_symlinks_and_never_replaces_a_missing_ca() {
    let secrets_dir = SecretsDir::new();
    secrets_dir.run("ctl certs vault").unwrap();
    let link =
        |name| std::os::unix::fs::symlink(format!("vault/{name}"), secrets_dir.path(name)).unwrap();
    let kept = || std::fs::read(secrets_dir.path("vault/cluster.key")).unwrap();
    let before = kept();
    ["cluster.crt", "cluster.key"].into_iter().for_each(link);
    secrets_dir.assert_fails("ctl certs . --force", "restore them");
    assert_eq!(kept(), before);
    ["ca.crt", "ca.key"].into_iter().for_each(link);
    secrets_dir.run("ctl certs . --force").unwrap();
    assert_ne!(kept(), before);
    std::fs::remove_dir_all(secrets_dir.path("vault")).unwrap();
    secrets_dir.assert_fails("ctl certs . --client a", "No such file");
}
