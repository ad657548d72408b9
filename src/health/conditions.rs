//! Decides which health conditions a sample shows, each with a remedy. Pure.

use super::finding::Finding;
use super::members::MemberStatus;
use super::outage::{broken_links, can_commit, describe_voters, outage, pushes_succeed, remedy};
use super::sample::{DiskState, Sample};
use crate::quorum::{Fault, majority};
use crate::telemetry::HealthIssue::{
    self, Behind, Disagrees, DiskFull, DiskStalled, Failed, ForeignReplica, LeaderUnreachable,
    LinkDown, MemberDown, MemberRefuses, MemoryLow, NoCluster, NoLeader, NoQuorum, NoRoom,
    PeerPortOpen, Removed, Slow, TooFewVoters, Unaudited,
};
use crate::write::{Capacity, SLOW};

pub(super) const NOT_A_MEMBER: &str = "this replica is not a member of its cluster yet";
const BEHIND_REMEDY: &str = "if this persists, check the load on its disk";
pub(crate) const OPEN_PORT_REMEDY: &str = "set --cluster.secret-file, with --cluster.tls.mode=auto for a running \
    cluster, or set --cluster.allow-unauthenticated if a firewall protects that port";
const LINK_REMEDY: &str = "check the network path between them: its MTU, its firewalls and DNS";

/// A condition in neither list is unknown: a worse one hides it, or this replica cannot observe it.
#[derive(Debug, Default)]
pub(crate) struct Conditions {
    /// The worst first.
    pub(crate) raised: Vec<Finding>,
    pub(super) clear: Vec<HealthIssue>,
}

impl Conditions {
    pub(super) fn new(sample: &Sample) -> Conditions {
        let mut all = Conditions::default();
        if let Some(finding) = outside_cluster(sample) {
            all.raised.push(finding);
            return all;
        }
        all.clear.extend([Failed, Removed, NoCluster]);
        let has_leader = sample.leader().is_some() && sample.silence <= sample.timing.alive_for();
        let reaches_leader = has_leader && sample.leader().is_some_and(|it| it.reachable);
        let outage = outage(sample);
        let commits =
            has_leader && outage.is_none() && (pushes_succeed(sample) || can_commit(sample));
        all.add(
            outage,
            &[(NoLeader, has_leader), (NoQuorum, commits), (LeaderUnreachable, reaches_leader)],
        );
        all.add(sample.is_unaudited.then(unaudited), &[(Unaudited, true)]);
        all.add(disk_stalled(sample), &[(DiskStalled, true)]);
        let is_judged = sample.disk == DiskState::Enough;
        all.add(disk_space(sample), &[(DiskFull, is_judged), (NoRoom, reaches_leader)]);
        let is_fresh = sample.staleness.is_some_and(|age| age <= sample.timing.ready_for());
        all.add(behind(sample, all.raised.is_empty()), &[(Behind, is_fresh)]);
        let others = || sample.members.iter().filter(|member| member.id != sample.me);
        let all_agree = others().all(|member| sample.agreeing.contains(&member.id));
        all.add(disagreement(sample), &[(Disagrees, all_agree)]);
        if !all.raised.iter().any(|finding| finding.issue.is_critical()) {
            let all_up = sample.voters().all(MemberStatus::follows);
            all.add(members_down(sample), &[(MemberDown, all_up)]);
            let links = Some(broken_links(sample)).filter(|it| !it.is_empty());
            all.add(
                links.map(|it| Finding::new(LinkDown, it.join("; "), LINK_REMEDY)),
                &[(LinkDown, all_up)],
            );
            all.add(too_few_voters(sample), &[(TooFewVoters, true)]);
            all.add(members_rejecting(sample), &[(MemberRefuses, others().all(|it| it.reachable))]);
            all.add(slow(sample), &[(Slow, commits && reaches_leader)]);
        }
        all.add(sample.memory.filter(Capacity::is_low).map(memory_low), &[(MemoryLow, true)]);
        all.add(Finding::from_foreign(&sample.foreign), &[(ForeignReplica, true)]);
        all.add(sample.is_peer_port_open.then(peer_port_open), &[(PeerPortOpen, true)]);
        all
    }

