//! Diagnoses the health issues of a replica and its cluster, each with a remedy. Pure.

pub(crate) mod resolved;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use super::latency::SLOW;
use super::members::MemberStatus;
use crate::fencing::info::Mismatch;
use crate::fencing::messages;
use crate::quorum::{Ability, Evidence, Fault, Quorum, majority};
use crate::storage::ReplicaRef;
use crate::telemetry::HealthIssue;
use crate::time::clock::UnixNanos;
use crate::write::capacity::Capacity;

/// How far a replica may lag behind the leader and still be ready.
pub(super) const BEHIND_MAX: Duration = Duration::from_secs(5);
const BEHIND_REMEDY: &str = "if this persists, check the load on its disk";
pub(crate) const OPEN_PORT_REMEDY: &str = "set --cluster.secret-file, with --cluster.tls.mode=auto for a running \
    cluster, or set --cluster.allow-unauthenticated if a firewall protects that port";
const LINK_REMEDY: &str = "check the network path between them: its MTU, its firewalls and DNS";

/// One health issue with its description and remedy, which every health signal shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Finding {
    pub(crate) issue: HealthIssue,
    pub(crate) text: String,
    /// What the operator should do; empty if `text` includes that.
    pub(crate) remedy: String,
}

impl Finding {
    /// The finding for a replica that has no cluster yet. `waits_for` includes the remedy.
    pub(crate) fn without_cluster(waits_for: &str) -> Finding {
        Finding::new(HealthIssue::NoCluster, waits_for, "")
    }

    /// The finding for recently seen replicas of other clusters, if there are any.
    pub(crate) fn from_foreign(replicas: &[(ReplicaRef, Mismatch)]) -> Option<Finding> {
        let (text, remedy) = messages::describe_foreign(replicas);
        (!replicas.is_empty()).then(|| Finding::new(HealthIssue::ForeignReplica, text, remedy))
    }

    fn new(trouble: HealthIssue, text: impl Into<String>, remedy: impl Into<String>) -> Finding {
        Finding { issue: trouble, text: text.into(), remedy: remedy.into() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)?;
        if self.remedy.is_empty() { Ok(()) } else { write!(f, "; {}", self.remedy) }
    }
}

/// Whether the disks have enough free space for pushes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DiskState {
    Enough,
    /// This replica's disk is nearly full, but the cluster can still accept pushes.
    FullHere,
    /// No voter has enough space to lead, or too few have enough to follow.
    FullEverywhere,
}

/// Everything that [`diagnose`] evaluates.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent observations")]
pub(super) struct HealthInputs {
    /// The node id of this replica.
    pub(super) me: u64,
    pub(super) now: UnixNanos,
    /// The fatal error, if the replica has failed.
    pub(super) failure: Option<String>,
    /// The peer that reports this replica as removed, and the remedy.
    pub(super) removed: Option<(String, String)>,
    /// Set, to a description, while this replica is not a member yet.
    pub(super) joining: Option<String>,
    /// All members as this replica sees them, itself included.
    pub(super) members: Vec<MemberStatus>,
    /// Describes each broken link between two voters that are up.
    pub(super) broken_links: Vec<String>,
    /// The target voter count; 0: unlimited.
    pub(super) target_voters: usize,
    /// The node id of the leader, as far as this replica knows.
    pub(super) leader: Option<u64>,
    /// Whether this replica is the leader.
    pub(super) is_leader: bool,
    /// The time since a leader was last known to have a quorum.
    pub(super) leaderless_for: Duration,
    /// How long entries have been pending without any commit.
    pub(super) uncommitted: Duration,
    /// How long a commit may take.
    pub(super) commit_timeout: Duration,
    /// Whether several commits in a row were slow.
    pub(super) is_slow: bool,
    /// The members that have a different state at the same log index.
    pub(super) differing: BTreeSet<u64>,
    /// The members that have the same state at the same log index.
    pub(super) agreeing: BTreeSet<u64>,
    /// The maximum staleness of a follower's state; `None`: unknown, or this is the leader.
    pub(super) behind: Option<Duration>,
    pub(super) disk: DiskState,
    /// The capacity of the smallest voter, if it is nearly used up.
    pub(super) low_memory: Option<Capacity>,
    /// Whether this replica rejects changes because it cannot write the audit log.
    pub(super) is_unaudited: bool,
    /// Whether only the web port requires credentials, since a reload.
    pub(super) is_peer_port_open: bool,
    /// The other members that reject pushes from clients, and why.
    pub(super) rejecting: BTreeMap<u64, &'static str>,
    /// Recovery instructions if the remaining disks cannot elect a leader; otherwise empty.
    pub(super) recovery_hint: String,
    /// Recently seen replicas of other clusters.
    pub(super) foreign: Vec<(ReplicaRef, Mismatch)>,
}

