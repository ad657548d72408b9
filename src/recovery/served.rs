//! Which changes end a cluster's provisional state.

use crate::group::change::Change::{self, AnnounceHashKey, Expire, JobLimits, Upgrade};

/// The job under which `ctl` records successful backups.
pub(crate) const BACKUP_JOB: &str = "quorumgate_backup";

/// A backup's report does not count: a schedule sends it even to a cluster that no client uses.
pub(crate) fn is_client_change(change: &Change) -> bool {
    !matches!(
        change,
        AnnounceHashKey(_) | Change::EvictWriters { .. } | Expire { .. } | JobLimits(_) | Upgrade
    ) && change.key().is_none_or(|key| key.job() != BACKUP_JOB)
}
