//! Tests of argument parsing, help texts and digest comparison.

use serde_json::json;

use super::args::{ParsedArgs, parse};
use super::digest::{Samples, Verdict};
use super::endpoint::Endpoint;
use super::invocation::Invocation;
use super::subcommands::{Action, SUBCOMMANDS};
use super::*;
use crate::api::cluster::{ClusterInfo, Member, StateDigest};

fn invocation(line: &str) -> Invocation {
    match parse(line.split_whitespace().map(OsString::from), None, &Environment::default()) {
        Ok(ParsedArgs::Run(invocation)) => *invocation,
        other => panic!("{line}: {other:?}"),
    }
}

fn run_line(line: &str) -> Answer {
    run(line.split_whitespace().map(OsString::from), b"", &Environment::default(), &mut io::sink())
}

#[test]
fn flags_are_accepted_in_any_position() {
    let args = invocation("ctl -o json member remove --timeout=2s gate-1 --endpoint a:1,b:2");
    assert_eq!(args.operand, "gate-1");
    assert!(args.json && args.action == Action::Remove);
    assert_eq!(args.timeout.as_secs(), 2);
    assert_eq!(args.endpoints.len(), 2);
    let args = invocation("ctl status --endpoint a:1 --endpoint http://b:2/x/");
    assert_eq!(args.endpoints[1].url, "http://b:2/x/");
    assert!(!invocation("ctl status -o=json --check --output table --check").json);
    assert_eq!(invocation("recover --storage.path --help").storage_path.as_os_str(), "--help");
    assert_eq!(invocation("ctl leader transfer").operand, "");
    assert_eq!(invocation("ctl member remove -- -x").operand, "-x");
    assert!(invocation("ctl snapshot restore f --storage.path d --force").force);
    assert!(invocation("recover --storage.path=d --force-new-cluster").force_new_cluster);
}

#[test]
fn the_endpoint_variable_ranks_between_the_flag_and_the_container() {
    let endpoints = |line: &str, variable: &str| {
        let environment = [("QUORUMGATE_ENDPOINT".into(), variable.into())].into_iter().collect();
        let server = container::ContainerServer::from_cmdline(
            b"quorumgate\0--web.listen-address=:80\0",
            &Environment::default(),
        );
        match parse(line.split(' ').map(OsString::from), server, &environment) {
            Ok(ParsedArgs::Run(args)) => {
                let hosts: Vec<_> = args.endpoints.iter().map(|e| e.authority.as_str()).collect();
                (hosts.join(" "), args.container_server.is_some())
            }
            other => panic!("{line}: {other:?}"),
        }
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
        ("ctl", "\"ctl\" needs a command"),
        ("ctl member", "\"ctl member\" needs a command"),
        ("ctl nope", "unknown command \"ctl nope\""),
        ("ctl status now", "unexpected \"now\""),
        ("ctl member add", "needs an operand: ADDRESS"),
        ("ctl member add a b", "unexpected \"b\""),
        ("ctl status --nope", "unknown flag \"--nope\""),
        ("ctl status --endpont=a", "\"--endpont\" (did you mean \"--endpoint\"?)"),
        ("ctl status -endpoint a", "\"-endpoint\" (did you mean \"--endpoint\"?)"),
        ("recover --storage-path d", "(did you mean \"--storage.path\"?)"),
        ("ctl stauts", "\"ctl stauts\" (did you mean \"status\"?)"),
        ("ctl -o json member remvoe a", "(did you mean \"remove\"?)"),
        ("ctl status --force", "has no flag --force"),
        ("ctl status -o xml", "must be table or json"),
        ("ctl status --timeout 5", "missing unit"),
        ("ctl status --timeout", "needs a value: DURATION"),
        ("ctl status --timeout 0s", "above 0s"),
        (
            "ctl status --endpoint https://me:pw@a",
            "\"...@a\" for --endpoint: must not contain credentials",
        ),
        ("ctl status --endpoint ftp://a", "http://"),
        ("ctl snapshot restore f", "--storage.path is missing"),
        ("ctl snapshot restore f --storage.path d --force=yes", "flag --force takes no value"),
        ("ctl snapshot save f --storage.path d --endpoint a:1", "need a running one"),
        ("ctl snapshot save f --storage.path d --stale", "need a running one"),
        ("recover", "--storage.path is missing"),
        ("recover x --storage.path d", "unexpected \"x\""),
    ] {
        let Answer { out, err, code } = run_line(line);
        assert_eq!((out.as_str(), code), ("", 2), "{line}");
        assert!(err.starts_with("quorumgate: error: ") && err.contains(part), "{line}: {err}");
        assert!(err.trim_end().ends_with("--help") && err.lines().count() == 1, "{line}: {err}");
    }
}

#[test]
fn every_subcommand_has_help_with_valid_examples() {
    for subcommand in SUBCOMMANDS {
        let Answer { out, err, code } = run_line(&format!("{} --help", subcommand.words));
        assert_eq!((code, err.as_str()), (0, ""));
        assert!(out.starts_with(&format!("usage: quorumgate {}", subcommand.words)), "{out}");
        assert!(out.lines().all(|line| line.len() <= 80), "{out}");
        for part in subcommand.examples.iter().chain(subcommand.flags) {
            assert!(out.contains(part), "{part} is missing: {out}");
        }
        for example in subcommand.examples {
            invocation(example);
        }
        for group in ["ctl --help", "ctl nope --help"] {
            assert!(run_line(group).out.contains(subcommand.words), "{}", subcommand.words);
        }
    }
    let members = run_line("ctl member -h").out;
    assert!(members.contains("ctl member add") && !members.contains("snapshot"), "{members}");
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
