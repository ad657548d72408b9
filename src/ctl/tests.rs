//! Tests of argument parsing, help texts and digest comparison.

use serde_json::json;

use super::parse::parse;
use super::status::digest::{Samples, Verdict};
use super::*;
use crate::api::cluster::{ClusterInfo, Member, StateDigest};
use crate::client::Endpoint;
use crate::client::credentials::Credentials;

fn parsed(line: &str) -> Ctl {
    parse(line.split_whitespace().map(OsString::from), None, &Environment::default()).expect(line)
}

fn run_line(line: &str) -> Answer {
    run(line.split_whitespace().map(OsString::from), b"", &Environment::default(), &mut io::sink())
}

#[test]
fn a_peer_variable_may_end_in_a_newline() {
    let variables = [("QUORUMGATE_CLUSTER_SECRET_FILE".into(), "secret\n".into())];
    let flags = Credentials::default().peer_flags(&variables.into_iter().collect());
    assert_eq!(flags.unwrap().secret_file, "secret");
}

#[test]
fn flags_are_accepted_in_any_position() {
    let line = "ctl -o json member --force remove --timeout=2s gate-1 --endpoint a:1,b:2";
    let Ctl::Member(commands::Member::Remove(args)) = parsed(line) else { panic!() };
    assert_eq!((args.member.as_str(), args.output.json, args.force), ("gate-1", true, true));
    assert_eq!((args.remote.timeout.as_secs(), args.remote.endpoints.len()), (2, 2));

    let line = "ctl -o=json --endpoint a:1 status --check --output table --check --endpoint b:2/x/";
    let Ctl::Status(args) = parsed(line) else { panic!() };
    assert!(args.check && !args.output.json);
    assert_eq!(args.remote.endpoints[1].url, "http://b:2/x/");

    // Values that look like a subcommand or a flag.
    let line = "ctl --cluster.name snapshot snapshot restore --storage.path --help -- -x";
    let Ctl::Snapshot(Snapshot::Restore(args)) = parsed(line) else { panic!() };
    assert_eq!((args.name.as_deref(), args.file.as_str()), (Some("snapshot"), "-x"));
    assert_eq!(args.storage_path.as_os_str(), "--help");
    let Ctl::Certs(args) = parsed("ctl certs help") else { panic!() };
    assert_eq!(args.dir, "help");
}

#[test]
fn the_endpoint_variable_ranks_between_the_flag_and_the_container() {
    let endpoints = |line: &str, variable: &str| {
        let environment = [("QUORUMGATE_ENDPOINT".into(), variable.into())].into_iter().collect();
        let server = ContainerServer::from_cmdline(
            b"quorumgate\0--web.listen-address=:80\0",
            &Environment::default(),
        );
        let mut ctl = parse(line.split(' ').map(OsString::from), server, &environment).expect(line);
        let Some(remote) = ctl.remote() else { return (String::new(), false) };
        let hosts: Vec<_> = remote.endpoints.iter().map(|e| e.authority.as_str()).collect();
        (hosts.join(" "), remote.container_server.is_some())
    };
    for (line, variable, hosts, uses_container) in [
        ("ctl status", "a:1, http://b:2", "a:1 b:2", false),
        ("ctl healthy", "a:1", "a:1", false),
        ("ctl status --endpoint=", "a:1", "a:1", false),
        ("ctl status --endpoint c:3", "ftp://a", "c:3", false),
        ("ctl status", "", "localhost:80", true),
        ("ctl snapshot save f --storage.path d", "ftp://a", "", false),
        ("ctl secret", "ftp://a", "", false),
    ] {
        assert_eq!(endpoints(line, variable), (hosts.to_owned(), uses_container), "{line}");
    }
}

#[test]
fn bad_usage_is_one_line_and_code_2() {
    for (line, part) in [
        ("ctl", "requires a subcommand"),
        ("ctl member -o json", "[subcommands: list, add,"),
        ("ctl nope", "unrecognized subcommand 'nope', try quorumgate ctl --help"),
        ("ctl member add", "<ADDRESS>, try quorumgate ctl member add --help"),
        ("ctl member add a b", "unexpected argument 'b'"),
        ("ctl --force status", "unexpected argument '--force'"),
        ("ctl status -o xml", "possible values: table, json"),
        ("ctl status --timeout 5", "missing unit"),
        ("ctl status --timeout 0s", "above 0s"),
        (
            "ctl status --endpoint https://me:pw@a",
            "'https://...@a' for '--endpoint <URL>': must not",
        ),
        ("ctl status --endpoint ftp://a", "http://"),
        ("ctl snapshot restore f", "--storage.path <DIR>"),
        ("ctl snapshot save f --storage.path d --endpoint a:1", "cannot be used with '--endpoint"),
        ("ctl snapshot save f --storage.path d --stale", "cannot be used with '--stale'"),
        ("recover", "--storage.path <DIR>, try quorumgate recover --help"),
    ] {
        let Answer { out, err, code } = run_line(line);
        assert_eq!((out.as_str(), code), ("", 2), "{line}");
        assert!(err.starts_with("quorumgate: error: ") && err.contains(part), "{line}: {err}");
        assert!(err.trim_end().ends_with("--help") && err.lines().count() == 1, "{line}: {err}");
    }
}

