use super::*;
use crate::health::logger::HealthLogger;
use crate::health::members::Role;
use crate::peers::timings::{DISK_TIMEOUT, SLOW_DISK_COMMIT_TIMEOUT};
use crate::raft::error::Unavailable;

const GRACE: Duration = Duration::from_secs(2);
const NOW: UnixNanos = UnixNanos(1_700_000_100_000_000_000);

fn member(number: u64) -> MemberStatus {
    MemberStatus {
        name: format!("gate-{number}"),
        id: number,
        address: format!("gate-{number}:9092"),
        role: if number == 1 { Role::Leader } else { Role::Follower },
        voter: true,
        reachable: true,
        fault: None,
        evidence: None,
        since: None,
        detail: String::new(),
        match_index: Some(9),
        lag: Some(0),
        applied: None,
        tls_mode: String::new(),
        version: String::new(),
    }
}

/// A member that has been down for ten seconds.
fn down(number: u64) -> MemberStatus {
    MemberStatus {
        reachable: false,
        fault: Some(Fault::Unreachable),
        since: Some(UnixNanos(NOW.0 - 10_000_000_000)),
        detail: "connection refused".to_owned(),
        ..member(number)
    }
}

fn full(number: u64) -> MemberStatus {
    MemberStatus { fault: Some(Fault::Space), detail: "disk full".to_owned(), ..member(number) }
}

fn facts_of(members: [MemberStatus; 3]) -> HealthInputs {
    HealthInputs {
        me: 2,
        broken_links: Vec::new(),
        now: NOW,
        failure: None,
        removed: None,
        joining: None,
        members: members.into(),
        target_voters: 3,
        leader: Some(1),
        is_leader: false,
        leaderless_for: Duration::ZERO,
        uncommitted: Duration::ZERO,
        commit_timeout: DISK_TIMEOUT,
        is_slow: false,
        is_unaudited: false,
        is_peer_port_open: false,
        low_memory: None,
        rejecting: BTreeMap::new(),
        differing: BTreeSet::new(),
        agreeing: [2, 3].into(),
        behind: Some(Duration::ZERO),
        disk: DiskState::Enough,
        recovery_hint: String::new(),
        foreign: Vec::new(),
    }
}

fn findings(facts: &HealthInputs) -> Vec<(&'static str, String)> {
    let found = diagnose(facts, GRACE);
    found.iter().map(|finding| (finding.issue.name(), finding.to_string())).collect()
}

fn check(facts: &HealthInputs, reason: &str, parts: &[&str]) {
    let findings = findings(facts);
    assert_eq!(findings.len(), 1, "{findings:?}");
    let (found, text) = &findings[0];
    assert_eq!(*found, reason, "{text}");
    for part in parts {
        assert!(text.contains(part), "{part} is not in: {text}");
    }
}

#[test]
fn slow_commits_and_divergence_are_reported() {
    let healthy = || facts_of([1, 2, 3].map(member));
    check(&HealthInputs { is_slow: true, ..healthy() }, "slow", &["more than 500 ms", "disks"]);
    check(
        &HealthInputs { differing: [2, 3].into(), ..healthy() },
        "disagrees",
        &["than gate-2 and gate-3"],
    );
}

#[test]
fn healthy_cluster_and_election_report_nothing() {
    assert_eq!(findings(&facts_of([1, 2, 3].map(member))), vec![]);
    let election =
        HealthInputs { leader: None, leaderless_for: GRACE, ..facts_of([1, 2, 3].map(member)) };
    assert_eq!(findings(&election), vec![]);
}

#[test]
fn down_member_is_reported_with_time_and_remedy() {
    let parts = [
        "gate-3: no response since 2023-11-14T22:14:50Z: connection refused",
        "start gate-3 again, with its disk; if permanently lost: `quorumgate ctl member remove gate-3`",
    ];
    check(&facts_of([member(1), member(2), down(3)]), "member_down", &parts);
}

