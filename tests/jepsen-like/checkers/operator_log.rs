//! Records an operator's actions and the replicas' final states, and decides which pushes must survive.
//!
//! The rules are simple and err in the product's favor. A push must survive if all founders held it
//! at some time and fewer than a majority of their disks were emptied, rolled back or recovered
//! afterwards, or if no disk was touched after it. A running copy of a disk may replace the original
//! at any time. Once the surviving cluster is settled, no other cluster may accept pushes.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::StatusSample;
use crate::history::Request;

/// An operator action that can lose pushes, or a point at which all pushes were safe.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OperatorEvent {
    pub(crate) at: u64,
    pub(crate) what: EventKind,
    /// The replica whose disk was affected; for `Level`, the cluster id.
    pub(crate) replica: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum EventKind {
    /// All founders held every push acknowledged so far.
    Level,
    Emptied,
    RollBack,
    /// A copy of the disk was started beside the original.
    Copied,
    /// The disk was recovered or restored as a new cluster.
    Founded,
    /// The replica was started with different flags than the others.
    Flags,
    /// All replicas ran with the same flags for long enough to settle which cluster survives.
    Settled,
}

impl EventKind {
    /// Whether the event leaves the contents of all disks alone.
    fn is_harmless(self) -> bool {
        matches!(self, EventKind::Flags | EventKind::Settled)
    }
}

/// A replica's state at the end of the run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FinalState {
    pub(crate) replica: String,
    pub(crate) ready: bool,
    /// Why it is not ready.
    pub(crate) reason: String,
    pub(crate) cluster: String,
    /// How often its disk was replaced.
    pub(crate) disk: u32,
    /// Whether it accepted a test push.
    pub(crate) accepts_pushes: bool,
    /// A hash of its scrape body.
    pub(crate) bytes: u64,
    /// The replicas whose accepted test push is missing from its scrape.
    pub(crate) lacks: Vec<String>,
}

/// All operator actions of a run, and their outcome.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OperatorLog {
    pub(crate) founders: usize,
    /// In chronological order.
    pub(crate) events: Vec<OperatorEvent>,
    /// When the correct flags were restored and all replicas were started.
    pub(crate) restored_at: u64,
    pub(crate) final_states: Vec<FinalState>,
}

impl OperatorLog {
    /// The cluster id of the replicas that are ready at the end, if they agree on one.
    fn survivor(&self) -> Option<&str> {
        let ready = self.final_states.iter().filter(|state| state.ready);
        let clusters: BTreeSet<&str> = ready.map(|state| state.cluster.as_str()).collect();
        clusters.first().copied().filter(|_| clusters.len() == 1)
    }

    /// Whether a second cluster may have existed.
    pub(super) fn may_have_split(&self) -> bool {
        self.events
            .iter()
            .any(|event| matches!(event.what, EventKind::Founded | EventKind::Emptied))
    }

    /// Whether the surviving cluster was settled before this write, and no disk or flag changed since.
    fn is_settled(&self, request: &Request<'_>) -> bool {
        let settled =
            |event: &OperatorEvent| event.what == EventKind::Settled && event.at <= request.called;
        let Some(at) = self.events.iter().rposition(settled) else { return false };
        let mut since = self.events.iter().skip(at);
        since.all(|event| matches!(event.what, EventKind::Settled | EventKind::Level))
            && request.attempts == 1
    }

    /// Whether an acknowledged write must survive to the end.
    pub(super) fn must_survive(&self, request: &Request<'_>, samples: &[StatusSample]) -> bool {
        let Some(survivor) = self.survivor() else { return false };
        if self.is_settled(request) {
            return true;
        }
        let cluster = cluster_of(request, samples);
        // Several clusters may have existed, and only one survives.
        if self.may_have_split() && (request.attempts > 1 || cluster != Some(survivor)) {
            return false;
        }
        let is_copy =
            |event: &&OperatorEvent| event.what == EventKind::Copied && event.at < request.called;
        let mut copied: BTreeSet<&str> =
            self.events.iter().filter(is_copy).map(|event| event.replica.as_str()).collect();
        let (mut held_by_all, mut tainted) = (false, copied.clone());
        let since =
            |event: &&OperatorEvent| event.at >= request.called && !event.what.is_harmless();
        for event in self.events.iter().filter(since) {
            if event.what == EventKind::Level {
                if Some(event.replica.as_str()) == cluster && event.at >= request.returned {
                    held_by_all = true;
                    tainted.clone_from(&copied);
                }
                continue;
            }
            tainted.insert(&event.replica);
            if event.what == EventKind::Copied {
                copied.insert(&event.replica);
            }
            if !held_by_all || tainted.len() * 2 > self.founders {
                return false;
            }
        }
        held_by_all || tainted.is_empty()
    }
}

/// The cluster of the replica that got the request, if it was the same before and after.
fn cluster_of<'a>(request: &Request<'_>, samples: &'a [StatusSample]) -> Option<&'a str> {
    let own_samples = || samples.iter().filter(|sample| sample.replica == request.op.replica);
    let before = own_samples().rfind(|sample| sample.at <= request.called)?;
    let after = own_samples().find(|sample| sample.at >= request.returned)?;
    let same = (before.disk, &before.cluster) == (after.disk, &after.cluster);
    same.then_some(after.cluster.as_str())
}