impl HealthInputs {
    /// Why this replica does not count as up.
    pub(super) fn own_fault(&self) -> Option<Fault> {
        self.members.iter().find(|member| member.id == self.me)?.fault
    }

    /// The members with their faults under the present leader. That this replica cannot call the leader
    /// is an issue of its own.
    pub(super) fn quorum(&self) -> Quorum {
        let evidence = |it: &MemberStatus| {
            let fault = it.fault.filter(|fault| {
                it.id != self.me
                    || !it.reachable
                    || !(fault.is_silence() || *fault == Fault::Stopped)
            });
            Evidence { id: it.id, is_voter: it.voter, fault, ..Evidence::default() }
        };
        Quorum { leader: None, members: self.members.iter().map(evidence).collect() }
    }
}

/// Returns the health issues, worst first. A missing leader is tolerated for `grace`, since an election
/// may be under way.
pub(super) fn diagnose(inputs: &HealthInputs, grace: Duration) -> Vec<Finding> {
    if let Some(why) = &inputs.failure {
        return vec![Finding::new(HealthIssue::Failed, why, "check its disk, then restart it")];
    }
    if let Some((by, remedy)) = &inputs.removed {
        let text = format!("this replica was removed from its cluster, as {by} reports");
        return vec![Finding::new(HealthIssue::Removed, text, remedy)];
    }
    if let Some(why) = &inputs.joining {
        // A joining replica that knows a leader can already forward requests.
        if inputs.leader.is_some() && inputs.leaderless_for <= grace {
            let text = "this replica is new, and does not have the state of its cluster yet";
            return vec![Finding::new(HealthIssue::Behind, text, BEHIND_REMEDY)];
        }
        let recovery = match inputs.recovery_hint.as_str() {
            "" => "start its other members, with their disks",
            recovery => recovery,
        };
        let remedy = if inputs.leaderless_for > grace { recovery } else { "" };
        return vec![Finding::new(HealthIssue::NoCluster, why, remedy)];
    }
    let mut findings = Vec::new();
    findings.extend(write_outage(inputs, grace));
    if inputs.is_unaudited {
        let text = "this replica cannot write its audit log, and rejects pushes (--audit.required)";
        let remedy = "check the disk of --audit.log, or the process that reads it";
        findings.push(Finding::new(HealthIssue::Unaudited, text, remedy));
    }
    findings.extend(inputs.own_fault().and_then(own_stall));
    match inputs.disk {
        DiskState::Enough => {}
        DiskState::FullHere => findings.push(Finding::new(
            HealthIssue::DiskFull,
            "the disk of this replica is nearly full, so it rejects pushes",
            "free disk space on this replica",
        )),
        DiskState::FullEverywhere => findings.push(Finding::new(
            HealthIssue::NoRoom,
            if (1..majority(voters(inputs).count())).contains(&following(inputs)) {
                format!(
                    "too few voters have free disk space for pushes: {}",
                    describe_voters(inputs)
                )
            } else {
                "no voter has enough free disk space for pushes".to_owned()
            },
            "free disk space, or delete groups: deletes and scrapes still work",
        )),
    }
    let behind = inputs.behind.filter(|behind| *behind > BEHIND_MAX);
    if let Some(behind) = behind.filter(|_| findings.is_empty()) {
        let text = format!("this replica is {} s behind the leader", behind.as_secs());
        findings.push(Finding::new(HealthIssue::Behind, text, BEHIND_REMEDY));
    }
    findings.extend(disagreement(inputs));
    if !findings.iter().any(|finding| finding.issue.is_critical()) {
        findings.extend(members_down(inputs));
        findings.extend((!inputs.broken_links.is_empty()).then(|| {
            Finding::new(HealthIssue::LinkDown, inputs.broken_links.join("; "), LINK_REMEDY)
        }));
        findings.extend(too_few_voters(inputs));
        findings.extend(members_rejecting(inputs));
        findings.extend(inputs.is_slow.then(slow));
    }
    findings.extend(inputs.low_memory.map(memory_low));
    findings.extend(Finding::from_foreign(&inputs.foreign));
    findings.extend(inputs.is_peer_port_open.then(|| {
        let text = "the web port now requires credentials, but the peer port lets anyone in, so this \
                    replica will not start again";
        Finding::new(HealthIssue::PeerPortOpen, text, OPEN_PORT_REMEDY)
    }));
    findings
}

