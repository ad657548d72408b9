use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::conditions::Conditions;
use super::logger::HealthLogger;
use super::members::{MemberStatus, Role};
use super::sample::{DiskState, Sample};
use super::verdict::Verdict;
use crate::peers::{DISK_TIMEOUT, SLOW_DISK_COMMIT_TIMEOUT, Timing};
use crate::quorum::{Evidence, Fault, Quorum};
use crate::raft::Unavailable;
use crate::telemetry::HealthIssue;
use crate::time::clock::UnixNanos;
use crate::write::Recent;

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

const TIMING: Timing =
    Timing { heartbeat: Duration::from_millis(50), election: Duration::from_millis(250) };
const BEHIND_MAX: Duration = Duration::from_secs(5);

/// What the idle follower 2 sees.
fn facts_of(members: [MemberStatus; 3]) -> Sample {
    let evidence = |it: &MemberStatus| Evidence {
        id: it.id,
        is_voter: it.voter,
        fault: it.fault,
        ..Evidence::default()
    };
    Sample {
        me: 2,
        term: 1,
        timing: TIMING,
        failure: None,
        removed: None,
        joining: None,
        awaits_promotion: false,
        drain_reason: None,
        quorum: Quorum { leader: Some(1), members: members.iter().map(evidence).collect() },
        leader_unreachable_for: Duration::from_secs(if members[0].reachable { 0 } else { 10 }),
        members: members.into(),
        target_voters: 3,
        silence: Duration::ZERO,
        has_seen_leader: true,
        own: Recent::default(),
        commit_timeout: DISK_TIMEOUT,
        request_timeout: Duration::from_secs(10),
        is_applying: false,
        uncommitted: Duration::ZERO,
        leader_is_slow: false,
        leader_lacks_quorum: false,
        differing: BTreeSet::new(),
        agreeing: [1, 3].into(),
        staleness: Some(Duration::ZERO),
        is_late: false,
        disk: DiskState::Enough,
        memory: None,
        is_unaudited: false,
        is_peer_port_open: false,
        other_accepts_pushes: true,
        rejecting: BTreeMap::new(),
        recovery_hint: None,
        foreign: Vec::new(),
    }
}

fn leaderless(mut sample: Sample) -> Sample {
    sample.quorum.leader = None;
    sample
}

fn is_ready(sample: &Sample) -> bool {
    Verdict::new(sample.clone()).health.is_ready()
}

fn client_summary(sample: &Sample) -> String {
    Verdict::new(sample.clone()).summary()
}

fn findings(facts: &Sample) -> Vec<(&'static str, String)> {
    let found = Conditions::new(facts).raised;
    found.iter().map(|finding| (finding.issue.name(), finding.to_string())).collect()
}

fn check(facts: &Sample, reason: &str, parts: &[&str]) {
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
    check(&Sample { leader_is_slow: true, ..healthy() }, "slow", &["more than 500 ms", "disks"]);
    check(
        &Sample { differing: [2, 3].into(), ..healthy() },
        "disagrees",
        &["than gate-2 and gate-3"],
    );
}

#[test]
fn healthy_cluster_and_election_report_nothing() {
    assert_eq!(findings(&facts_of([1, 2, 3].map(member))), vec![]);
    let election = leaderless(Sample { silence: GRACE, ..facts_of([1, 2, 3].map(member)) });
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
    // No push is pending yet: the members' own reports raise the issue at the leader, which reports it.
    let at_leader = Sample { me: 1, ..facts.clone() };
    check(&at_leader, "no_quorum", &["1 of 3 voters reachable"]);
    assert!(Verdict::new(at_leader).lacks_quorum);
    let facts = Sample { leader_lacks_quorum: true, ..facts };
    check(&facts, "no_quorum", &["1 of 3 voters reachable"]);
    let two_full =
        Sample { disk: DiskState::FullEverywhere, ..facts_of([member(1), full(2), full(3)]) };
    check(&two_full, "no_room", &["gate-3: not replicating: disk full", "deletes"]);
    let stuck = Sample { uncommitted: GRACE * 2, ..facts };
    let parts = [
        "no quorum: 1 of 3 voters reachable (gate-2: not replicating: disk full; gate-3: no response",
        "fix the reported problem on gate-2; start gate-3 again, with its disk",
        "`quorumgate recover`",
    ];
    check(&stuck, "no_quorum", &parts);
}

#[test]
fn no_quorum_advises_starting_the_down_members() {
    let facts =
        leaderless(Sample { silence: GRACE * 2, ..facts_of([member(1), down(2), down(3)]) });
    let parts = ["1 of 3 voters reachable", "start gate-2 and gate-3 again, with their disks"];
    check(&facts, "no_quorum", &parts);
    let way_out = "too few disks are usable: run `quorumgate recover`".to_owned();
    check(&Sample { recovery_hint: Some(way_out.clone()), ..facts }, "no_quorum", &[&way_out]);
}

