//! Distinguishes two clones of one cluster, which share the cluster id and all node ids.
//!
//! A clone commits new addresses for its members, and its source does not. Raft never commits two
//! entries at one index, so two replicas whose committed memberships conflict are in different clusters.

use std::hash::Hasher as _;

use siphasher::sip::SipHasher13;

use crate::pb::v1::MembershipSpan;
use crate::raft::types::Membership;

/// How many memberships are kept.
const SPANS_MAX: usize = 64;

/// The last committed memberships of a log, the oldest first. Some may be missing in between.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct History(pub(crate) Vec<MembershipSpan>);

impl History {
    /// Records that the membership at index `first` is in effect up to the committed index `last`.
    pub(crate) fn add(&mut self, first: u64, last: u64, membership: &Membership) {
        if membership.nodes().next().is_some() {
            self.insert(MembershipSpan { first, last: last.max(first), hash: hash_of(membership) });
        }
    }

    /// Merges in another history of the same log.
    pub(crate) fn merge(mut self, other: &[MembershipSpan]) -> History {
        for span in other {
            self.insert(*span);
        }
        self
    }

    fn insert(&mut self, span: MembershipSpan) {
        let at = self.0.partition_point(|known| known.first < span.first);
        match self.0.get_mut(at).filter(|known| known.first == span.first) {
            Some(known) => known.last = known.last.max(span.last),
            None => self.0.insert(at, span),
        }
        self.0.drain(..self.0.len().saturating_sub(SPANS_MAX));
    }

    /// The index of the newest membership.
    pub(crate) fn newest(&self) -> Option<u64> {
        self.0.last().map(|span| span.first)
    }

    /// The index at which this log replaced the newest membership of `other`, if it did.
    pub(crate) fn continues(&self, other: &History) -> Option<u64> {
        let newest = other.0.last()?;
        let mut pairs = self.0.iter().zip(self.0.iter().skip(1));
        let shared = pairs.find(|(it, _)| (it.first, it.hash) == (newest.first, newest.hash));
        shared.map(|(_, next)| next.first)
    }

    /// Whether the two cannot belong to one log. A history that only lags behind does not diverge.
    pub(crate) fn diverges_from(&self, other: &History) -> bool {
        let conflict = |a: &MembershipSpan, b: &MembershipSpan| {
            a.first <= b.last && b.first <= a.last && (a.first, a.hash) != (b.first, b.hash)
        };
        self.0.iter().any(|mine| other.0.iter().any(|theirs| conflict(mine, theirs)))
    }
}

/// Hashes node ids, addresses and voters: only the fields that every version stores.
fn hash_of(membership: &Membership) -> u64 {
    let members = membership.nodes().map(|(id, member)| format!("{id} {}", member.address));
    stable_hash(members.chain(membership.voter_ids().map(|id| id.to_string())))
}

/// A hash that is the same in every version and on every platform.
pub(crate) fn stable_hash(texts: impl IntoIterator<Item = impl AsRef<str>>) -> u64 {
    let mut hasher = SipHasher13::new();
    for text in texts {
        hasher.write(text.as_ref().as_bytes());
        hasher.write(&[0xff]);
    }
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::raft::types::Member;

    /// A log whose only member has each address from one index to another.
    fn log(spans: &[(u64, u64, &str)]) -> History {
        let mut history = History::default();
        for (first, last, address) in spans {
            let member = Member { address: (*address).to_owned(), ..Member::default() };
            let membership = Membership::new(vec![[1].into()], BTreeMap::from([(1, member)]));
            history.add(*first, *last, &membership.unwrap());
        }
        history
    }

    #[test]
    fn only_conflicting_committed_memberships_diverge() {
        let clone = log(&[(0, 11, "a"), (12, 89, "b"), (90, 100, "a")]);
        for (other, diverges) in [
            (History::default(), false),
            (log(&[(0, 11, "a")]), false),
            (log(&[(0, 12, "a")]), true),
            (log(&[(0, 199, "a"), (200, 500, "b")]), true),
            (log(&[(0, 11, "a"), (12, 89, "b")]), false),
            (log(&[(0, 11, "a"), (12, 12, "c")]), true),
            // A replica that joined later, and one that missed a change by installing a snapshot.
            (log(&[(90, 119, "a"), (120, 130, "d")]), false),
            (log(&[(0, 5, "a"), (90, 95, "a")]), false),
        ] {
            assert_eq!(clone.diverges_from(&other), diverges, "{other:?}");
            assert_eq!(other.diverges_from(&clone), diverges, "{other:?}");
        }
    }

    #[test]
    fn a_log_continues_another_only_from_that_ones_newest_membership() {
        let clone = log(&[(0, 11, "a"), (12, 89, "b"), (90, 100, "a")]);
        assert_eq!(clone.continues(&log(&[(0, 10, "a")])), Some(12));
        assert_eq!(clone.continues(&log(&[(0, 500, "a")])), Some(12));
        assert_eq!(clone.continues(&log(&[(0, 11, "a"), (12, 12, "c")])), None);
        assert_eq!(clone.continues(&clone), None);
        assert_eq!(clone.continues(&History::default()), None);
    }

    #[test]
    fn a_replay_adds_nothing_and_old_memberships_are_forgotten() {
        let full = log(&[(0, 11, "a"), (12, 50, "b")]);
        assert_eq!(full.clone().merge(&log(&[(0, 5, "a")]).0), full);
        let many = log(&(0..100).map(|index| (index, index, "a")).collect::<Vec<_>>());
        assert_eq!((many.0.len(), many.newest()), (SPANS_MAX, Some(99)));
    }
}
