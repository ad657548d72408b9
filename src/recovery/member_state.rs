//! The member state that a replica reads from its disk before Raft starts.

use super::recovered::{Recovered, unreadable_entry};
use crate::raft::log::sample::Sample;
use crate::raft::state::history::History;
use crate::raft::{Error, LeaderId, LogId, Membership, known_committed, last_log_id};
use crate::storage::PeerDurableIndexes;

/// What an intact disk records about a replica's log and membership.
#[derive(Debug, Clone, Default)]
pub(crate) struct PersistedMemberState {
    pub(crate) last_index: u64,
    /// The leader that wrote the entry at `last_index`.
    pub(crate) last_leader: Option<LeaderId>,
    /// The last applied index, capped at `last_index`. Later entries may be committed too.
    pub(crate) durable_index: u64,
    pub(crate) membership: Membership,
    /// Whether this replica has certainly been a member. If the entry that added it was never
    /// committed, the cluster does not know it.
    pub(crate) was_member: bool,
    /// The indexes known to be durable on the peers.
    pub(crate) peer_indexes: PeerDurableIndexes,
    /// The committed memberships since the stored state.
    pub(crate) history: History,
    /// The newest entry with changes that is known to be committed.
    pub(crate) committed: Option<Sample>,
    /// The newest entry of any kind that is known to be committed.
    pub(crate) last_committed: Option<LogId>,
    pub(crate) groups: u64,
    /// Whether the disk has data in a log format that this version writes.
    pub(crate) is_migrated: bool,
}

impl PersistedMemberState {
    pub(crate) fn read(recovered: &Recovered) -> Result<PersistedMemberState, Error> {
        let last_applied = recovered.machine.last_applied();
        let mut memberships = recovered.memberships()?;
        let committed = known_committed(&recovered.log).map_err(unreadable_entry)?;
        let last_committed = committed.max(last_applied.log_id);
        let committed = last_committed.map(|id| id.index);
        let was_member = was_member(recovered.identity.node, &memberships, committed);
        let last_index = recovered.log.last_index().max(last_applied.index()).unwrap_or(0);
        let last_id = last_log_id(&recovered.log).map_err(unreadable_entry)?;
        let history = committed_history(&memberships, committed.unwrap_or(0).min(last_index));
        let (_, membership) = memberships.pop().expect("the first is the applied membership");
        Ok(PersistedMemberState {
            last_index,
            last_leader: last_id.max(last_applied.log_id).map(|id| id.leader_id),
            durable_index: last_applied.index().unwrap_or(0).min(last_index),
            membership,
            was_member,
            peer_indexes: recovered.data_dir.peer_durable_indexes()?,
            history,
            committed: Sample::newest(&recovered.log).map_err(unreadable_entry)?,
            last_committed,
            groups: recovered.machine.view().group_count(),
            is_migrated: recovered.is_migrated()?,
        })
    }

    /// Whether the replica has ever had a peer port. A standalone gateway has no address.
    pub(crate) fn was_clustered(&self) -> bool {
        self.membership.nodes().any(|(_, member)| !member.address.is_empty())
    }

    pub(crate) fn is_only_voter(&self, me: u64) -> bool {
        self.membership.voter_ids().eq([me])
    }
}

/// The first membership counts before it is known to be committed, because no leader replaces index 0.
fn committed_history(memberships: &[(u64, Membership)], committed: u64) -> History {
    let mut history = History::default();
    let ends = memberships.iter().skip(1).map(|(next, _)| next.saturating_sub(1)).chain([u64::MAX]);
    for ((first, membership), end) in memberships.iter().zip(ends) {
        if committed >= *first {
            history.add(*first, end.min(committed), membership);
        }
    }
    history
}

/// Whether this replica has certainly been a member: of the initial or a committed membership, or
/// the newest membership shows that it was removed.
fn was_member(me: u64, memberships: &[(u64, Membership)], committed: Option<u64>) -> bool {
    let is_in = |membership: &Membership| membership.get_node(&me).is_some();
    let Some(((index, newest), before)) = memberships.split_last() else { return false };
    let certain = *index == 0 || Some(*index) <= committed;
    certain || !is_in(newest) || before.iter().any(|(_, membership)| is_in(membership))
}
