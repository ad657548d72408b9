//! What is wrong with a replica's place in its cluster, and what to do about it. Pure.

pub(super) mod resolved;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use crate::raft::leader::latency::SLOW;
use crate::raft::node::messages;
use crate::raft::peers::info::Mismatch;
use crate::storage::Party;
use crate::telemetry::Trouble;
use crate::time::clock::UnixNanos;

use super::members::MemberStatus;

/// How far behind the leader a replica may be and still take requests.
pub(super) const BEHIND_MAX: Duration = Duration::from_secs(5);
const BEHIND_REMEDY: &str = "if that lasts, see how busy its disk is";

/// One thing that is wrong. Every sign of health shows these two sentences.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Finding {
    pub(crate) trouble: Trouble,
    pub(crate) text: String,
    /// What to do; empty: the text says that, too.
    pub(crate) remedy: String,
}

impl Finding {
    /// Of a replica that waits for a cluster; the reason says what to do as well.
    pub(in crate::raft) fn without_cluster(waits_for: &str) -> Finding {
        Finding::new(Trouble::NoCluster, waits_for, "")
    }

    /// Of the replicas of other clusters that were heard lately, if there are any.
    pub(in crate::raft) fn of_foreign(replicas: &[(Party, Mismatch)]) -> Option<Finding> {
        let (text, remedy) = messages::foreign(replicas);
        (!replicas.is_empty()).then(|| Finding::new(Trouble::ForeignReplica, text, remedy))
    }

    fn new(trouble: Trouble, text: impl Into<String>, remedy: impl Into<String>) -> Finding {
        Finding { trouble, text: text.into(), remedy: remedy.into() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)?;
        if self.remedy.is_empty() { Ok(()) } else { write!(f, "; {}", self.remedy) }
    }
}

/// The room that disks have for pushes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Room {
    Enough,
    /// Too little here, but a voter has more.
    Elsewhere,
    /// Too little where the leader is, and no voter has more.
    Nowhere,
}

/// All that is asked for.
#[derive(Debug, Clone)]
pub(super) struct Facts {
    pub(super) now: UnixNanos,
    /// Why the process cannot go on.
    pub(super) failure: Option<String>,
    /// Who says that it was removed, and what to do then.
    pub(super) removed: Option<(String, String)>,
    /// Of a replica that is no member yet.
    pub(super) joins: Option<String>,
    /// As this replica sees them, itself included.
    pub(super) members: Vec<MemberStatus>,
    /// How many voters the cluster wants; 0: any number.
    pub(super) voters_wanted: usize,
    /// Whom it takes for the leader.
    pub(super) leader: Option<u64>,
    /// Whether that is this replica.
    pub(super) is_leader: bool,
    /// How long ago a quorum followed a leader, as far as it knows.
    pub(super) silence: Duration,
    /// For how long nothing was committed although something waits.
    pub(super) uncommitted: Duration,
    /// Whether one commit after the other takes long.
    pub(super) is_slow: bool,
    /// The members that have another state at the same log index.
    pub(super) differing: BTreeSet<u64>,
    /// The members that have the same state at the same log index.
    pub(super) agreeing: BTreeSet<u64>,
    /// How far its state is behind; `None`: it cannot tell.
    pub(super) behind: Option<Duration>,
    pub(super) room: Room,
    /// Whether changes are refused here because they cannot be recorded.
    pub(super) is_unaudited: bool,
    /// The other members that take no pushes from clients, and why.
    pub(super) refusing: BTreeMap<u64, &'static str>,
    /// What is left to do if no leader can come from the disks that there are; else empty.
    pub(super) way_out: String,
    /// The replicas of other clusters that were heard lately.
    pub(super) foreign: Vec<(Party, Mismatch)>,
}