    /// Adds the result of a rule. It clears its other `issues` where the sample would show them.
    fn add(&mut self, finding: Option<Finding>, issues: &[(HealthIssue, bool)]) {
        let raised = finding.as_ref().map(|finding| finding.issue);
        let clear = issues.iter().filter(|(issue, is_known)| *is_known && raised != Some(*issue));
        self.clear.extend(clear.map(|(issue, _)| issue));
        self.raised.extend(finding);
    }

    /// The worst of these conditions that is raised.
    pub(crate) fn find(&self, issues: &[HealthIssue]) -> Option<&Finding> {
        self.raised.iter().find(|finding| issues.contains(&finding.issue))
    }
}

/// The finding of a replica whose view of the cluster is out of date, or incomplete.
fn outside_cluster(sample: &Sample) -> Option<Finding> {
    if let Some(why) = &sample.failure {
        return Some(Finding::new(Failed, why, "check its disk, then restart it"));
    }
    if let Some((by, remedy)) = &sample.removed {
        let text = format!("this replica was removed from its cluster, as {by} reports");
        return Some(Finding::new(Removed, text, remedy));
    }
    let (why, is_silent) = (sample.joining.as_ref()?, sample.silence > sample.timing.alive_for());
    // A joining replica can forward requests once it has a membership with the leader's address.
    if sample.leader().is_some() && outage(sample).is_none() {
        let text = "this replica is new, and does not have the state of its cluster yet";
        return Some(Finding::new(Behind, text, BEHIND_REMEDY));
    }
    let text = format!("{NOT_A_MEMBER}{}{why}", if why.is_empty() { "" } else { ": " });
    let remedy =
        sample.recovery_hint.as_deref().unwrap_or("start its other members, with their disks");
    Some(Finding::new(
        NoCluster,
        text,
        if is_silent && !why.contains(remedy) { remedy } else { "" },
    ))
}

fn unaudited() -> Finding {
    let text = "this replica cannot write its audit log, and rejects pushes (--audit.required)";
    Finding::new(Unaudited, text, "check the disk of --audit.log, or the process that reads it")
}

fn peer_port_open() -> Finding {
    let text = "the web port now requires credentials, but the peer port lets anyone in, so this \
                replica will not start again";
    Finding::new(PeerPortOpen, text, OPEN_PORT_REMEDY)
}

fn disk_stalled(sample: &Sample) -> Option<Finding> {
    let fault =
        sample.own_fault().filter(|it| matches!(it, Fault::DiskWrites | Fault::DiskReads))?;
    let text = format!("this replica cannot use its disk: {}", fault.text());
    Some(Finding::new(DiskStalled, text, "check its volume, or replace it"))
}

fn disk_space(sample: &Sample) -> Option<Finding> {
    let following = sample.voters().filter(|voter| voter.follows()).count();
    let text = match sample.disk {
        DiskState::Enough => return None,
        DiskState::FullHere => {
            let text = "the disk of this replica is nearly full, so it rejects pushes";
            return Some(Finding::new(DiskFull, text, "free disk space on this replica"));
        }
        DiskState::FullEverywhere
            if (1..majority(sample.voters().count())).contains(&following) =>
        {
            format!("too few voters have free disk space for pushes: {}", describe_voters(sample))
        }
        DiskState::FullEverywhere => "no voter has enough free disk space for pushes".to_owned(),
    };
    Some(Finding::new(
        NoRoom,
        text,
        "free disk space, or delete groups: deletes and scrapes still work",
    ))
}