/// The finding for a stall of this replica's disk, or of its link to the leader.
fn own_stall(fault: Fault) -> Option<Finding> {
    let (issue, what, remedy) = match fault {
        Fault::DiskWrites | Fault::DiskReads => {
            (HealthIssue::DiskStalled, "cannot use its disk", "check its volume, or replace it")
        }
        Fault::Link | Fault::Connect => {
            (HealthIssue::Behind, "cannot exchange log entries with the leader", LINK_REMEDY)
        }
        Fault::Lag => (
            HealthIssue::Behind,
            "is behind the leader",
            "check the load on its disk, and the network path to it",
        ),
        Fault::Unreachable
        | Fault::Dns
        | Fault::Space
        | Fault::Stopped
        | Fault::DiskSlow
        | Fault::Latency => return None,
    };
    Some(Finding::new(issue, format!("this replica {what}: {}", fault.text()), remedy))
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
    Finding::new(HealthIssue::MemoryLow, text, remedy)
}

fn slow() -> Finding {
    let millis = SLOW.as_millis();
    let text = format!("pushes wait more than {millis} ms for a quorum, and clients may time out");
    let remedy = "check the load on the voters' disks, and the network between them";
    Finding::new(HealthIssue::Slow, text, remedy)
}

/// The finding for members whose state differs from this replica's.
fn disagreement(inputs: &HealthInputs) -> Option<Finding> {
    let differing = inputs.members.iter().filter(|member| inputs.differing.contains(&member.id));
    let names = differing.map(|member| member.name.as_str()).collect::<Vec<_>>().join(" and ");
    let remedy = "a replica whose state differs from the majority's rejoins automatically; if this \
        persists, start the members that are down, or run `quorumgate ctl digest` and move away the \
        data directories of those that differ from the leader, one at a time";
    (!names.is_empty()).then(|| {
        let text = format!("this replica has a different state than {names} at the same log index");
        Finding::new(HealthIssue::Disagrees, text, remedy)
    })
}

fn voters(inputs: &HealthInputs) -> impl Iterator<Item = &MemberStatus> {
    inputs.members.iter().filter(|member| member.voter)
}

/// How many voters respond and accept log entries.
fn following(inputs: &HealthInputs) -> usize {
    voters(inputs).filter(|member| member.follows()).count()
}

/// Whether the voters can commit an entry. Too many full disks are an issue of their own.
fn can_commit(inputs: &HealthInputs) -> bool {
    let is_full = inputs.disk == DiskState::FullEverywhere;
    inputs.quorum().ability() >= if is_full { Ability::Commit } else { Ability::AcceptPushes }
}

/// Summarizes for a client why its request found no quorum: no error details, and no remedy.
pub(super) fn client_summary(inputs: &HealthInputs) -> String {
    match diagnose(inputs, Duration::ZERO).first().map(|worst| worst.issue) {
        Some(HealthIssue::Failed) => "this replica has failed".to_owned(),
        Some(HealthIssue::Removed) => "this replica was removed from its cluster".to_owned(),
        Some(HealthIssue::NoCluster) => {
            "this replica is not a member of its cluster yet".to_owned()
        }
        Some(HealthIssue::LeaderUnreachable) => "this replica cannot reach the leader".to_owned(),
        _ => {
            let missing = voters(inputs).filter(|m| !m.follows()).map(|m| m.name.as_str());
            match (voters_reachable(inputs), missing.collect::<Vec<_>>()) {
                (count, names) if names.is_empty() => count,
                (count, names) => format!("{count} (missing: {})", names.join(", ")),
            }
        }
    }
}

/// Describes how many voters follow the leader, and why the others do not.
fn describe_voters(inputs: &HealthInputs) -> String {
    let missing = voters(inputs).filter(|m| !m.follows()).map(MemberStatus::describe_problem);
    let count = voters_reachable(inputs);
    let why = missing.collect::<Vec<_>>().join("; ");
    if why.is_empty() { count } else { format!("{count} ({why})") }
}

fn voters_reachable(inputs: &HealthInputs) -> String {
    format!("{} of {} voters reachable", following(inputs), voters(inputs).count())
}