/// What is wrong, the worst first. A silence that may be an election is overlooked for as long as
/// `patience`.
pub(super) fn diagnose(facts: &Facts, patience: Duration) -> Vec<Finding> {
    if let Some(why) = &facts.failure {
        return vec![Finding::new(Trouble::Failed, why, "see to its disk, then start it again")];
    }
    if let Some((by, remedy)) = &facts.removed {
        let text = format!("this replica was removed from its cluster, as {by} says");
        return vec![Finding::new(Trouble::Removed, text, remedy)];
    }
    if let Some(why) = &facts.joins {
        // What it is sent it hands on to the leader that it hears.
        if facts.leader.is_some() && facts.silence <= patience {
            let text = "this replica is new, and does not have the state of its cluster yet";
            return vec![Finding::new(Trouble::Behind, text, BEHIND_REMEDY)];
        }
        let way_out = match facts.way_out.as_str() {
            "" => "start its other members, with their disks",
            way_out => way_out,
        };
        let remedy = if facts.silence > patience { way_out } else { "" };
        return vec![Finding::new(Trouble::NoCluster, why, remedy)];
    }
    let mut found = Vec::new();
    found.extend(nothing_accepted(facts, patience));
    if facts.is_unaudited {
        let text =
            "this replica cannot write its audit log, and takes no pushes (--audit.required)";
        found.push(Finding::new(
            Trouble::Unaudited,
            text,
            "see to the disk or the reader of --audit.log",
        ));
    }
    match facts.room {
        Room::Enough => {}
        Room::Elsewhere => found.push(Finding::new(
            Trouble::DiskFull,
            "the disk of this replica is nearly full, so it takes no pushes",
            "free some space there",
        )),
        Room::Nowhere => found.push(Finding::new(
            Trouble::NoRoom,
            "no voter has room on its disk for pushes",
            "free some space, or delete groups: deletes and scrapes go on",
        )),
    }
    let behind = facts.behind.filter(|behind| *behind > BEHIND_MAX);
    if let Some(behind) = behind.filter(|_| found.is_empty()) {
        let text = format!("this replica is {} s behind the leader", behind.as_secs());
        found.push(Finding::new(Trouble::Behind, text, BEHIND_REMEDY));
    }
    found.extend(disagreement(facts));
    if !found.iter().any(|finding| finding.trouble.is_critical()) {
        found.extend(missing(facts));
        found.extend(too_few_voters(facts));
        found.extend(refusing(facts));
        found.extend(facts.is_slow.then(slow));
    }
    found.extend(Finding::of_foreign(&facts.foreign));
    found
}

fn slow() -> Finding {
    Finding::new(
        Trouble::Slow,
        format!(
            "pushes wait more than {} ms for a quorum, and clients may give up",
            SLOW.as_millis()
        ),
        "see how busy the disks of the voters are, and the network between them",
    )
}

fn disagreement(facts: &Facts) -> Option<Finding> {
    let differing = facts.members.iter().filter(|member| facts.differing.contains(&member.id));
    let names = differing.map(|member| member.name.as_str()).collect::<Vec<_>>().join(" and ");
    let remedy = "who differs from a quorum joins anew by itself; if this lasts, start the members that \
                  are away, or see `quorumgate ctl digest` and move the folders of those that differ from \
                  the leader away, one at a time";
    (!names.is_empty()).then(|| {
        let text = format!("this replica has another state than {names} at the same log index");
        Finding::new(Trouble::Disagrees, text, remedy)
    })
}

fn voters(facts: &Facts) -> impl Iterator<Item = &MemberStatus> {
    facts.members.iter().filter(|member| member.voter)
}

fn following(facts: &Facts) -> usize {
    voters(facts).filter(|member| member.follows).count()
}

/// How many of the voters take what a leader sends, and why the others do not.
pub(super) fn who_is_there(facts: &Facts) -> String {
    let (there, all) = (following(facts), voters(facts).count());
    let missing = voters(facts).filter(|member| !member.follows).map(MemberStatus::trouble);
    match missing.collect::<Vec<_>>().join("; ") {
        why if why.is_empty() => format!("{there} of {all} voters reachable"),
        why => format!("{there} of {all} voters reachable ({why})"),
    }
}

