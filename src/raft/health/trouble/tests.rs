use super::*;
use crate::raft::health::members::Role;
use crate::raft::health::voice::Voice;

const PATIENCE: Duration = Duration::from_secs(2);
const NOW: UnixNanos = UnixNanos(1_700_000_100_000_000_000);

fn member(number: u64) -> MemberStatus {
    MemberStatus {
        name: format!("gate-{number}"),
        id: number,
        address: format!("gate-{number}:9092"),
        role: if number == 1 { Role::Leader } else { Role::Follower },
        voter: true,
        reachable: true,
        follows: true,
        since: None,
        detail: String::new(),
        match_index: Some(9),
        lag: Some(0),
        applied: None,
        version: String::new(),
    }
}

/// Gone for ten seconds.
fn gone(number: u64) -> MemberStatus {
    MemberStatus {
        reachable: false,
        follows: false,
        since: Some(UnixNanos(NOW.0 - 10_000_000_000)),
        detail: "connection refused".to_owned(),
        ..member(number)
    }
}

fn full(number: u64) -> MemberStatus {
    MemberStatus { follows: false, detail: "disk full".to_owned(), ..member(number) }
}

fn of(members: [MemberStatus; 3]) -> Facts {
    Facts {
        now: NOW,
        failure: None,
        removed: None,
        joins: None,
        members: members.into(),
        voters_wanted: 3,
        leader: Some(1),
        is_leader: false,
        silence: Duration::ZERO,
        uncommitted: Duration::ZERO,
        is_slow: false,
        is_unaudited: false,
        refusing: BTreeMap::new(),
        differing: BTreeSet::new(),
        agreeing: [2, 3].into(),
        behind: Some(Duration::ZERO),
        room: Room::Enough,
        way_out: String::new(),
        foreign: Vec::new(),
    }
}

fn told(facts: &Facts) -> Vec<(&'static str, String)> {
    let found = diagnose(facts, PATIENCE);
    found.iter().map(|finding| (finding.trouble.name(), finding.to_string())).collect()
}

fn check(facts: &Facts, reason: &str, parts: &[&str]) {
    let told = told(facts);
    assert_eq!(told.len(), 1, "{told:?}");
    let (found, text) = &told[0];
    assert_eq!(*found, reason, "{text}");
    for part in parts {
        assert!(text.contains(part), "{part} is not in: {text}");
    }
}

#[test]
fn slow_commits_and_other_states_need_attention() {
    let whole = || of([1, 2, 3].map(member));
    check(&Facts { is_slow: true, ..whole() }, "slow", &["more than 500 ms", "disks"]);
    check(&Facts { differing: [2, 3].into(), ..whole() }, "disagrees", &["than gate-2 and gate-3"]);
}

#[test]
fn a_whole_cluster_has_no_trouble_and_an_election_is_none() {
    assert_eq!(told(&of([1, 2, 3].map(member))), vec![]);
    let election = Facts { leader: None, silence: PATIENCE, ..of([1, 2, 3].map(member)) };
    assert_eq!(told(&election), vec![]);
}

#[test]
fn one_that_is_lost_is_told_with_the_time_and_what_to_do() {
    let parts = [
        "gate-3: no answer since 2023-11-14T22:14:50Z: connection refused",
        "start gate-3 again, with its disk; if gone for good: `quorumgate ctl member remove gate-3`",
    ];
    check(&of([member(1), member(2), gone(3)]), "member_down", &parts);
}

#[test]
fn a_full_disk_and_a_lost_replica_together_are_no_quorum() {
    let facts = of([member(1), full(2), gone(3)]);
    // Nothing was pushed yet; it is told by what they say.
    check(&of([member(1), full(2), full(3)]), "no_quorum", &["1 of 3 voters reachable"]);
    let stuck = Facts { uncommitted: PATIENCE * 2, ..facts };
    let parts = [
        "no quorum: 1 of 3 voters reachable (gate-2: cannot follow: disk full; gate-3: no answer",
        "see to what hinders gate-2; start gate-3 again, with its disk",
        "`quorumgate recover`",
    ];
    check(&stuck, "no_quorum", &parts);
}

#[test]
fn without_a_quorum_the_lost_ones_are_to_be_started() {
    let facts = Facts { silence: PATIENCE * 2, leader: None, ..of([member(1), gone(2), gone(3)]) };
    let parts = ["1 of 3 voters reachable", "start gate-2 and gate-3 again, with their disks"];
    check(&facts, "no_quorum", &parts);
    let way_out = "too few disks can go on: run `quorumgate recover`".to_owned();
    check(&Facts { way_out: way_out.clone(), ..facts }, "no_quorum", &[&way_out]);
}

#[test]
fn everybody_there_and_no_leader_is_told_apart() {
    let silent = Facts { silence: PATIENCE * 2, leader: None, ..of([1, 2, 3].map(member)) };
    check(&silent, "no_leader", &["3 of 3 voters reachable", "logs of all members"]);
    let stuck = Facts { uncommitted: PATIENCE * 2, ..of([1, 2, 3].map(member)) };
    check(&stuck, "no_quorum", &["nothing is committed"]);
}

#[test]
fn a_leader_that_only_this_replica_does_not_reach_is_named_with_its_address() {
    let facts = of([gone(1), member(2), member(3)]);
    check(&facts, "leader_unreachable", &["gate-1:9092", "--cluster.advertise-address of gate-1"]);
    let just_now = MemberStatus { since: Some(NOW), ..gone(1) };
    check(&of([just_now, member(2), member(3)]), "member_down", &["gate-1"]);
}