/// The finding that explains why no push can be committed, if that is the case.
fn write_outage(inputs: &HealthInputs, grace: Duration) -> Option<Finding> {
    // Voters that respond but accept no entries can still elect a leader.
    let responding = voters(inputs).filter(|it| !it.fault.is_some_and(Fault::is_silence)).count();
    // The leader may reach a voter that this follower cannot.
    let may_follow = |it: &MemberStatus| {
        let link =
            inputs.leader.filter(|id| ![inputs.me, it.id].contains(id)).zip(it.evidence.as_ref());
        !it.reachable && link.is_some_and(|(leader, it)| !it.links.contains_key(&leader))
    };
    let is_certain =
        responding >= majority(voters(inputs).count()) && !voters(inputs).any(may_follow);
    let silent = inputs.leaderless_for > grace;
    let stuck = inputs.uncommitted > inputs.commit_timeout;
    let summary = describe_voters(inputs);
    if !can_commit(inputs) && (silent || stuck || is_certain) {
        let remedy = remedy(inputs, "`quorumgate recover` continues without them");
        return Some(Finding::new(HealthIssue::NoQuorum, format!("no quorum: {summary}"), remedy));
    }
    let check_logs = "if this persists, look for errors in the logs of all members";
    if silent {
        let remedy =
            if inputs.recovery_hint.is_empty() { check_logs } else { &inputs.recovery_hint };
        let links: String = inputs.broken_links.iter().flat_map(|link| ["; ", link]).collect();
        return Some(Finding::new(
            HealthIssue::NoLeader,
            format!("no leader: {summary}{links}"),
            remedy,
        ));
    }
    if stuck {
        let text = format!("nothing is committed, although entries are pending: {summary}");
        return Some(Finding::new(HealthIssue::NoQuorum, text, check_logs));
    }
    let leader = inputs.members.iter().find(|member| Some(member.id) == inputs.leader)?;
    let since = leader.since.filter(|since| inputs.now.since(*since) > grace);
    since.filter(|_| !leader.reachable)?;
    let MemberStatus { name, address, .. } = leader;
    let text = format!("the leader is unreachable at {address}: {}", leader.describe_problem());
    let remedy =
        format!("check the --cluster.advertise-address of {name}, and the network path to it");
    Some(Finding::new(HealthIssue::LeaderUnreachable, text, remedy))
}

/// The finding for voters that are down while the cluster still has a quorum.
fn members_down(inputs: &HealthInputs) -> Option<Finding> {
    // A voter that has not been probed yet has no `since`.
    let is_missing = |m: &&MemberStatus| !m.follows() && (m.reachable || m.since.is_some());
    let missing: Vec<_> = voters(inputs).filter(is_missing).collect();
    if missing.is_empty() {
        return None;
    }
    let text: Vec<_> = missing.iter().map(|member| member.describe_problem()).collect();
    let down = missing.iter().find(|member| !member.reachable);
    let removal = down.map(|down| format!("`quorumgate ctl member remove {}`", down.name));
    let remedy = remedy(inputs, &removal.unwrap_or_default());
    Some(Finding::new(HealthIssue::MemberDown, text.join("; "), remedy))
}

/// The finding for voters that were removed or never joined, as opposed to members that are down.
fn too_few_voters(inputs: &HealthInputs) -> Option<Finding> {
    let count = voters(inputs).count();
    let target = inputs.target_voters;
    (count < target).then(|| {
        let names: Vec<_> = inputs.members.iter().map(|member| member.name.as_str()).collect();
        let text =
            format!("voters {count} of {target}: the cluster is below its target voter count");
        let remedy = format!(
            "start the missing replicas; if the cluster is meant to be smaller: `quorumgate ctl \
                 member keep {}`",
            names.join(",")
        );
        Finding::new(HealthIssue::TooFewVoters, text, remedy)
    })
}

/// The finding for members that reject pushes. Load balancers skip them, so the others must report it.
fn members_rejecting(inputs: &HealthInputs) -> Option<Finding> {
    let describe = |member: &MemberStatus| {
        let why = inputs.rejecting.get(&member.id).filter(|_| member.follows())?;
        Some(format!("{} rejects pushes: {why}", member.name))
    };
    let text = inputs.members.iter().filter_map(describe).collect::<Vec<_>>().join("; ");
    (!text.is_empty())
        .then(|| Finding::new(HealthIssue::MemberRefuses, text, "check the disks of those members"))
}

/// The remedy for voters that do not follow. `last_resort` applies if they are permanently lost.
fn remedy(inputs: &HealthInputs, last_resort: &str) -> String {
    if !inputs.recovery_hint.is_empty() {
        return inputs.recovery_hint.clone();
    }
    let names = |reachable: bool| {
        let blocked = voters(inputs).filter(|m| !m.follows() && m.reachable == reachable);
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

#[cfg(test)]
mod tests;