#[test]
fn a_full_disk_and_a_lost_replica_together_are_no_quorum() {
    let facts = facts_of([member(1), full(2), down(3)]);
    // No push is pending yet: the members' own reports raise the issue.
    check(&facts, "no_quorum", &["1 of 3 voters reachable"]);
    let two_full =
        HealthInputs { disk: DiskState::FullEverywhere, ..facts_of([member(1), full(2), full(3)]) };
    check(&two_full, "no_room", &["gate-3: not replicating: disk full", "deletes"]);
    let stuck = HealthInputs { uncommitted: GRACE * 2, ..facts };
    let parts = [
        "no quorum: 1 of 3 voters reachable (gate-2: not replicating: disk full; gate-3: no response",
        "fix the reported problem on gate-2; start gate-3 again, with its disk",
        "`quorumgate recover`",
    ];
    check(&stuck, "no_quorum", &parts);
}

#[test]
fn no_quorum_advises_starting_the_down_members() {
    let facts = HealthInputs {
        leaderless_for: GRACE * 2,
        leader: None,
        ..facts_of([member(1), down(2), down(3)])
    };
    let parts = ["1 of 3 voters reachable", "start gate-2 and gate-3 again, with their disks"];
    check(&facts, "no_quorum", &parts);
    let way_out = "too few disks are usable: run `quorumgate recover`".to_owned();
    check(&HealthInputs { recovery_hint: way_out.clone(), ..facts }, "no_quorum", &[&way_out]);
}

#[test]
fn no_leader_is_distinguished_from_no_quorum() {
    let silent =
        HealthInputs { leaderless_for: GRACE * 2, leader: None, ..facts_of([1, 2, 3].map(member)) };
    check(&silent, "no_leader", &["3 of 3 voters reachable", "logs of all members"]);
    let stuck = HealthInputs { uncommitted: DISK_TIMEOUT * 2, ..facts_of([1, 2, 3].map(member)) };
    check(&stuck, "no_quorum", &["nothing is committed"]);
}

#[test]
fn a_slow_disk_may_take_three_fsyncs_for_a_commit() {
    let after = |seconds, commit_timeout| HealthInputs {
        uncommitted: Duration::from_secs(seconds),
        commit_timeout,
        ..facts_of([1, 2, 3].map(member))
    };
    assert_eq!(diagnose(&after(6, SLOW_DISK_COMMIT_TIMEOUT), GRACE), []);
    check(&after(6, DISK_TIMEOUT), "no_quorum", &["nothing is committed"]);
    check(&after(8, SLOW_DISK_COMMIT_TIMEOUT), "no_quorum", &["nothing is committed"]);
}

#[test]
fn unreachable_leader_is_reported_with_its_address() {
    let facts = facts_of([down(1), member(2), member(3)]);
    check(&facts, "leader_unreachable", &["gate-1:9092", "--cluster.advertise-address of gate-1"]);
    let just_now = MemberStatus { since: Some(NOW), ..down(1) };
    check(&facts_of([just_now, member(2), member(3)]), "member_down", &["gate-1"]);
}

#[test]
fn full_disks_and_lag_are_reported() {
    let all = || facts_of([1, 2, 3].map(member));
    check(
        &HealthInputs { disk: DiskState::FullEverywhere, ..all() },
        "no_room",
        &["deletes and scrapes still work"],
    );
    check(&HealthInputs { disk: DiskState::FullHere, ..all() }, "disk_full", &["rejects pushes"]);
    check(&HealthInputs { behind: Some(BEHIND_MAX * 2), ..all() }, "behind", &["10 s behind"]);
}

