//! Flags that are set by environment variables.

use std::os::unix::ffi::OsStringExt as _;

use super::*;

/// Parses a line as a shell would: `NAME=value` words, without the prefix, and then flags.
fn parse_line(line: &str) -> Result<(Settings, VariableReport), String> {
    let (flags, variables): (Vec<_>, Vec<_>) =
        line.split(' ').filter(|word| !word.is_empty()).partition(|word| word.starts_with("--"));
    let variables = variables.into_iter().map(|word| word.split_once('=').unwrap());
    let variables = variables.map(|(name, to)| (format!("QUORUMGATE_{name}").into(), to.into()));
    match parse(flags.into_iter().map(OsString::from), variables) {
        Ok((Command::Run(config), report)) => Ok((*config, report)),
        Ok(other) => panic!("{line}: {other:?}"),
        Err(err) => Err(err.0),
    }
}

#[track_caller]
fn assert_same(line: &str, flags: &str) -> VariableReport {
    let (found, report) = parse_line(line).unwrap();
    assert_eq!(format!("{found:?}"), format!("{:?}", parse_line(flags).unwrap().0), "{line}");
    report
}

#[test]
fn every_flag_has_a_variable() {
    let variable = |flag: &str| flag.to_uppercase().replace(['.', '-'], "_");
    let line = FLAG_TABLE.iter().map(|(name, _, value, _)| format!("{}={value}", variable(name)));
    let (config, report) = parse_line(&line.collect::<Vec<_>>().join(" ")).unwrap();
    for (name, _, _, shown) in FLAG_TABLE {
        assert_eq!(config.shown[*name], *shown, "{name}");
    }
    assert_eq!(report.applied.len(), FLAG_TABLE.iter().filter(|row| !row.2.is_empty()).count());
    assert_eq!(report.unknown, []);
    assert_eq!(all_variables().collect::<BTreeSet<_>>().len(), FLAG_TABLE.len());
}

#[test]
fn variables_mean_what_flags_mean_and_flags_win() {
    for (line, flags) in [
        ("WEB_ENABLE_LIFECYCLE=1 CLUSTER_REJOIN=0", "--web.enable-lifecycle"),
        ("WEB_ENABLE_LIFECYCLE=True CLUSTER_REJOIN=FALSE", "--web.enable-lifecycle"),
        ("WEB_ENABLE_LIFECYCLE=true --no-web.enable-lifecycle", ""),
        ("WEB_ENABLE_LIFECYCLE= STORAGE_PATH= LOG_LEVEL= WEB_LISTEN_ADDRESS=", ""),
        ("LOG_LEVEL=nonsense --log.level=warn", "--log.level=warn"),
        ("CLUSTER_LABEL=a --cluster.label=", ""),
        (
            "STORAGE_PATH=/data\n LOG_LEVEL=warn\r\n CLUSTER_REJOIN=true\n AUDIT_LOG=\n",
            "--storage.path=/data --log.level=warn --cluster.rejoin",
        ),
        (
            "WEB_LISTEN_ADDRESS=:1,\t[::1]:2\n:3\n",
            "--web.listen-address=:1 --web.listen-address=[::1]:2 --web.listen-address=:3",
        ),
        ("WEB_LISTEN_ADDRESS=:1,:2 --web.listen-address=:3", "--web.listen-address=:3"),
        (
            "CLUSTER_LISTEN_ADDRESS=:1 CLUSTER_JOIN=a:1,b:1",
            "--cluster.listen-address=:1 --cluster.join=a:1,b:1",
        ),
        ("PERSISTENCE_FILE=/p/f", "--persistence.file=/p/f"),
        (
            "STORAGE_PATH=data --persistence.file=/p/f",
            "--storage.path=data --persistence.file=/p/f",
        ),
    ] {
        assert_same(line, flags);
    }
}

#[test]
fn errors_name_the_variable() {
    for (line, expected) in [
        ("LOG_LEVEL=loud", "QUORUMGATE_LOG_LEVEL: unrecognized log level loud"),
        ("CLUSTER_REJOIN=maybe", "REJOIN: invalid value \"maybe\": expected true or false"),
        ("LOG_LEVEL=warn CLUSTER_JOIN=a", "(set in the environment: QUORUMGATE_CLUSTER_JOIN)"),
        ("AUDIT_REQUIRED=1", "--audit.log (set in the environment: QUORUMGATE_AUDIT_REQUIRED)"),
        ("WEB_ROUTE_PREFIX=a//b", "(set in the environment: QUORUMGATE_WEB_ROUTE_PREFIX)"),
        ("--audit.required", "needs --audit.log"),
    ] {
        let error = parse_line(line).unwrap_err();
        assert!(error.ends_with(expected), "{line}: {error}");
    }
    let parse_with = |flag: &str, name: &str| {
        let variable = (name.into(), OsString::from_vec(vec![0xff]));
        parse([flag.into()].into_iter(), [variable].into_iter())
    };
    let error = parse_with("--cluster.rejoin", "QUORUMGATE_STORAGE_PATH").unwrap_err();
    assert_eq!(error.0, "QUORUMGATE_STORAGE_PATH: the value is not valid UTF-8");
    parse_with("--cluster.rejoin", "QUORUMGATE_PASSWORD").unwrap();
    for flag in ["--help", "--help-man", "--version", "--storage.path=x"] {
        parse_with(flag, "QUORUMGATE_STORAGE_PATH").unwrap();
    }
}