/// The words of every command that has no subcommands.
fn leaves(command: &clap::Command) -> Vec<String> {
    let name = command.get_name();
    let below = command.get_subcommands().flat_map(leaves).map(|words| format!("{name} {words}"));
    if command.has_subcommands() { below.collect() } else { vec![name.to_owned()] }
}

#[test]
fn every_subcommand_has_help_with_valid_examples_and_its_own_exit_codes() {
    for words in commands().iter().flat_map(leaves) {
        let Answer { out, err, code } = run_line(&format!("{words} --help"));
        assert_eq!((code, err.as_str()), (0, ""));
        assert!(out.contains(&format!("Usage: quorumgate {words}")), "{out}");
        assert!(out.contains(&format!("Examples:\n  quorumgate {words}")), "{out}");
        for example in out.lines().filter_map(|line| line.strip_prefix("  quorumgate ")) {
            if words == "recover" {
                usage::parse::<Recover>(example.split(' ').map(OsString::from)).expect(example);
            } else {
                // Without a `Remote`, a subcommand would have no endpoint to call.
                let is_online =
                    out.contains("--endpoint <URL>") && !example.contains("--storage.path");
                assert_eq!(parsed(example).remote().is_some(), is_online, "{example}");
            }
        }
        let (options, credentials) = out.split_once("\nCredentials:\n").unwrap_or((&out, ""));
        assert_eq!(options.contains("--endpoint <URL>"), credentials.contains("--user"), "{out}");
        let codes = out.split_once("Exit codes:\n").unwrap().1.lines();
        let expected = match words.as_str() {
            "ctl status" => "01235",
            "ctl digest" => "01234",
            "ctl check" | "ctl group import" => "0123",
            _ => "012",
        };
        assert_eq!(
            codes.filter_map(|line| line.chars().nth(2)).collect::<String>(),
            expected,
            "{out}"
        );
    }
}

#[test]
fn scheme_port_and_prefix_are_optional() {
    for (url, shown) in [
        ("localhost:9091", "http://localhost:9091"),
        ("http://[::1]:9091", "http://[::1]:9091"),
        ("https://gate", "https://gate"),
        ("http://gate/prefix", "http://gate/prefix"),
    ] {
        assert_eq!(Endpoint::parse(url).unwrap().url, shown);
    }
    for url in ["", "http://", "http://a b", "http://u@h", "http://h?x"] {
        assert!(Endpoint::parse(url).is_err(), "{url}");
    }
}

fn cluster(
    reporter: &str,
    index: u64,
    digest: &str,
    members: &[(&str, Option<(u64, &str)>)],
) -> ClusterInfo {
    let members = members.iter().map(|(name, applied)| Member {
        name: (*name).to_owned(),
        id: u64::from_str_radix(name, 16).unwrap(),
        reachable: applied.is_some(),
        applied: applied
            .map(|(applied_index, digest)| StateDigest { applied_index, digest: digest.into() }),
        ..Member::default()
    });
    let info =
        json!({ "cluster_id": "c", "replica": reporter, "applied_index": index, "digest": digest });
    ClusterInfo { members: members.collect(), ..serde_json::from_value(info).unwrap() }
}

#[test]
fn digests_are_compared_at_the_same_index_only() {
    let mut samples = Samples::default();
    let at = |index, digest| Some((index, digest));
    samples.add(&cluster("a", 7, "x", &[("a", at(7, "x")), ("b", at(6, "y"))])).unwrap();
    assert_eq!(samples.verdict(), Verdict::Incomplete(vec!["b".to_owned()]));
    samples.add(&cluster("a", 8, "z", &[("a", at(8, "z")), ("b", at(7, "x"))])).unwrap();
    assert_eq!(samples.verdict(), Verdict::Agree);
    samples.add(&cluster("b", 8, "other", &[("a", at(8, "z")), ("b", at(8, "other"))])).unwrap();
    assert_eq!(samples.verdict(), Verdict::Disagree(8));
    assert!(
        samples.add(&ClusterInfo { cluster_id: "other".into(), ..Default::default() }).is_err()
    );

    // Under constant writes, the replicas are compared at their common checkpoint.
    let mut busy = Samples::default();
    for (reporter, index) in [("a", 131), ("b", 140)] {
        let mut info = cluster(reporter, index, reporter, &[("a", at(0, "0")), ("b", None)]);
        info.checkpoint = Some(StateDigest { applied_index: 128, digest: "x".into() });
        busy.add(&info).unwrap();
    }
    assert_eq!(busy.verdict(), Verdict::Agree);

    let mut unreachable = Samples::default();
    unreachable.add(&cluster("a", 7, "x", &[("a", at(7, "x")), ("b", None)])).unwrap();
    assert_eq!(unreachable.verdict(), Verdict::Incomplete(vec!["b".to_owned()]));
}
