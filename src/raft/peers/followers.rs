//! Tracks which followers have acknowledged this replica's leadership, and when.
//!
//! openraft tracks this too, but counts a late response to a log entry as the response to a newer,
//! empty request. A response sent before the election of a new leader could then confirm the old
//! one. Here each response counts only for its own request.
//!
//! openraft also delays a purge for as long as the entries are being sent to a member, however slow.
//! [`Followers::set_purged_index`] switches such members to a snapshot.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::Instant as _;
use tokio::time::Instant;

use crate::raft::runtime::watch;
use crate::raft::types::{LogId, Membership, Metrics};

/// A member that has responded to a heartbeat within this time is alive.
pub(in crate::raft) const ALIVE_FOR: Duration = Duration::from_secs(2);
/// The quorum age that a leader reports until a quorum has acknowledged it.
pub(in crate::raft) const QUORUM_AGE_UNKNOWN: u32 = u32::MAX;

/// A timestamp with a sequence number, which strictly orders events even at the same instant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::raft) struct Moment {
    number: u64,
    at: Instant,
}

/// For each member, the send time of the newest request that it has acknowledged.
#[derive(Default)]
pub(in crate::raft) struct Followers {
    next: AtomicU64,
    acked: watch::Sender<BTreeMap<u64, Moment>>,
    /// The index up to which the log is purged, or about to be.
    purged: AtomicU64,
    /// The size of the largest append since [`Followers::take_largest_append`].
    largest_append: AtomicU64,
}

impl Followers {
    /// Returns a moment later than all moments returned before.
    pub(in crate::raft) fn now(&self) -> Moment {
        Moment { number: self.next.fetch_add(1, Ordering::SeqCst), at: Instant::now() }
    }

    /// Records that a member responded, without a higher vote, to the request sent at `sent`.
    pub(super) fn record_ack(&self, member: u64, sent: Moment) {
        self.acked.send_modify(|acked| {
            let newest = acked.entry(member).or_insert(sent);
            *newest = sent.max(*newest);
        });
    }

    pub(super) fn record_append(&self, bytes: u64) {
        self.largest_append.fetch_max(bytes, Ordering::Relaxed);
    }

    pub(super) fn take_largest_append(&self) -> u64 {
        self.largest_append.swap(0, Ordering::Relaxed)
    }

    /// When a quorum last acknowledged this leader; `None` if none has since its election.
    pub(in crate::raft) fn quorum_at(&self, metrics: &Metrics) -> Option<Instant> {
        // openraft resets this at each election. Acknowledgements from earlier terms do not count.
        metrics.last_quorum_acked?;
        let members = metrics.membership_config.membership();
        quorum(&self.acked.borrow(), metrics.id, members).map(|moment| moment.at)
    }

    /// Time since a quorum last acknowledged this leader, as sent to followers in appends.
    pub(super) fn quorum_age_ms(&self, metrics: Option<&Metrics>) -> u32 {
        let at = metrics.and_then(|metrics| self.quorum_at(metrics));
        at.and_then(|at| u32::try_from(at.elapsed().as_millis()).ok()).unwrap_or(QUORUM_AGE_UNKNOWN)
    }

    /// Records that the log is purged up to `index`, even if members lack some of those entries.
    pub(in crate::raft) fn set_purged_index(&self, index: u64) {
        self.purged.fetch_max(index, Ordering::Relaxed);
    }

    /// Whether a member whose log ends at `index` needs a snapshot.
    pub(super) fn needs_snapshot(&self, index: u64) -> bool {
        index < self.purged.load(Ordering::Relaxed)
    }

    /// Waits until a quorum, `me` included, has acknowledged requests sent after `moment`.
    pub(in crate::raft) async fn wait_for_quorum_after(
        &self,
        moment: Moment,
        me: u64,
        members: &Membership,
    ) {
        let mut acked = self.acked.subscribe();
        // This cannot fail, because `self` holds the sender.
        let _acked = acked.wait_for(|acked| quorum(acked, me, members) > Some(moment)).await;
    }
}

