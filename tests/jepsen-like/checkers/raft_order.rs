//! The replicas' status obeys Raft: a disk's vote and a process's indexes never decrease, compaction
//! stays behind the snapshot, and a leader's log holds all that it has committed or applied.
//!
//! openraft orders votes by term and node id, so a term may have two leaders, the one with the higher
//! id after the other.

use std::collections::BTreeMap;
use std::fmt;

use super::case::Case;
use super::{Finding, LogIndexes, StatusSample};

pub(super) const NAME: &str = "raft_order";

pub(super) fn check(case: &Case<'_>) -> Finding {
    let mut samples: Vec<&StatusSample> = case.evidence.status_samples.iter().collect();
    if samples.is_empty() {
        return Finding::Skipped("there are no status samples".to_owned());
    }
    samples.sort_by_key(|sample| sample.at);
    let mut disks: BTreeMap<(&str, u32), &StatusSample> = BTreeMap::new();
    let mut processes: BTreeMap<_, Process<'_>> = BTreeMap::new();
    for now in samples {
        if !has_ordered_indexes(now) {
            return Finding::Fail(Describe(now).to_string());
        }
        let disk = (now.replica.as_str(), now.disk);
        // Older versions do not report their log indexes.
        let forgot = match now.log {
            Some(_) => disks.insert(disk, now).filter(|before| vote(now) < vote(before)),
            None => None,
        };
        let new = Process { first: now, last: now, followed: now };
        let process = processes.entry((disk, now.start)).or_insert(new);
        if let Some(before) = forgot.or_else(|| process.regression(now)) {
            return Finding::Fail(format!("{}, and then {}", Describe(before), Describe(now)));
        }
    }
    Finding::Pass
}

/// The term of the persisted vote, which must survive restarts.
fn vote(sample: &StatusSample) -> Option<u64> {
    sample.log.map(|log| log.vote_term)
}

/// Whether the indexes of one sample are in a valid order.
fn has_ordered_indexes(sample: &StatusSample) -> bool {
    let Some(LogIndexes { purged, snapshot, committed, last, .. }) = sample.log else {
        return true;
    };
    // A follower's committed entries may be in a snapshot that it is installing.
    let is_leader = sample.leader == sample.replica;
    let is_complete = !is_leader || sample.applied.max(committed) <= last;
    is_complete && purged.max(snapshot) <= sample.applied
}

/// The samples of one process.
struct Process<'a> {
    first: &'a StatusSample,
    last: &'a StatusSample,
    /// The latest sample with a leader.
    followed: &'a StatusSample,
}

impl<'a> Process<'a> {
    /// Records `now`, and returns the earlier sample that it regresses from, if any.
    fn regression(&mut self, now: &'a StatusSample) -> Option<&'a StatusSample> {
        let before = std::mem::replace(&mut self.last, now);
        let followed = match now.leader_id.as_str() {
            "" => self.followed,
            _ => std::mem::replace(&mut self.followed, now),
        };
        if decreases(before, now) || self.compacts_too_much(now) {
            return Some(before);
        }
        // Votes are ordered by term, then by node id.
        let lower = now.term == followed.term && now.leader_id < followed.leader_id;
        (lower && !now.leader_id.is_empty()).then_some(followed)
    }

    /// Whether the process compacted its log beyond its newest snapshot. That is allowed at startup:
    /// the newest snapshot may have been corrupt, with the state database holding the rest.
    fn compacts_too_much(&self, now: &StatusSample) -> bool {
        self.first
            .log
            .zip(now.log)
            .is_some_and(|(first, now)| now.purged > first.purged && now.purged > now.snapshot)
    }
}

/// Whether the term or an index decreased. The last log index may, when a new leader truncates the log.
fn decreases(before: &StatusSample, now: &StatusSample) -> bool {
    let indexes = |log: LogIndexes| [log.purged, log.snapshot, log.committed];
    let mut logs = before.log.zip(now.log).into_iter().flat_map(|(before, now)| {
        std::iter::zip(indexes(before), indexes(now)).map(|(before, now)| now < before)
    });
    now.term < before.term || now.applied < before.applied || logs.any(|decreases| decreases)
}

/// Formats a sample for a verdict.
struct Describe<'a>(&'a StatusSample);

impl fmt::Display for Describe<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let StatusSample { replica, term, applied, leader, leader_id, log, .. } = self.0;
        write!(f, "{replica} followed {leader} ({leader_id}) in term {term}")?;
        write!(f, " and had applied {applied} with {log:?}")
    }
}
