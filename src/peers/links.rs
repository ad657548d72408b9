//! Which pairs of members cannot exchange log entries, according to either of the two.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::timings::LINK_CHECK_INTERVAL;
use crate::limits::MEMBERS_MAX;
use crate::pb::links::CheckRequest;
use crate::quorum::Fault;

/// What one member reports with its link checks.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct View {
    /// The members to which it cannot send log entries, by node id.
    pub(crate) faults: BTreeMap<u64, Fault>,
    pub(crate) slow_disk: bool,
    pub(crate) catching_up: Vec<u64>,
}

impl View {
    pub(crate) fn from_pb(pb: &CheckRequest) -> View {
        let faults = pb
            .faults
            .iter()
            .take(MEMBERS_MAX)
            .map(|(id, it)| (*id, Fault::try_from(*it).unwrap_or_default()));
        let catching_up = pb.catching_up.iter().take(MEMBERS_MAX).copied().collect();
        View { faults: faults.collect(), slow_disk: pb.slow_disk, catching_up }
    }
}

/// The latest view of each member, including this replica.
#[derive(Default)]
pub(crate) struct Links(Mutex<BTreeMap<u64, (Instant, View)>>);

impl Links {
    /// Replaces a member's view, and drops the views that were not renewed.
    pub(crate) fn record(&self, from: u64, view: View) {
        let mut views = self.0.lock();
        views.retain(|_, (at, _)| at.elapsed() < 3 * LINK_CHECK_INTERVAL);
        views.insert(from, (Instant::now(), view));
    }

    /// A member's view, as a link check carries it.
    pub(crate) fn to_pb(&self, member: u64) -> Option<CheckRequest> {
        let (_, View { faults, slow_disk, catching_up }) = self.0.lock().get(&member)?.clone();
        let faults = faults.into_iter().map(|(id, fault)| (id, fault.into())).collect();
        Some(CheckRequest { faults, slow_disk, catching_up, ..CheckRequest::default() })
    }

    pub(crate) fn has_slow_disk(&self, member: u64) -> bool {
        self.0.lock().get(&member).is_some_and(|(_, view)| view.slow_disk)
    }

    /// Whether some leader has waited too long for this member to acknowledge an entry.
    pub(crate) fn is_late(&self, member: u64) -> bool {
        self.0.lock().values().any(|(_, view)| {
            view.faults.get(&member) == Some(&Fault::Lag) && !view.catching_up.contains(&member)
        })
    }

    /// The worst fault of the link between two members. Lag is only a symptom, so its causes come first.
    pub(crate) fn between(&self, a: u64, b: u64) -> Option<Fault> {
        let views = self.0.lock();
        let fault = |(from, to)| views.get(&from)?.1.faults.get(&to).copied();
        [(a, b), (b, a)]
            .into_iter()
            .filter_map(fault)
            .min_by_key(|fault| (fault.is_latent(), *fault == Fault::Lag))
    }
}