#[test]
fn misspelled_variables_are_reported() {
    for (name, closest) in [
        ("CLUSTER_JION", Some("CLUSTER_JOIN")),
        ("CLUSTR_JOIN", Some("CLUSTER_JOIN")),
        ("cluster.join", Some("CLUSTER_JOIN")),
        ("LISTEN_ADDRESS", Some("WEB_LISTEN_ADDRESS")),
        ("NO_CLUSTER_REJOIN", Some("CLUSTER_REJOIN")),
        ("CLUSTER_PEERS", None),
    ] {
        let full = |name| format!("QUORUMGATE_{name}");
        let report = assert_same(&format!("{name}=hunter2"), "");
        assert_eq!(report.unknown, [(full(name), closest.map(full))]);
    }
}

#[test]
fn variables_of_services_and_tools_have_no_effect() {
    let links = "SERVICE_HOST SERVICE_PORT SERVICE_PORT_HTTP PORT_9091_TCP PORT_9091_TCP_ADDR \
        PORT_9091_TCP_PORT PORT_9091_TCP_PROTO PORT_53_UDP ENV_QUORUMGATE_LOG_LEVEL";
    for service in ["", "-cluster", "-web", "-headless", "-storage", "-0"] {
        let prefix = format!("{service}_").to_uppercase().split_off(1);
        let mut line: Vec<_> = links.split(' ').map(|name| format!("{prefix}{name}=x")).collect();
        line.push(format!("{prefix}PORT=tcp://10.0.0.1:9091"));
        line.push(format!("{prefix}NAME=/app/quorumgate{service}"));
        assert_eq!(assert_same(&line.join(" "), ""), VariableReport::default());
    }
    let tools = "BIN BRANCH BUG BUILD_DATE BUILD_USER DISK_FAULT DRILL_LEADER DRILL_LEADER_ADDRESS \
        DRILL_LEADER_ENDPOINT DRILL_ROUND DRILL_RUN ENDPOINT EXPECT IMAGE JOIN METRICS_FILE \
        NAMESPACE OTHER PASSWORD PASSWORD_FILE PLACE POD REVISION ROLLOUT_HOOK RUSTC \
        SHUTDOWN_QUORUM_WAIT SUM_ADDRESS TEST_LOG TEST_PANIC TLS_CA_FILE TLS_CERT_FILE TLS_KEY_FILE \
        TLS_SERVER_NAME TOKEN TOKEN_FILE TRIAL USER VIP_SECONDS BACKUP_NAME HEADER ";
    assert_eq!(assert_same(&tools.replace(' ', "=x "), ""), VariableReport::default());
}

#[test]
fn peer_credentials_apply_only_where_the_server_lacks_them() {
    let (secret, port) = ("CLUSTER_SECRET_FILE=s", "--cluster.listen-address=:1");
    let files = "CLUSTER_TLS_CA_FILE=a CLUSTER_TLS_CERT_FILE=c CLUSTER_TLS_KEY_FILE=k \
                 CLUSTER_TLS_ALLOWED_NAME=n";
    let flags = "--cluster.tls.ca-file=a --cluster.tls.cert-file=c --cluster.tls.key-file=k";
    // Exported for `ctl`.
    for (variables, flags) in [
        (secret, String::new()),
        (files, String::new()),
        (secret, format!("{port} {flags}")),
        (files, format!("{port} {flags}")),
        (files, format!("{port} --cluster.secret-file=own")),
    ] {
        let report = assert_same(&format!("{variables} {flags}"), &flags);
        assert!(report.applied.is_empty() && !report.tools_only.is_empty(), "{report:?}");
    }
    for (line, flags) in [
        (secret, "--cluster.secret-file=s"),
        (&format!("{secret} --cluster.secret-file="), ""),
        (
            &format!("{secret} CLUSTER_TLS_MODE=accept"),
            "--cluster.secret-file=s --cluster.tls.mode=accept",
        ),
        (files, &format!("{flags} --cluster.tls.allowed-name=n")),
        ("CLUSTER_TLS_KEY_FILE=k --cluster.tls.ca-file=a --cluster.tls.cert-file=c", flags),
    ] {
        assert_same(&format!("CLUSTER_LISTEN_ADDRESS=:1 {line}"), &format!("{port} {flags}"));
    }
    // Incomplete credentials never mean plaintext.
    let error = parse_line(&format!("CLUSTER_TLS_CA_FILE=a {port}")).unwrap_err();
    assert!(error.contains("QUORUMGATE_CLUSTER_TLS_CA_FILE"), "{error}");
}