#[test]
fn no_leader_is_distinguished_from_no_quorum() {
    let silent = leaderless(Sample { silence: GRACE * 2, ..facts_of([1, 2, 3].map(member)) });
    check(&silent, "no_leader", &["3 of 3 voters reachable", "logs of all members"]);
    let stuck = Sample { uncommitted: DISK_TIMEOUT * 2, ..facts_of([1, 2, 3].map(member)) };
    check(&stuck, "no_quorum", &["nothing is committed"]);
}

#[test]
fn a_slow_disk_may_take_three_fsyncs_for_a_commit() {
    let after = |seconds, commit_timeout| Sample {
        uncommitted: Duration::from_secs(seconds),
        commit_timeout,
        ..facts_of([1, 2, 3].map(member))
    };
    assert_eq!(findings(&after(6, SLOW_DISK_COMMIT_TIMEOUT)), []);
    check(&after(6, DISK_TIMEOUT), "no_quorum", &["nothing is committed"]);
    check(&after(8, SLOW_DISK_COMMIT_TIMEOUT), "no_quorum", &["nothing is committed"]);
}

#[test]
fn unreachable_leader_is_reported_with_its_address() {
    let facts = facts_of([down(1), member(2), member(3)]);
    check(&facts, "leader_unreachable", &["gate-1:9092", "--cluster.advertise-address of gate-1"]);
    // A leader that has failed is silent for about as long as it is unreachable.
    let failed = Sample { leader_unreachable_for: GRACE * 3 / 2, silence: GRACE, ..facts };
    check(&failed, "member_down", &["gate-1"]);
    assert!(is_ready(&failed));
}

#[test]
fn full_disks_and_lag_are_reported() {
    let all = || facts_of([1, 2, 3].map(member));
    check(
        &Sample { disk: DiskState::FullEverywhere, ..all() },
        "no_room",
        &["deletes and scrapes still work"],
    );
    check(&Sample { disk: DiskState::FullHere, ..all() }, "disk_full", &["rejects pushes"]);
    check(&Sample { staleness: Some(BEHIND_MAX * 2), ..all() }, "behind", &["10 s behind"]);
}

#[test]
fn local_issues_supersede_all_others() {
    let lost = || Sample { silence: GRACE * 2, ..facts_of([member(1), down(2), down(3)]) };
    let removed = Some(("gate-2".to_owned(), "stop it".to_owned()));
    check(&Sample { removed, ..lost() }, "removed", &["as gate-2 reports; stop it"]);
    check(
        &Sample { failure: Some("EIO".to_owned()), ..lost() },
        "failed",
        &["EIO; check its disk"],
    );
    let joins = Some("no label".to_owned());
    let alone = Sample { joining: joins, ..lost() };
    check(&alone, "no_cluster", &["no label; start its other members"]);
    // Pushes work: the replica forwards them to the leader.
    let forwards = Sample { joining: Some(String::new()), ..facts_of([1, 2, 3].map(member)) };
    check(&forwards, "behind", &["does not have the state"]);
    check(&Sample { members: Vec::new(), ..forwards.clone() }, "no_cluster", &["not a member"]);
    check(&Sample { leader_lacks_quorum: true, ..forwards }, "no_cluster", &["not a member"]);
    check(&leaderless(Sample { silence: GRACE, ..alone }), "no_cluster", &["no label"]);
}

