//! Every operation on every small cluster, judged by an oracle that shares no code with the model.

use std::time::{Duration, Instant};

use super::*;
use crate::api::cluster::{ClusterInfo, Member};

const LEADER: u64 = 0;
/// The conditions of a member. `+` is healthy, `n` nearly full, `x` stopping and `~` unsteady.
const KINDS: &str = "+-?.wrsfnx~";
const LINKS: [Fault; 5] =
    [Fault::Unreachable, Fault::Link, Fault::Connect, Fault::Latency, Fault::Lag];

fn cluster(kinds: &str) -> Quorum {
    let member = |(kind, id)| Evidence {
        id,
        is_voter: true,
        fault: match kind {
            '-' => Some(Fault::Unreachable),
            '?' => Some(Fault::Dns),
            '.' => Some(Fault::Stopped),
            'w' => Some(Fault::DiskWrites),
            'r' => Some(Fault::DiskReads),
            's' => Some(Fault::DiskSlow),
            'f' => Some(Fault::Space),
            _ => None,
        },
        last_ack: (!"-?.w".contains(kind)).then_some(Duration::ZERO),
        is_alive: !"-?.w".contains(kind),
        is_full: "fn".contains(kind),
        is_stopping: kind == 'x',
        is_unsteady: kind == '~',
        ..Evidence::default()
    };
    Quorum { leader: Some(LEADER), members: kinds.chars().zip(0..).map(member).collect() }
}

fn broken(mut quorum: Quorum, pairs: &[(usize, usize)], fault: Fault) -> Quorum {
    for &(a, b) in pairs {
        quorum.members[a].links.insert(b as u64, fault);
        quorum.members[b].links.insert(a as u64, fault);
    }
    quorum
}

/// Each assignment of conditions, up to the order of the followers. Each is combined with no broken
/// link, and with each fault of one link or of all links of one member.
fn clusters(size: usize) -> impl Iterator<Item = Quorum> {
    let mut all = vec![String::new()];
    for _ in 0..size {
        all = all
            .iter()
            .flat_map(|it| KINDS.chars().map(move |kind| format!("{it}{kind}")))
            .collect();
        all.retain(|kinds| kinds.as_bytes()[1..].is_sorted());
    }
    let pairs: Vec<_> = (0..size).flat_map(|b| (0..b).map(move |a| (a, b))).collect();
    let mut cuts: Vec<Vec<_>> = pairs.iter().map(|pair| vec![*pair]).collect();
    cuts.extend(
        (0..size).map(|at| pairs.iter().copied().filter(|it| it.0 == at || it.1 == at).collect()),
    );
    all.into_iter().map(|kinds| cluster(&kinds)).flat_map(move |intact| {
        let faults = cuts.iter().flat_map(|cut| LINKS.map(|fault| (cut, fault)));
        // With five voters, one condition stands for all that leave the same ability.
        let is_alike = |it: &Evidence| {
            it.is_unsteady
                || matches!(
                    it.fault,
                    Some(Fault::Dns | Fault::Stopped | Fault::DiskWrites | Fault::DiskSlow)
                )
        };
        let faults = faults.filter(|_| size < 5 || !intact.members.iter().any(is_alike));
        let possible =
            faults.filter(|(cut, it)| *it != Fault::Lag || cut.iter().all(|it| it.0 == 0));
        let cut = possible.map(|(cut, fault)| broken(intact.clone(), cut, fault));
        cut.chain([intact.clone()]).collect::<Vec<_>>()
    })
}

/// The oracle: whether `leader` gets a push onto the disks of most `voters`, without the `dead` ones.
fn accepts(cluster: &Quorum, leader: u64, voters: &[u64], dead: &[u64]) -> bool {
    let stores = |it: &&Evidence| {
        let link = it.links.get(&leader);
        let has_connection =
            leader == LEADER && matches!(link, Some(Fault::Connect | Fault::Latency));
        voters.contains(&it.id)
            && !dead.contains(&it.id)
            && matches!(it.fault, None | Some(Fault::DiskReads | Fault::DiskSlow))
            && (link.is_none() || has_connection || it.id == LEADER && link == Some(&Fault::Lag))
    };
    let mut storing = cluster.members.iter().filter(stores);
    storing.clone().count() * 2 > voters.len() && storing.any(|it| it.id == leader && !it.is_full)
}

