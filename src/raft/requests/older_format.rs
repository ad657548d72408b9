//! Translates changes to an older log format while that is still in use, or rejects them.

use super::pending::PendingChange;
use crate::group::{BatchFormat, Change, Import, Schedule};
use crate::raft::error::Unavailable;
use crate::raft::leader::view::Leader;

/// Rewrites a change for `format`. If that is impossible, rejects the change with the reason `why`
/// and returns `None`. The leader keeps an import unchanged, for `Committer::write_with_imports`.
pub(super) fn downgrade(
    mut pending: PendingChange,
    format: BatchFormat,
    leader: &Leader,
    why: &str,
) -> Option<PendingChange> {
    pending.mutation.change = pending.mutation.change.shared(false);
    let change = &mut pending.mutation.change;
    if format < BatchFormat::V4 {
        change.unpack();
    }
    // Drop a TTL that comes from the operator's rules; only one that the client set fails the push.
    if format < BatchFormat::V3 && change.schedule().is_some_and(|it| !it.is_set_by_client()) {
        change.set_schedule(Schedule::default());
    }
    let needed = match change {
        _ if change.format() <= format => format,
        Change::Import(import) if !import.aggregated && matches!(leader, Leader::Local(_)) => {
            import.to_push().format()
        }
        Change::DeleteGroups(deletion)
            if format >= BatchFormat::V3 && !deletion.has_exemptions() =>
        {
            *change = Change::DeleteSelected(deletion.selection.clone());
            format
        }
        _ => change.format(),
    };
    if needed <= format {
        return Some(pending);
    }
    pending.decide(Err(Unavailable::NotUpgraded(why.to_owned())));
    None
}

pub(super) fn import_of(pending: &PendingChange) -> Option<&Import> {
    match &pending.mutation.change {
        Change::Import(import) => Some(import),
        _ => None,
    }
}
