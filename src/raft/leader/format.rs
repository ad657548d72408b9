//! Chooses the format in which the leader writes log entries.
//!
//! Every member, learners included, must be able to read what is written, and after an upgrade the
//! operator must be able to roll back for a while. So a cluster stays with the format that it has until
//! all members support the newest one and `--storage.downgrade-window` has ended.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;

use super::upgrade::{UpgradePhase, UpgradeStatus};
use super::{contact::commit_known_to, view::Leader, window::DowngradeWindow};
use crate::group::BatchFormat;
use crate::group::change::Change;
use crate::raft::peers::core::Core;
use crate::raft::runtime::{log_throttle::LogThrottle, random::random};

/// How long a change waits for the version of a member that has never responded.
const VERSION_WAIT: Duration = Duration::from_secs(2);

/// A new cluster's id ends with this mark and the number of its format, like the version bits of a UUID.
/// Every member has the id before the first entry is written.
const FOUNDING_MARK: [u8; 3] = *b"qg\0";

/// A random id for a new, empty cluster, marked with the newest format.
pub(in crate::raft) fn new_cluster_id() -> [u8; 16] {
    let mut id: [u8; 16] = random();
    id[12..15].copy_from_slice(&FOUNDING_MARK);
    id[15] = BatchFormat::NEWEST as u8;
    id
}

/// Chooses the format of log entries, and reports the progress of an upgrade.
pub(in crate::raft) struct FormatSelector {
    core: Arc<Core>,
    pub(in crate::raft) window: DowngradeWindow,
    /// The format in the cluster's id. No older version has run the cluster, so none needs a rollback.
    pub(in crate::raft) created_with: Option<BatchFormat>,
    log_throttle: LogThrottle,
}

/// The format of the next entry.
pub(in crate::raft) enum FormatChoice {
    Newest,
    /// The upgrade has not ended, for the reason `why`.
    Older {
        format: BatchFormat,
        why: String,
    },
    /// Not known yet; retry shortly.
    Undecided,
}

impl FormatChoice {
    pub(in crate::raft) fn format(&self) -> Option<BatchFormat> {
        match self {
            FormatChoice::Newest => Some(BatchFormat::NEWEST),
            FormatChoice::Older { format, .. } => Some(*format),
            FormatChoice::Undecided => None,
        }
    }
}

/// Another member, and the newest format that it supports, as far as that is known.
struct Peer {
    id: u64,
    name: String,
    format: Option<u32>,
}

impl Peer {
    fn is_older(&self) -> bool {
        self.format.is_some_and(|format| format < BatchFormat::NEWEST.number())
    }
}

impl FormatSelector {
    pub(in crate::raft) fn new(
        core: Arc<Core>,
        window: DowngradeWindow,
        cluster: [u8; 16],
    ) -> Self {
        let created_with =
            BatchFormat::of_number(cluster[15].into()).filter(|_| cluster[12..15] == FOUNDING_MARK);
        FormatSelector { core, window, created_with, log_throttle: LogThrottle::default() }
    }