/// An old state is a condition of its own only if nothing else explains it.
fn behind(sample: &Sample, is_unexplained: bool) -> Option<Finding> {
    let (text, remedy) = match sample.own_fault() {
        Some(fault @ (Fault::Link | Fault::Connect)) => {
            (format!("cannot exchange log entries with the leader: {}", fault.text()), LINK_REMEDY)
        }
        // After a restart, this replica knows before the leader that it has caught up.
        Some(Fault::Lag) if sample.is_late => (
            format!("is behind the leader: {}", Fault::Lag.text()),
            "check the load on its disk, and the network path to it",
        ),
        _ => {
            let age = sample.staleness.filter(|_| is_unexplained && !sample.is_leader());
            let age = age.filter(|age| *age > sample.timing.ready_for())?;
            (format!("is {} s behind the leader", age.as_secs()), BEHIND_REMEDY)
        }
    };
    Some(Finding::new(Behind, format!("this replica {text}"), remedy))
}

fn slow(sample: &Sample) -> Option<Finding> {
    (sample.own.is_slow || sample.leader_is_slow).then(|| {
        let text =
            format!("pushes take more than {} ms, and clients may time out", SLOW.as_millis());
        Finding::new(
            Slow,
            text,
            "check the load on the voters' CPUs and disks, and the network between them",
        )
    })
}

fn memory_low(capacity: Capacity) -> Finding {
    let text = format!(
        "the stored groups take {}% of what fits into the smallest voter's memory of {}; near 100%, \
         pushes that add data get 507",
        capacity.percent(),
        capacity.limit
    );
    let remedy =
        "find the largest job with `quorumgate ctl usage` and delete it, or raise the limit";
    Finding::new(MemoryLow, text, remedy)
}

/// The finding for members whose state differs from this replica's.
fn disagreement(sample: &Sample) -> Option<Finding> {
    let differing = sample.members.iter().filter(|member| sample.differing.contains(&member.id));
    let names = differing.map(|member| member.name.as_str()).collect::<Vec<_>>().join(" and ");
    let remedy = "a replica whose state differs from the majority's rejoins automatically; if this \
        persists, start the members that are down, or run `quorumgate ctl digest` and move away the \
        data directories of those that differ from the leader, one at a time";
    (!names.is_empty()).then(|| {
        let text = format!("this replica has a different state than {names} at the same log index");
        Finding::new(Disagrees, text, remedy)
    })
}

/// The finding for voters that are down while the cluster still has a quorum.
fn members_down(sample: &Sample) -> Option<Finding> {
    // A voter that has not been probed yet has no `since`.
    let is_missing = |m: &&MemberStatus| !m.follows() && (m.reachable || m.since.is_some());
    let missing: Vec<_> = sample.voters().filter(is_missing).collect();
    if missing.is_empty() {
        return None;
    }
    let text: Vec<_> = missing.iter().map(|member| member.describe_problem()).collect();
    let down = missing.iter().find(|member| !member.reachable);
    let removal = down.map(|down| format!("`quorumgate ctl member remove {}`", down.name));
    let remedy = remedy(sample, &removal.unwrap_or_default());
    Some(Finding::new(MemberDown, text.join("; "), remedy))
}

/// The finding for voters that were removed or never joined, as opposed to members that are down.
fn too_few_voters(sample: &Sample) -> Option<Finding> {
    let count = sample.voters().count();
    let target = sample.target_voters;
    (count < target).then(|| {
        let names: Vec<_> = sample.members.iter().map(|member| member.name.as_str()).collect();
        let text =
            format!("voters {count} of {target}: the cluster is below its target voter count");
        let remedy = format!(
            "start the missing replicas; if the cluster is meant to be smaller: `quorumgate ctl \
                 member keep {}`",
            names.join(",")
        );
        Finding::new(TooFewVoters, text, remedy)
    })
}

/// The finding for members that reject pushes. Load balancers skip them, so the others must report it.
fn members_rejecting(sample: &Sample) -> Option<Finding> {
    let describe = |member: &MemberStatus| {
        let why = sample.rejecting.get(&member.id).filter(|_| member.follows())?;
        Some(format!("{} rejects pushes: {why}", member.name))
    };
    let text = sample.members.iter().filter_map(describe).collect::<Vec<_>>().join("; ");
    (!text.is_empty())
        .then(|| Finding::new(MemberRefuses, text, "check the disks of those members"))
}