/// What `ctl` makes of the leader's evidence.
fn through_api(quorum: &Quorum) -> Quorum {
    let member = |it: &Evidence| Member {
        id: it.id,
        role: if it.id == LEADER { "leader" } else { "follower" }.to_owned(),
        voter: it.is_voter,
        evidence: Some(it.to_api()),
        ..Member::default()
    };
    ClusterInfo { members: quorum.members.iter().map(member).collect(), ..ClusterInfo::default() }
        .quorum()
}

fn check_operations(quorum: &Quorum, all: &[u64]) {
    let survives = |dead: &[u64]| all.iter().any(|id| accepts(quorum, *id, all, dead));
    let (seen_by_ctl, tolerance) = (through_api(quorum), quorum.failure_tolerance());
    for voter in &quorum.members {
        let (id, rest) = (voter.id, quorum.voters_except(voter.id));
        let removal = quorum.check_change(&rest, false);
        assert_eq!(seen_by_ctl.check_removals(&[id], false), removal, "{id} {quorum:?}");
        let works = |leader: &u64| {
            accepts(quorum, *leader, &rest, &[]) && accepts(quorum, *leader, all, &[])
        };
        assert!(
            removal.is_err() || quorum.during_change(&rest).1.iter().all(works),
            "remove {id} {quorum:?}"
        );
        let is_handed_over =
            quorum.can_take_over(voter) || quorum.reason_to_step_down(voter).is_some();
        assert!(!is_handed_over || accepts(quorum, id, all, &[]), "transfer {id} {quorum:?}");
        assert!(survives(&[id]) || tolerance == 0 && !quorum.can_spare(id), "stop {id} {quorum:?}");
        assert!(tolerance < 2 || all.iter().all(|other| survives(&[id, *other])), "{quorum:?}");
        if !survives(&[id]) && quorum.reliable().ability() == Ability::AcceptPushes {
            let order = [&[id], &rest[..]].concat();
            assert_eq!(seen_by_ctl.first_unsafe_restart(&order), Some(id), "{quorum:?}");
        }
    }
}

fn check_all(size: usize) {
    let all: Vec<u64> = (0..size as u64).collect();
    for quorum in clusters(size) {
        let is_accepting = accepts(&quorum, LEADER, &all, &[]);
        assert_eq!(quorum.ability_now() == Ability::AcceptPushes, is_accepting, "{quorum:?}");
        if is_accepting {
            check_operations(&quorum, &all);
        }
        // Promotions, as the cluster grows to this size.
        for count in (1..size).filter(|count| accepts(&quorum, LEADER, &all[..*count], &[])) {
            let (before, after) = (&all[..count], &all[..=count]);
            let is_safe = accepts(&quorum, LEADER, after, &[]);
            assert!(
                is_safe || quorum.with_voters(before).check_change(after, false).is_err(),
                "{quorum:?}"
            );
        }
    }
}

#[test]
fn no_unforced_operation_stops_three_voters() {
    check_all(3);
}

#[test]
#[ignore = "slow"]
fn no_unforced_operation_stops_five_voters() {
    check_all(5);
}

#[test]
fn only_a_removal_that_can_be_committed_can_be_forced() {
    let loses = Err(Objection::LosesQuorum { up: 1, all: 2 });
    for (kinds, id, unforced, forced) in [
        ("+++", 0, Ok(()), Ok(())),
        ("++f", 2, Ok(()), Ok(())),
        ("fff", 1, Ok(()), Ok(())),
        ("++f", 1, Err(Objection::RisksPushes), Ok(())),
        ("++x", 1, Err(Objection::RisksPushes), Ok(())),
        ("++w", 1, loses, loses),
        ("+-", 1, Err(Objection::NoQuorum), Err(Objection::NoQuorum)),
    ] {
        let verdicts = [false, true].map(|force| cluster(kinds).check_removals(&[id], force));
        assert_eq!(verdicts, [unforced, forced], "{kinds} {id}");
    }
}