    /// The format in which these changes can be written here, or sent to the leader.
    pub(in crate::raft) fn choose<'a>(
        &self,
        leader: &Leader,
        changes: impl Iterator<Item = &'a Change> + Clone,
    ) -> FormatChoice {
        let written = self.core.machine.newest_format();
        if written == Some(BatchFormat::NEWEST) {
            return FormatChoice::Newest;
        }
        let at_least = written.unwrap_or(BatchFormat::V1);
        let needs_newer = changes.clone().any(|change| change.format() > at_least);
        let UpgradeStatus { format, phase } = match leader {
            Leader::Unknown => return FormatChoice::Newest,
            Leader::Remote(peer) => match self.core.peer_table.batch_format_max(peer.id) {
                None if needs_newer => return FormatChoice::Undecided,
                Some(known) if known < BatchFormat::NEWEST.number() => UpgradeStatus {
                    format: common_format([Some(known)].into_iter()),
                    phase: UpgradePhase::OlderMember(peer.name().to_owned()),
                },
                _ => return FormatChoice::Newest,
            },
            // Wait: a first entry in an old format would put a new cluster through a full downgrade window.
            Leader::Local(_)
                if (needs_newer || written.is_none())
                    && (!self.is_current() || self.awaits_version_report()) =>
            {
                return FormatChoice::Undecided;
            }
            Leader::Local(_) => self.status(),
        };
        let ends_window = matches!(phase, UpgradePhase::Window(_))
            && changes.clone().any(|change| matches!(change, Change::Upgrade));
        let Some(why) = phase.reason().filter(|_| !ends_window) else {
            return FormatChoice::Newest;
        };
        let loses_deadlines =
            format < BatchFormat::V3 && { changes }.any(|c| c.schedule().is_some());
        if loses_deadlines && self.log_throttle.is_due("upgrade") {
            tracing::warn!(
                err = why,
                "TTLs and push intervals are not applied until the upgrade has ended"
            );
        }
        FormatChoice::Older { format, why }
    }

    /// Whether this replica has applied all entries of earlier leaders.
    pub(in crate::raft) fn is_current(&self) -> bool {
        let metrics = self.core.raft.metrics();
        let metrics = metrics.borrow_watched();
        commit_known_to(&metrics.vote, metrics.last_applied).is_some()
    }

    /// The progress of the upgrade, as this replica sees it.
    pub(in crate::raft) fn status(&self) -> UpgradeStatus {
        let finished = UpgradeStatus { format: BatchFormat::NEWEST, phase: UpgradePhase::Finished };
        let written = self.core.machine.newest_format();
        if written == Some(BatchFormat::NEWEST) {
            return finished;
        }
        let peers = self.peers();
        let silent = peers.iter().find(|peer| peer.format.is_none());
        let phase = match (peers.iter().find(|peer| peer.is_older()), silent, written) {
            (Some(older), ..) => UpgradePhase::OlderMember(older.name.clone()),
            (None, _, None) if self.created_with == Some(BatchFormat::NEWEST) => return finished,
            (None, Some(silent), _) => UpgradePhase::SilentMember(silent.name.clone()),
            (None, None, _) => {
                match self.window.phase(&self.core, peers.iter().map(|peer| peer.id)) {
                    UpgradePhase::Finished => return finished,
                    open => open,
                }
            }
        };
        // Every member has to read the format already in use, whether or not it responds.
        let formats =
            peers.iter().map(|it| it.format.or_else(|| self.created_with.map(BatchFormat::number)));
        let known = || common_format(formats).min(self.created_with.unwrap_or(BatchFormat::V3));
        UpgradeStatus { format: written.unwrap_or_else(known), phase }
    }

    /// Whether a member is known to run an older version.
    pub(in crate::raft) fn has_older_member(&self) -> bool {
        self.peers().iter().any(Peer::is_older)
    }

    /// Whether a member's first report of its version may come any moment.
    fn awaits_version_report(&self) -> bool {
        self.peers().iter().any(|peer| {
            let silent = self.core.peer_table.failing_since(peer.id);
            peer.format.is_none() && silent.is_none_or(|since| since.elapsed() < VERSION_WAIT)
        })
    }

    fn peers(&self) -> Vec<Peer> {
        let Core { raft, me, peer_table, .. } = &*self.core;
        let members = Arc::clone(&raft.metrics().borrow_watched().membership_config);
        let others = members.nodes().filter(|(id, _)| *id != me);
        others
            .map(|(id, it)| Peer {
                id: *id,
                name: it.name.clone(),
                format: peer_table.batch_format_max(*id).filter(|format| {
                    *format < BatchFormat::NEWEST.number() || peer_table.report(*id).is_ok()
                }),
            })
            .collect()
    }
}

/// The newest format that all members support. A member that has not reported one counts as format 1.
fn common_format(members: impl Iterator<Item = Option<u32>>) -> BatchFormat {
    let newest = BatchFormat::NEWEST.number();
    let all = members.map(|known| known.unwrap_or(0).min(newest)).min().unwrap_or(newest);
    BatchFormat::of_number(all).unwrap_or(BatchFormat::V1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_member_decides_the_format() {
        for (members, expected) in [
            (&[][..], BatchFormat::NEWEST),
            (&[Some(2), Some(2)], BatchFormat::V2),
            (&[Some(2), Some(7)], BatchFormat::V2),
            (&[Some(2), Some(1)], BatchFormat::V1),
            (&[Some(2), None], BatchFormat::V1),
            (&[Some(0)], BatchFormat::V1),
        ] {
            assert_eq!(common_format(members.iter().copied()), expected, "{members:?}");
        }
    }
}