#[test]
fn disks_without_room_and_an_old_state_are_told() {
    let all = || of([1, 2, 3].map(member));
    check(&Facts { room: Room::Nowhere, ..all() }, "no_room", &["deletes and scrapes go on"]);
    check(&Facts { room: Room::Elsewhere, ..all() }, "disk_full", &["takes no pushes"]);
    check(&Facts { behind: Some(BEHIND_MAX * 2), ..all() }, "behind", &["10 s behind"]);
}

#[test]
fn what_concerns_the_replica_itself_comes_alone() {
    let lost = || Facts { silence: PATIENCE * 2, ..of([member(1), gone(2), gone(3)]) };
    let removed = Some(("gate-2".to_owned(), "stop it".to_owned()));
    check(&Facts { removed, ..lost() }, "removed", &["as gate-2 says; stop it"]);
    check(
        &Facts { failure: Some("EIO".to_owned()), ..lost() },
        "failed",
        &["EIO; see to its disk"],
    );
    let joins = Some("no label".to_owned());
    let alone = Facts { joins, ..lost() };
    check(&alone, "no_cluster", &["no label; start its other members"]);
    // Pushes work there, through the leader that it hears.
    check(&Facts { silence: PATIENCE, ..alone.clone() }, "behind", &["does not have the state"]);
    check(&Facts { silence: PATIENCE, leader: None, ..alone }, "no_cluster", &["no label"]);
}

#[test]
fn fewer_voters_than_wanted_are_a_warning() {
    let wanting = |voters_wanted| Facts { voters_wanted, ..of([1, 2, 3].map(member)) };
    check(&wanting(5), "too_few_voters", &["voters 3 of 5", "member keep gate-1,gate-2,gate-3`"]);
    for wanted in [0, 1, 3] {
        assert_eq!(told(&wanting(wanted)), vec![], "{wanted} wanted");
    }
    let learner = MemberStatus { voter: false, ..member(3) };
    check(&of([member(1), member(2), learner]), "too_few_voters", &["voters 2 of 3"]);
}

#[test]
fn a_condition_that_is_superseded_or_unknown_is_not_resolved() {
    let well = || of([1, 2, 3].map(member));
    let one_down = || Facts { agreeing: [2].into(), ..of([member(1), member(2), gone(3)]) };
    let two_down = || of([member(1), gone(2), gone(3)]);
    let no_quorum = || Facts { silence: PATIENCE * 2, leader: None, ..two_down() };
    let no_leader = || Facts { silence: PATIENCE * 2, leader: None, ..well() };
    let room = |room| Facts { room, ..well() };
    let removed = Some((String::new(), String::new()));
    for (trouble, raised, hidden) in [
        (Trouble::MemberDown, one_down(), no_quorum()),
        (Trouble::MemberDown, one_down(), Facts { removed, ..well() }),
        (Trouble::MemberDown, one_down(), Facts { is_unaudited: true, ..one_down() }),
        (Trouble::NoQuorum, no_quorum(), no_leader()),
        (Trouble::NoQuorum, no_quorum(), two_down()),
        (Trouble::NoLeader, no_leader(), no_quorum()),
        (Trouble::LeaderUnreachable, of([gone(1), member(2), member(3)]), no_leader()),
        (Trouble::Slow, Facts { is_slow: true, ..well() }, no_quorum()),
        (
            Trouble::Behind,
            Facts { behind: Some(BEHIND_MAX * 2), ..well() },
            Facts { behind: None, ..well() },
        ),
        (Trouble::DiskFull, room(Room::Elsewhere), room(Room::Nowhere)),
        (Trouble::NoRoom, room(Room::Nowhere), no_leader()),
        (Trouble::MemberRefuses, Facts { refusing: [(3, "full")].into(), ..well() }, one_down()),
        (Trouble::Disagrees, Facts { differing: [3].into(), ..well() }, one_down()),
        (
            Trouble::TooFewVoters,
            Facts { voters_wanted: 5, ..well() },
            Facts { voters_wanted: 5, ..no_leader() },
        ),
    ] {
        let (mut voice, begin) = (Voice::default(), tokio::time::Instant::now());
        let mut resolves = |facts: &Facts, second| {
            let (_, resolved) = voice.update(facts, begin + Duration::from_secs(second));
            resolved.iter().any(|(ended, _)| *ended == trouble)
        };
        let steps = [(&raised, 0), (&raised, 2), (&hidden, 3), (&well(), 4), (&well(), 5)]
            .map(|(facts, second)| resolves(facts, second));
        assert_eq!(steps, [false, false, false, true, false], "{trouble:?}");
    }
}

#[test]
fn a_condition_is_logged_once_a_minute_and_when_it_ends() {
    let (well, down) = (of([1, 2, 3].map(member)), of([member(1), member(2), gone(3)]));
    let (mut voice, begin) = (Voice::default(), tokio::time::Instant::now());
    for (facts, second, is_logged, lasted) in [
        (&down, 0, false, None),
        (&down, 2, true, None),
        (&down, 61, false, None),
        (&down, 62, true, None),
        (&well, 120, false, Some(120)),
        // Too short to be logged.
        (&down, 126, false, None),
        (&well, 127, false, None),
    ] {
        let (due, resolved) = voice.update(facts, begin + Duration::from_secs(second));
        let resolved = resolved.first().map(|(_, lasted)| lasted.as_secs());
        assert_eq!((!due.is_empty(), resolved), (is_logged, lasted), "at {second} s");
    }
}