fn nothing_accepted(facts: &Facts, patience: Duration) -> Option<Finding> {
    let quorum = voters(facts).count() / 2 + 1;
    let lacks_quorum = following(facts) < quorum;
    // Those that only answer still elect a leader.
    let answering = voters(facts).filter(|member| member.reachable).count();
    let (silent, stuck) = (facts.silence > patience, facts.uncommitted > patience);
    let there = who_is_there(facts);
    if lacks_quorum && (silent || stuck || answering >= quorum) {
        return Some(Finding::new(
            Trouble::NoQuorum,
            format!("no quorum: {there}"),
            remedy(facts, "`quorumgate recover` goes on without them"),
        ));
    }
    let lasting = "if that lasts, look for errors in the logs of all members";
    if silent {
        let remedy = if facts.way_out.is_empty() { lasting } else { &facts.way_out };
        return Some(Finding::new(Trouble::NoLeader, format!("no leader: {there}"), remedy));
    }
    if stuck {
        let text = format!("nothing is committed, although something waits: {there}");
        return Some(Finding::new(Trouble::NoQuorum, text, lasting));
    }
    let leader = facts.members.iter().find(|member| Some(member.id) == facts.leader)?;
    let since = leader.since.filter(|since| facts.now.since(*since) > patience);
    since.filter(|_| !leader.reachable)?;
    Some(Finding::new(
        Trouble::LeaderUnreachable,
        format!("the leader is not reached at {}: {}", leader.address, leader.trouble()),
        format!(
            "see whether --cluster.advertise-address of {} is right, and what lies between",
            leader.name
        ),
    ))
}

/// Voters whose loss the cluster has got over.
fn missing(facts: &Facts) -> Option<Finding> {
    // One that was not asked yet has no time.
    let is_missing = |m: &&MemberStatus| !m.follows && (m.reachable || m.since.is_some());
    let missing: Vec<_> = voters(facts).filter(is_missing).collect();
    if missing.is_empty() {
        return None;
    }
    let text: Vec<_> = missing.iter().map(|member| member.trouble()).collect();
    let gone = missing.iter().find(|member| !member.reachable);
    let removal = gone.map(|gone| format!("`quorumgate ctl member remove {}`", gone.name));
    let remedy = remedy(facts, &removal.unwrap_or_default());
    Some(Finding::new(Trouble::MemberDown, text.join("; "), remedy))
}

/// Voters that were removed or never joined; `missing` covers those that are members.
fn too_few_voters(facts: &Facts) -> Option<Finding> {
    let (count, wanted) = (voters(facts).count(), facts.voters_wanted);
    (count < wanted).then(|| {
        let names: Vec<_> = facts.members.iter().map(|member| member.name.as_str()).collect();
        Finding::new(
            Trouble::TooFewVoters,
            format!("voters {count} of {wanted}: the cluster has fewer voters than it wants"),
            format!(
                "start the missing replicas; if the cluster is meant to be smaller: `quorumgate ctl \
                 member keep {}`",
                names.join(",")
            ),
        )
    })
}

/// Balancers pass them by, so who asks through one would never hear of them.
fn refusing(facts: &Facts) -> Option<Finding> {
    let told = |member: &MemberStatus| {
        let why = facts.refusing.get(&member.id).filter(|_| member.follows)?;
        Some(format!("{} takes no pushes: {why}", member.name))
    };
    let text = facts.members.iter().filter_map(told).collect::<Vec<_>>().join("; ");
    (!text.is_empty()).then(|| Finding::new(Trouble::MemberRefuses, text, "see to the disks there"))
}

/// What to do about voters that do not follow; `at_last` if their disks are gone for good.
fn remedy(facts: &Facts, at_last: &str) -> String {
    if !facts.way_out.is_empty() {
        return facts.way_out.clone();
    }
    let names = |reachable: bool| {
        let hindered = voters(facts).filter(|m| !m.follows && m.reachable == reachable);
        hindered.map(|member| member.name.as_str()).collect::<Vec<_>>().join(" and ")
    };
    let (away, hindered) = (names(false), names(true));
    let mut steps = Vec::new();
    if !hindered.is_empty() {
        steps.push(format!("see to what hinders {hindered}"));
    }
    if !away.is_empty() {
        let its = if away.contains(" and ") { "their disks" } else { "its disk" };
        steps.push(format!("start {away} again, with {its}; if gone for good: {at_last}"));
    }
    steps.join("; ")
}

#[cfg(test)]
mod tests;
