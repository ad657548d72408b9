//! The target voter count. It is stored in the membership, so that it survives leader changes.

use std::collections::BTreeMap;

use crate::quorum::slots::{PromotionBlocker, slot_for};
use crate::raft::{Member, Membership, Status, voters_of};

/// The target stored in the membership; 0: never set.
pub(super) fn stored_target(membership: &Membership) -> usize {
    membership.nodes().map(|(_, member)| member.voters_wanted).max().unwrap_or(0)
}

/// The stored target, or else the one derived from `--cluster.bootstrap-expect`; 0: unlimited.
pub(crate) fn effective_target(membership: &Membership, expect: usize) -> usize {
    match stored_target(membership) {
        0 if expect > 0 => expect.max(membership.voter_ids().count()),
        stored => stored,
    }
}

/// Raises a target to at least `voters`. An unlimited target (0) stays unlimited.
pub(super) fn raise_target(target: usize, voters: usize) -> usize {
    if target == 0 { 0 } else { target.max(voters) }
}

/// Copies of these members with the target set to `target`.
pub(crate) fn members_with_target<'a>(
    members: impl IntoIterator<Item = (&'a u64, &'a Member)>,
    target: usize,
) -> BTreeMap<u64, Member> {
    let with_target = |member: &Member| Member { voters_wanted: target, ..member.clone() };
    members.into_iter().map(|(id, member)| (*id, with_target(member))).collect()
}

/// Whether this replica, a learner, could be promoted if all voters were up.
pub(crate) fn may_be_promoted(status: &Status, expect: usize) -> bool {
    let Some(me) = status.members().get_node(&status.me) else { return false };
    let voters = voters_of(status.members(), |_| None);
    let slot = slot_for(&me.name, &voters, effective_target(status.members(), expect), None);
    !matches!(slot, Err(PromotionBlocker::Full(_)))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::raft::types::convert;

    fn three(target: usize) -> Membership {
        let members = [1, 2, 3].map(|id| (id, Member::default()));
        let members = members_with_target(members.iter().map(|(id, member)| (id, member)), target);
        Membership::new(vec![BTreeSet::from([1, 2, 3])], members).unwrap()
    }

    #[test]
    fn the_stored_target_takes_precedence_over_the_flag() {
        for (stored, expect, expected) in
            [(0, 0, 0), (0, 1, 3), (0, 5, 5), (1, 0, 1), (1, 5, 1), (5, 3, 5)]
        {
            assert_eq!(
                effective_target(&three(stored), expect),
                expected,
                "{stored} stored, {expect} expected"
            );
        }
        assert_eq!([(0, 4), (3, 4), (5, 4)].map(|(w, voters)| raise_target(w, voters)), [0, 4, 5]);
    }

    #[test]
    fn the_target_survives_encoding() {
        let decoded = convert::membership_from_pb(convert::membership_to_pb(&three(5))).unwrap();
        assert_eq!(decoded, three(5));
    }
}