#[test]
fn fewer_voters_than_wanted_are_a_warning() {
    let wanting =
        |voters_wanted| Sample { target_voters: voters_wanted, ..facts_of([1, 2, 3].map(member)) };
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
    let one_down = || Sample { agreeing: [1].into(), ..facts_of([member(1), member(2), down(3)]) };
    let two_down = || facts_of([member(1), down(2), down(3)]);
    let no_quorum = || leaderless(Sample { silence: GRACE * 2, ..two_down() });
    let no_leader = || leaderless(Sample { silence: GRACE * 2, ..healthy() });
    let room = |room| Sample { disk: room, ..healthy() };
    let removed = Some((String::new(), String::new()));
    for (trouble, raised, hidden) in vec![
        (HealthIssue::MemberDown, one_down(), no_quorum()),
        (HealthIssue::MemberDown, one_down(), Sample { removed, ..healthy() }),
        (HealthIssue::MemberDown, one_down(), Sample { is_unaudited: true, ..one_down() }),
        (HealthIssue::NoQuorum, no_quorum(), no_leader()),
        (HealthIssue::NoQuorum, no_quorum(), two_down()),
        (HealthIssue::NoLeader, no_leader(), no_quorum()),
        (HealthIssue::LeaderUnreachable, facts_of([down(1), member(2), member(3)]), no_leader()),
        (HealthIssue::Slow, Sample { leader_is_slow: true, ..healthy() }, no_quorum()),
        (
            HealthIssue::Behind,
            Sample { staleness: Some(BEHIND_MAX * 2), ..healthy() },
            Sample { staleness: None, ..healthy() },
        ),
        (HealthIssue::DiskFull, room(DiskState::FullHere), room(DiskState::FullEverywhere)),
        (HealthIssue::NoRoom, room(DiskState::FullEverywhere), no_leader()),
        (
            HealthIssue::MemberRefuses,
            Sample { rejecting: [(3, "full")].into(), ..healthy() },
            one_down(),
        ),
        (HealthIssue::Disagrees, Sample { differing: [3].into(), ..healthy() }, one_down()),
        (
            HealthIssue::TooFewVoters,
            Sample { target_voters: 5, ..healthy() },
            Sample { target_voters: 5, ..no_leader() },
        ),
    ] {
        let (mut logger, start) = (HealthLogger::default(), tokio::time::Instant::now());
        let mut resolves = |facts: &Sample, second| {
            let (_, resolved) =
                logger.update(&Conditions::new(facts), start + Duration::from_secs(second));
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
        let (due, resolved) =
            logger.update(&Conditions::new(facts), start + Duration::from_secs(second));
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
        Sample {
            silence: GRACE * 2,
            recovery_hint: Some(advice()),
            ..facts_of([member(1), voter(2), voter(3)])
        }
    };
    assert_eq!(client_summary(&lost("gate")), "1 of 3 voters reachable (missing: gate-2, gate-3)");
    let summaries = [
        lost("gate"),
        lost(&"x".repeat(253)),
        Sample { failure: Some(advice()), ..lost("gate") },
        Sample { removed: Some((advice(), advice())), ..lost("gate") },
        Sample { joining: Some(advice()), ..lost("gate") },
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
    check(&facts_of([member(1), full(2), down(3)]), "member_down", &["gate-3"]);
}

#[test]
fn pushes_that_succeed_overrule_every_predicted_outage() {
    let own = Recent { since_push: Some(Duration::from_secs(1)), ..Recent::default() };
    for predicted in [
        Sample { me: 1, ..facts_of([member(1), down(2), down(3)]) },
        Sample { leader_lacks_quorum: true, ..facts_of([1, 2, 3].map(member)) },
        Sample { uncommitted: DISK_TIMEOUT * 2, ..facts_of([1, 2, 3].map(member)) },
        facts_of([down(1), member(2), member(3)]),
    ] {
        assert!(!Verdict::new(predicted.clone()).is_healthy());
        assert!(Verdict::new(Sample { own, ..predicted }).is_healthy());
    }
}

#[test]
fn pushes_that_fail_are_critical_without_an_explanation_but_leave_the_replica_ready() {
    let with = |own| Sample { own, ..facts_of([1, 2, 3].map(member)) };
    let waiting = with(Recent { waiting: DISK_TIMEOUT * 2, is_slow: true, ..Recent::default() });
    check(&Sample { is_applying: true, ..waiting.clone() }, "slow", &["500 ms"]);
    // The client has chosen a short deadline.
    assert_eq!(findings(&with(Recent { timed_out: GRACE, ..Recent::default() })), []);
    for failing in [waiting, with(Recent { timed_out: GRACE * 5, ..Recent::default() })] {
        check(&failing, "no_quorum", &["nothing is committed"]);
        assert!(is_ready(&failing));
        let error = Verdict::new(failing).explain(Unavailable::NoQuorum("queue".into()), GRACE * 5);
        assert_eq!(error, Unavailable::Overloaded("queue".into()));
    }
}

#[test]
fn thresholds_follow_the_timing_flags() {
    let slow = Timing { heartbeat: Duration::from_secs(2), election: Duration::from_secs(10) };
    // Between the heartbeats of an idle leader.
    let age = Duration::from_secs(8);
    let idle = Sample { silence: age, staleness: Some(age), ..facts_of([1, 2, 3].map(member)) };
    assert!(!is_ready(&idle));
    let idle = Sample { timing: slow, ..idle };
    assert_eq!((findings(&idle), is_ready(&idle)), (vec![], true));
    // Failing pushes show a dead leader long before the election.
    let own = Recent { waiting: age, ..Recent::default() };
    let dead = Sample {
        timing: slow,
        silence: age + GRACE,
        own,
        ..facts_of([down(1), member(2), member(3)])
    };
    check(&dead, "no_leader", &["gate-1: no response"]);
}

#[test]
fn a_replica_that_is_behind_is_never_ready() {
    let lagging = MemberStatus { fault: Some(Fault::Lag), ..member(2) };
    for is_late in [false, true] {
        let sample = Sample { is_late, ..facts_of([member(1), lagging.clone(), member(3)]) };
        let is_behind = findings(&sample).iter().any(|(reason, _)| *reason == "behind");
        assert_eq!((is_behind, is_ready(&sample)), (is_late, !is_late));
    }
}

#[test]
fn a_follower_that_can_call_no_member_stays_unready_while_its_pushes_fail() {
    let own = Recent { waiting: DISK_TIMEOUT * 2, ..Recent::default() };
    let sample = Sample { own, ..facts_of([down(1), member(2), down(3)]) };
    check(&sample, "leader_unreachable", &["gate-1:9092"]);
    assert!(!is_ready(&sample));
}