#[test]
fn the_tolerance_counts_only_what_a_failover_can_rely_on() {
    for (tolerance, cases) in ["+ ++ ++s ++~ ++x +nn", "+++ ++n ++++f", "+++++"].iter().enumerate()
    {
        for kinds in cases.split(' ') {
            assert_eq!(cluster(kinds).failure_tolerance(), tolerance, "{kinds}");
        }
    }
    let cut =
        |kinds, pairs: &[_]| broken(cluster(kinds), pairs, Fault::Connect).failure_tolerance();
    assert_eq!(
        [cut("+++", &[(1, 2)]), cut("+++++", &[(1, 2)]), cut("+++++", &[(1, 2), (2, 3)])],
        [0, 2, 1]
    );
}

#[test]
fn a_stopping_voter_waits_only_while_that_keeps_a_quorum() {
    // `X` began to stop later.
    for (target, exits, waits) in
        [(3, "x++ x+X xxX xx- x x+++- x+---", "x+- x+~ x+x x+f x+ x++--"), (2, "x+", "")]
    {
        for kinds in exits.split(' ').chain(waits.split_whitespace()) {
            let ids = |kind| kinds.match_indices(kind).map(|it| it.0 as u64).collect::<Vec<_>>();
            let must_wait =
                cluster(&kinds.to_lowercase()).must_wait(0, &ids('-'), &ids('X'), target);
            assert_eq!(must_wait, waits.split(' ').any(|it| it == kinds), "{kinds} of {target}");
        }
    }
}

#[test]
fn after_a_relapse_only_sustained_health_counts() {
    let (mut history, start) = (History::default(), Instant::now());
    for (second, kinds, is_unsteady) in [
        (0, "+.", false),
        (1, "++", false),
        (2, "+w", false),
        (3, "++", false),
        (20, "+w", true),
        (21, "++", true),
        (30, "++", true),
        (31, "++", false),
        (32, "+-", true),
        (33, "+x", false),
        (34, "+-", false),
        (35, "++", false),
        (36, "+-", false),
    ] {
        history.observe(&cluster(kinds), LEADER, start + Duration::from_secs(second));
        assert_eq!(history.is_unsteady(1), is_unsteady, "{second}");
    }
}

#[test]
fn a_leader_steps_down_for_lag_only_if_the_others_are_a_quorum() {
    for (kinds, lagging, reason) in [
        ("+++", &[(0, 1), (0, 2)][..], Some(Fault::Lag)),
        ("++-", &[(0, 1)], None),
        ("++", &[(0, 1)], None),
    ] {
        let quorum = broken(cluster(kinds), lagging, Fault::Lag);
        assert_eq!(quorum.reason_to_step_down(&quorum.members[1]), reason, "{kinds}");
    }
}

#[test]
fn a_slow_learner_can_be_promoted_but_not_a_full_one() {
    let promote = |kinds| cluster(kinds).with_voters(&[0]).check_change(&[0, 1], false);
    assert_eq!([promote("+s"), promote("+f")], [Ok(()), Err(Objection::RisksPushes)]);
}

#[test]
fn an_isolated_voter_stays_down_during_an_election() {
    let quorum = Quorum { leader: None, ..broken(cluster("+++"), &[(0, 2), (1, 2)], Fault::Link) };
    let faults: Vec<_> = quorum.members.iter().map(|it| quorum.fault_of(it)).collect();
    assert_eq!(faults, [None, None, Some(Fault::Link)]);
}

#[test]
fn members_count_as_silent_only_beside_a_majority_that_responds() {
    for (kinds, silent) in
        [("+++", &[][..]), ("+-f", &[1]), ("+--", &[]), ("+-+-+", &[1, 3]), ("+-", &[])]
    {
        assert_eq!(cluster(kinds).silent_members(Duration::from_secs(1)), silent, "{kinds}");
    }
}

#[test]
fn a_leader_that_a_majority_cannot_call_steps_down() {
    let blocked = |kinds, links: &[_]| {
        let quorum = broken(cluster(kinds), links, Fault::Unreachable);
        quorum.reason_to_step_down(&quorum.members[1])
    };
    assert_eq!(blocked("+++", &[(0, 1), (0, 2)]), Some(Fault::Unreachable));
    assert_eq!(blocked("+++++", &[(0, 1), (0, 2), (0, 3)]), Some(Fault::Unreachable));
    assert_eq!(blocked("+++", &[(0, 1)]), None);
    assert_eq!(blocked("+++++", &[(0, 1), (0, 2)]), None);
    // No other voter would have a quorum.
    assert_eq!(blocked("++-", &[(0, 1), (0, 2)]), None);
}