#[test]
fn local_issues_supersede_all_others() {
    let lost =
        || HealthInputs { leaderless_for: GRACE * 2, ..facts_of([member(1), down(2), down(3)]) };
    let removed = Some(("gate-2".to_owned(), "stop it".to_owned()));
    check(&HealthInputs { removed, ..lost() }, "removed", &["as gate-2 reports; stop it"]);
    check(
        &HealthInputs { failure: Some("EIO".to_owned()), ..lost() },
        "failed",
        &["EIO; check its disk"],
    );
    let joins = Some("no label".to_owned());
    let alone = HealthInputs { joining: joins, ..lost() };
    check(&alone, "no_cluster", &["no label; start its other members"]);
    // Pushes work: the replica forwards them to the leader.
    check(
        &HealthInputs { leaderless_for: GRACE, ..alone.clone() },
        "behind",
        &["does not have the state"],
    );
    check(
        &HealthInputs { leaderless_for: GRACE, leader: None, ..alone },
        "no_cluster",
        &["no label"],
    );
}

#[test]
fn fewer_voters_than_wanted_are_a_warning() {
    let wanting = |voters_wanted| HealthInputs {
        target_voters: voters_wanted,
        ..facts_of([1, 2, 3].map(member))
    };
    check(&wanting(5), "too_few_voters", &["voters 3 of 5", "member keep gate-1,gate-2,gate-3`"]);
    for wanted in [0, 1, 3] {
        assert_eq!(findings(&wanting(wanted)), vec![], "{wanted} wanted");
    }
    let learner = MemberStatus { voter: false, ..member(3) };
    check(&facts_of([member(1), member(2), learner]), "too_few_voters", &["voters 2 of 3"]);
}

#[test]
fn a_condition_that_is_superseded_or_unknown_is_not_resolved() {
    let healthy = || facts_of([1, 2, 3].map(member));
    let one_down =
        || HealthInputs { agreeing: [2].into(), ..facts_of([member(1), member(2), down(3)]) };
    let two_down = || facts_of([member(1), down(2), down(3)]);
    let no_quorum = || HealthInputs { leaderless_for: GRACE * 2, leader: None, ..two_down() };
    let no_leader = || HealthInputs { leaderless_for: GRACE * 2, leader: None, ..healthy() };
    let room = |room| HealthInputs { disk: room, ..healthy() };
    let removed = Some((String::new(), String::new()));
    for (trouble, raised, hidden) in [
        (HealthIssue::MemberDown, one_down(), no_quorum()),
        (HealthIssue::MemberDown, one_down(), HealthInputs { removed, ..healthy() }),
        (HealthIssue::MemberDown, one_down(), HealthInputs { is_unaudited: true, ..one_down() }),
        (HealthIssue::NoQuorum, no_quorum(), no_leader()),
        (HealthIssue::NoQuorum, no_quorum(), two_down()),
        (HealthIssue::NoLeader, no_leader(), no_quorum()),
        (HealthIssue::LeaderUnreachable, facts_of([down(1), member(2), member(3)]), no_leader()),
        (HealthIssue::Slow, HealthInputs { is_slow: true, ..healthy() }, no_quorum()),
        (
            HealthIssue::Behind,
            HealthInputs { behind: Some(BEHIND_MAX * 2), ..healthy() },
            HealthInputs { behind: None, ..healthy() },
        ),
        (HealthIssue::DiskFull, room(DiskState::FullHere), room(DiskState::FullEverywhere)),
        (HealthIssue::NoRoom, room(DiskState::FullEverywhere), no_leader()),
        (
            HealthIssue::MemberRefuses,
            HealthInputs { rejecting: [(3, "full")].into(), ..healthy() },
            one_down(),
        ),
        (HealthIssue::Disagrees, HealthInputs { differing: [3].into(), ..healthy() }, one_down()),
        (
            HealthIssue::TooFewVoters,
            HealthInputs { target_voters: 5, ..healthy() },
            HealthInputs { target_voters: 5, ..no_leader() },
        ),
    ] {
        let (mut logger, start) = (HealthLogger::default(), tokio::time::Instant::now());
        let mut resolves = |facts: &HealthInputs, second| {
            let (_, resolved) = logger.update(facts, start + Duration::from_secs(second));
            resolved.iter().any(|(ended, _)| *ended == trouble)
        };
        let steps = [(&raised, 0), (&raised, 2), (&hidden, 3), (&healthy(), 4), (&healthy(), 5)]
            .map(|(facts, second)| resolves(facts, second));
        assert_eq!(steps, [false, false, false, true, false], "{trouble:?}");
    }
}

