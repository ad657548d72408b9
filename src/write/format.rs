//! Chooses the format in which the leader writes log entries.
//!
//! Every member, learners included, must be able to read what is written, and after an upgrade the
//! operator must be able to roll back for a while. So a cluster stays with the format that it has until
//! all members support the newest one and `--storage.downgrade-window` has ended.
//!
//! Data in a format before [`BatchFormat::OLDEST_WRITTEN`] has no such window: the leader upgrades it at once.

use std::time::Duration;

use super::time::AgreedTime;
use super::upgrade::{UpgradePhase, UpgradeStatus};
use super::window::DowngradeWindow;
use crate::group::BatchFormat;
use crate::group::change::Change;
use crate::raft::Leader;
use crate::runtime::random::random;

/// How long a change waits for the version of a member that has never responded.
const VERSION_WAIT: Duration = Duration::from_secs(2);

/// A new cluster's id ends with this mark and the number of its format, like the version bits of a UUID.
/// Every member has the id before the first entry is written.
const FOUNDING_MARK: [u8; 3] = *b"qg\0";

/// A random id for a new, empty cluster, marked with the newest format.
pub(crate) fn new_cluster_id() -> [u8; 16] {
    let mut id: [u8; 16] = random();
    id[12..15].copy_from_slice(&FOUNDING_MARK);
    id[15] = BatchFormat::NEWEST as u8;
    id
}

/// Chooses the format of log entries, and reports the progress of an upgrade.
pub(crate) struct FormatSelector {
    pub(super) time: AgreedTime,
    pub(crate) window: DowngradeWindow,
    /// The format in the cluster's id. No older version has run the cluster, so none needs a rollback.
    pub(crate) created_with: Option<BatchFormat>,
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
    pub(crate) fn new(time: AgreedTime, window: DowngradeWindow, cluster: [u8; 16]) -> Self {
        let created_with =
            BatchFormat::of_number(cluster[15].into()).filter(|_| cluster[12..15] == FOUNDING_MARK);
        FormatSelector { time, window, created_with }
    }

    /// The format in which these changes can be written here, or sent to the leader, and why it is not the
    /// newest. `None`: not known yet; retry shortly.
    pub(crate) fn choose<'a>(
        &self,
        leader: &Leader,
        mut changes: impl Iterator<Item = &'a Change> + Clone,
    ) -> Option<(BatchFormat, String)> {
        let newest = Some((BatchFormat::NEWEST, String::new()));
        let AgreedTime { raft, table, .. } = &self.time;
        let written = raft.machine.newest_format();
        let format = BatchFormat::continuing(written);
        if format == BatchFormat::NEWEST {
            return newest;
        }
        let needs_newer = changes.clone().any(|change| change.format() > format);
        let phase = match leader {
            Leader::Unknown => return newest,
            Leader::Remote(peer) => match table.last(peer.id, |it| it.batch_format_max) {
                None if needs_newer => return None,
                Some(known) if known < BatchFormat::NEWEST.number() => {
                    UpgradePhase::OlderMember(peer.name().to_owned())
                }
                _ => return newest,
            },
            // Wait: a first entry in an old format would put a new cluster through a full downgrade window.
            Leader::Local(_)
                if (needs_newer || written.is_none())
                    && (!raft.is_current() || self.awaits_version_report()) =>
            {
                return None;
            }
            Leader::Local(_) => self.status().phase,
        };
        let ends_window = matches!(phase, UpgradePhase::Window(_))
            && changes.any(|change| matches!(change, Change::Upgrade));
        let why = phase.reason().filter(|_| !ends_window);
        why.map(|why| (format, why)).or(newest)
    }

    /// The progress of the upgrade, as this replica sees it.
    pub(crate) fn status(&self) -> UpgradeStatus {
        let finished = UpgradeStatus { format: BatchFormat::NEWEST, phase: UpgradePhase::Finished };
        let written = self.time.raft.machine.newest_format();
        if written == Some(BatchFormat::NEWEST) {
            return finished;
        }
        let migrates = written.or(self.created_with) < Some(BatchFormat::OLDEST_WRITTEN);
        let peers = self.peers();
        let silent = peers.iter().find(|peer| peer.format.is_none());
        let phase = match (peers.iter().find(|peer| peer.is_older()), silent, written) {
            (Some(older), ..) => UpgradePhase::OlderMember(older.name.clone()),
            (None, _, None) if self.created_with == Some(BatchFormat::NEWEST) => return finished,
            _ if migrates && self.time.raft.leader().is_local() => return finished,
            // The leader may run the previous version. Its window lasts only while it leads.
            _ if migrates => UpgradePhase::Window(None),
            (None, Some(silent), _) => UpgradePhase::SilentMember(silent.name.clone()),
            (None, None, _) => {
                match self.window.phase(&self.time, peers.iter().map(|peer| peer.id)) {
                    UpgradePhase::Finished => return finished,
                    open => open,
                }
            }
        };
        UpgradeStatus { format: written.unwrap_or(BatchFormat::OLDEST_WRITTEN), phase }
    }

    /// Whether a member's first report of its version may come any moment.
    fn awaits_version_report(&self) -> bool {
        self.peers().iter().any(|peer| {
            let silent = self.time.table.failing_since(peer.id);
            peer.format.is_none() && silent.is_none_or(|since| since.elapsed() < VERSION_WAIT)
        })
    }

    fn peers(&self) -> Vec<Peer> {
        let AgreedTime { raft, table, .. } = &self.time;
        let members = raft.membership();
        let others = members.nodes().filter(|(id, _)| **id != raft.me);
        others
            .map(|(id, it)| Peer {
                id: *id,
                name: it.name.clone(),
                format: table.last(*id, |it| it.batch_format_max).filter(|format| {
                    *format < BatchFormat::NEWEST.number() || table.report(*id).is_ok()
                }),
            })
            .collect()
    }
}
