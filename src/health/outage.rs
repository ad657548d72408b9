//! Decides whether this replica's pushes fail, and names the cause. Pure.

use super::finding::Finding;
use super::members::MemberStatus;
use super::sample::{DiskState, Sample};
use crate::peers::PROBE_INTERVAL;
use crate::quorum::{Ability, Fault, majority};
use crate::telemetry::HealthIssue::{LeaderUnreachable, NoLeader, NoQuorum};

/// Whether a push has just succeeded, which overrules what the evidence about the members predicts.
pub(super) fn pushes_succeed(sample: &Sample) -> bool {
    sample.own.since_push.is_some_and(|age| age <= 2 * PROBE_INTERVAL)
}

/// Whether enough voters can store an entry. Too many full disks are a condition of their own, and so is
/// that this replica cannot call the leader.
pub(super) fn can_commit(sample: &Sample) -> bool {
    let is_full = sample.disk == DiskState::FullEverywhere;
    let needed = if is_full { Ability::Commit } else { Ability::AcceptPushes };
    let counts = |voter: &&MemberStatus| match voter.fault {
        Some(Fault::Unreachable | Fault::Dns | Fault::Stopped) => {
            voter.id == sample.me && voter.reachable
        }
        fault => fault.is_none_or(|fault| fault.leaves() >= needed),
    };
    sample.voters().filter(counts).count() >= majority(sample.voters().count())
}

/// Whether this leader expects the next push to fail. Its followers adopt that, because only the leader
/// knows which voters it reaches.
pub(super) fn lacks_quorum(sample: &Sample) -> bool {
    sample.is_leader() && !can_commit(sample) && !pushes_succeed(sample)
}

/// The finding that explains why pushes fail, if they do.
pub(super) fn outage(sample: &Sample) -> Option<Finding> {
    let is_silent = sample.silence > sample.timing.alive_for();
    let is_stuck = sample.own.waiting > sample.commit_timeout && !sample.is_applying
        || sample.own.timed_out > sample.request_timeout / 2;
    let is_uncommitted = sample.uncommitted > sample.commit_timeout;
    let is_predicted = is_uncommitted || sample.leader_lacks_quorum || lacks_quorum(sample);
    let is_failing = is_silent || is_stuck || is_predicted && !pushes_succeed(sample);
    // A leader that has failed stops calling at about the time of its last response.
    let still_calls = sample.leader_unreachable_for > sample.silence + 2 * PROBE_INTERVAL;
    let is_cut_off = still_calls && !is_silent && !pushes_succeed(sample);
    if let Some(leader @ MemberStatus { name, address, .. }) =
        sample.leader().filter(|_| is_cut_off)
    {
        let text = format!("the leader is unreachable at {address}: {}", leader.describe_problem());
        let remedy =
            format!("check the --cluster.advertise-address of {name}, and the network path to it");
        return Some(Finding::new(LeaderUnreachable, text, remedy));
    }
    let voters = is_failing.then(|| describe_voters(sample))?;
    let check_logs = "if this persists, look for errors in the logs of all members";
    Some(if !can_commit(sample) {
        let remedy = remedy(sample, "`quorumgate recover` continues without them");
        Finding::new(NoQuorum, format!("no quorum: {voters}"), remedy)
    } else if is_silent || sample.leader().is_none_or(|leader| !leader.reachable) {
        let links: String = broken_links(sample).iter().flat_map(|link| ["; ", link]).collect();
        let remedy = sample.recovery_hint.as_deref().unwrap_or(check_logs);
        Finding::new(NoLeader, format!("no leader: {voters}{links}"), remedy)
    } else {
        let text = format!("nothing is committed, although entries are pending: {voters}");
        Finding::new(NoQuorum, text, check_logs)
    })
}

/// Says how many voters follow the leader, and lists the others in the form that `missing` gives them.
pub(super) fn count_voters(
    sample: &Sample,
    missing: impl Fn(Vec<&MemberStatus>) -> String,
) -> String {
    let (up, down): (Vec<_>, Vec<_>) = sample.voters().partition(|voter| voter.follows());
    let count = format!("{} of {} voters reachable", up.len(), up.len() + down.len());
    if down.is_empty() { count } else { format!("{count} ({})", missing(down)) }
}

pub(super) fn describe_voters(sample: &Sample) -> String {
    count_voters(sample, |down| {
        down.iter().map(|it| it.describe_problem()).collect::<Vec<_>>().join("; ")
    })
}

/// Describes the broken links between voters that are up.
pub(super) fn broken_links(sample: &Sample) -> Vec<String> {
    let up = || sample.voters().filter(|member| member.follows());
    let pairs = up().enumerate().flat_map(|(at, a)| up().skip(at + 1).map(move |b| (a, b)));
    let broken = pairs.filter_map(|(a, b)| {
        let fault = sample.quorum.member(a.id)?.links.get(&b.id)?;
        Some(format!("between {} and {}: {}", a.name, b.name, fault.text()))
    });
    broken.collect()
}

/// The remedy for voters that do not follow. `last_resort` applies if they are permanently lost.
pub(super) fn remedy(sample: &Sample, last_resort: &str) -> String {
    if let Some(hint) = &sample.recovery_hint {
        return hint.clone();
    }
    let names = |reachable: bool| {
        let blocked = sample.voters().filter(|m| !m.follows() && m.reachable == reachable);
        blocked.map(|member| member.name.as_str()).collect::<Vec<_>>()
    };
    let (down, blocked) = (names(false), names(true));
    let mut steps = Vec::new();
    if !blocked.is_empty() {
        steps.push(format!("fix the reported problem on {}", blocked.join(" and ")));
    }
    if !down.is_empty() {
        let disks = if down.len() > 1 { "their disks" } else { "its disk" };
        let down = down.join(" and ");
        steps.push(format!("start {down} again, with {disks}; if permanently lost: {last_resort}"));
    }
    steps.join("; ")
}