#[test]
fn a_condition_is_logged_once_a_minute_and_when_it_ends() {
    let (healthy, down) =
        (facts_of([1, 2, 3].map(member)), facts_of([member(1), member(2), down(3)]));
    let (mut logger, start) = (HealthLogger::default(), tokio::time::Instant::now());
    for (facts, second, is_logged, lasted) in [
        (&down, 0, false, None),
        (&down, 2, true, None),
        (&down, 61, false, None),
        (&down, 62, true, None),
        (&healthy, 120, false, Some(120)),
        // Too short to be logged.
        (&down, 126, false, None),
        (&healthy, 127, false, None),
    ] {
        let (due, resolved) = logger.update(facts, start + Duration::from_secs(second));
        let resolved = resolved.first().map(|(_, lasted)| lasted.as_secs());
        assert_eq!((!due.is_empty(), resolved), (is_logged, lasted), "at {second} s");
    }
}

#[test]
fn a_503_is_one_short_line_without_operator_advice() {
    const ADVICE: &str = "run `quorumgate recover`\nor `quorumgate ctl unfence`";
    let advice = || ADVICE.repeat(9);
    let lost = |name: &str| {
        let voter =
            |id| MemberStatus { name: format!("{name}-{id}"), detail: advice(), ..down(id) };
        HealthInputs {
            leaderless_for: GRACE * 2,
            recovery_hint: advice(),
            ..facts_of([member(1), voter(2), voter(3)])
        }
    };
    assert_eq!(client_summary(&lost("gate")), "1 of 3 voters reachable (missing: gate-2, gate-3)");
    let summaries = [
        lost("gate"),
        lost(&"x".repeat(253)),
        HealthInputs { failure: Some(advice()), ..lost("gate") },
        HealthInputs { removed: Some((advice(), advice())), ..lost("gate") },
        HealthInputs { joining: Some(advice()), ..lost("gate") },
        facts_of([down(1), member(2), member(3)]),
    ]
    .map(|facts| client_summary(&facts));
    let causes =
        [Unavailable::NotUpgraded(advice()), Unavailable::Fatal(advice())].map(|e| e.cause());
    let mut errors = vec![
        (Unavailable::Starting("it is fenced; see /-/ready".to_owned()), true),
        (Unavailable::ShuttingDown, true),
        (Unavailable::Fatal(advice()), false),
    ];
    for detail in summaries.into_iter().chain(causes) {
        errors.push((Unavailable::NoQuorum(detail.clone()), true));
        errors.push((Unavailable::Timeout(detail), false));
    }
    for (error, not_proposed) in errors {
        let text = error.to_string();
        assert!(text.len() <= 210 && !text.contains(['\n', '`']), "{text}");
        // Older drills classify a 503 by these prefixes.
        let has_prefix = text.starts_with("no quorum: ") || text.starts_with("this replica is ");
        assert_eq!(has_prefix, not_proposed, "{text}");
    }
}

#[test]
fn a_follower_reports_no_outage_for_a_voter_that_only_it_cannot_reach() {
    for (link, is_outage) in [(None, false), (Some((1, Fault::Unreachable)), true)] {
        let evidence = Some(Evidence { links: link.into_iter().collect(), ..Evidence::default() });
        let facts = facts_of([member(1), full(2), MemberStatus { evidence, ..down(3) }]);
        assert_eq!(findings(&facts)[0].0 == "no_quorum", is_outage);
    }
}