/// The latest moment that a majority of each voter set, `me` included, has acknowledged.
fn quorum(acked: &BTreeMap<u64, Moment>, me: u64, members: &Membership) -> Option<Moment> {
    let now = Moment { number: u64::MAX, at: Instant::now() };
    let acked_by = |id: &u64| if *id == me { Some(now) } else { acked.get(id).copied() };
    let majority = |voters: &BTreeSet<u64>| {
        let mut moments: Vec<Option<Moment>> = voters.iter().map(acked_by).collect();
        moments.sort_unstable();
        moments.get(moments.len().saturating_sub(1) / 2).copied().flatten()
    };
    members.get_joint_config().iter().map(majority).min().flatten()
}

/// Whether this replica is a leader that a quorum has acknowledged within `lease`.
pub(in crate::raft) fn has_quorum(metrics: &Metrics, lease: Duration) -> bool {
    metrics.last_quorum_acked.is_some_and(|acked| {
        acked.elapsed() < lease || metrics.membership_config.voter_ids().eq([metrics.id])
    })
}

/// Whether a member has recently responded to this leader's heartbeats.
pub(in crate::raft) fn is_member_alive(metrics: &Metrics, id: u64) -> bool {
    time_since_ack(metrics, id).is_some_and(|silence| silence < ALIVE_FOR)
}

/// Time since a member last acknowledged a heartbeat of this leader; `None` if it never has.
pub(in crate::raft) fn time_since_ack(metrics: &Metrics, id: u64) -> Option<Duration> {
    let acked_at = metrics.heartbeat.as_ref()?.get(&id)?.as_ref()?;
    Some(acked_at.elapsed())
}

/// The last log entry that this leader knows to be replicated to a member.
pub(in crate::raft) fn matched(metrics: &Metrics, id: u64) -> Option<LogId> {
    metrics.replication.as_ref()?.get(&id).copied().flatten()
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;
    use crate::raft::types::Member;

    fn joint() -> Membership {
        let ids = |ids: &[u64]| ids.iter().copied().collect::<BTreeSet<_>>();
        let nodes = (1..=5).map(|id| (id, Member::default())).collect::<BTreeMap<_, _>>();
        Membership::new(vec![ids(&[1, 2, 3]), ids(&[1, 4, 5])], nodes).unwrap()
    }

    #[test]
    fn each_configuration_needs_a_majority_from_after_the_moment() {
        let joint = joint();
        let followers = Followers::default();
        let early = followers.now();
        let moment = followers.now();
        let late = followers.now();
        let is_followed =
            || followers.wait_for_quorum_after(moment, 1, &joint).now_or_never().is_some();
        (2..=5).for_each(|id| followers.record_ack(id, early));
        assert!(!is_followed());
        followers.record_ack(2, late);
        assert!(!is_followed(), "a majority in only one of two voter sets");
        followers.record_ack(5, late);
        followers.record_ack(5, early);
        assert!(is_followed());
    }

    #[test]
    fn joint_quorum_time_is_that_of_the_older_majority() {
        let (now, joint) = (Instant::now(), joint());
        let second = |n| now - Duration::from_secs(10 - n);
        let at = |acked: &[(u64, u64)]| {
            let moment = |&(id, n): &(u64, u64)| (id, Moment { number: n, at: second(n) });
            quorum(&acked.iter().map(moment).collect(), 1, &joint).map(|moment| moment.at)
        };
        assert_eq!(at(&[]), None);
        assert_eq!(at(&[(2, 3), (3, 4)]), None, "a majority in only one of two voter sets");
        assert_eq!(at(&[(2, 3), (3, 4), (4, 1)]), Some(second(1)));
        assert_eq!(at(&[(2, 3), (3, 4), (4, 1), (5, 8)]), Some(second(4)));
        let alone =
            Membership::new(vec![BTreeSet::from([1])], BTreeMap::from([(1, Member::default())]));
        assert!(quorum(&BTreeMap::new(), 1, &alone.unwrap()).unwrap().at >= now);
    }
}
