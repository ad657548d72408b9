//! The downgrade window: the time after an upgrade in which the old log format allows a rollback.
//!
//! Each replica stores since when its data directory has been used by this version, by the agreed time, and
//! reports that to its peers. The window begins at the latest of these times, so neither a restart nor a
//! change of leader moves it.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::time::AgreedTime;
use super::upgrade::UpgradePhase;
use crate::group::BatchFormat;
use crate::raft::{Error, convert};
use crate::recovery::Recovered;
use crate::runtime::{LogThrottle, blocking};
use crate::storage::{DataDir, Identity, UpgradeRecord};
use crate::time::clock::UnixNanos;

const NOT_STORED: &str = "cannot store the start of the downgrade window";

/// Stores when this replica was upgraded, and computes the cluster's downgrade window.
pub(crate) struct DowngradeWindow {
    length: Duration,
    upgraded: Mutex<Option<UpgradeRecord>>,
    /// Whether the data directory has no log yet, so that no older version has used it.
    is_blank: bool,
    /// The lowest term that this start will reach, and the time of the last loaded entry.
    term: u64,
    last_entry_at: UnixNanos,
    data_dir: Arc<DataDir>,
    identity: Identity,
    log_throttle: LogThrottle,
}

impl DowngradeWindow {
    /// Loads the record; a rollback invalidates it. An older version in a cluster drops it from the file.
    /// A standalone one leaves the file alone and is detected by the term of its election, so each start
    /// of this version records the term of its own election in advance.
    pub(crate) fn read(recovered: &Recovered, length: Duration) -> Result<Self, Error> {
        let Recovered { data_dir, identity, log, machine, .. } = recovered;
        let vote = log.vote().and_then(|bytes| convert::decode_vote(&bytes).ok());
        let last_term = vote.map_or(0, |vote| vote.leader_id.term);
        let is_alone = machine.last_applied().membership.nodes().count() == 1;
        let is_valid = |it: &UpgradeRecord| {
            let is_open = machine.newest_format() < Some(BatchFormat::NEWEST);
            let was_rolled_back = is_alone && it.term < last_term;
            is_open && it.format == BatchFormat::NEWEST.number() && !was_rolled_back
        };
        let term = last_term + 1;
        let upgraded = data_dir.metadata(identity)?.upgraded.filter(is_valid);
        let upgraded = upgraded.map(|upgraded| UpgradeRecord { term, ..upgraded });
        if upgraded.is_some()
            && let Err(err) = data_dir.update_metadata(identity, |meta| meta.upgraded = upgraded)
        {
            tracing::warn!(err = %err, "{NOT_STORED}");
        }
        Ok(DowngradeWindow {
            length,
            upgraded: Mutex::new(upgraded),
            is_blank: !recovered.is_initialized(),
            term,
            last_entry_at: machine.view().last_at(),
            data_dir: Arc::clone(data_dir),
            identity: identity.clone(),
            log_throttle: LogThrottle::default(),
        })
    }

    /// When this replica was upgraded to this version; `None`: not stored yet.
    pub(crate) fn upgraded_at(&self) -> Option<UnixNanos> {
        self.upgraded.lock().map(|upgraded| UnixNanos(upgraded.at_nanos))
    }

    /// Whether the window is still open, and until when. `peers` are the node ids of the other
    /// members, which must all support the newest format.
    pub(super) fn phase(
        &self,
        time: &AgreedTime,
        peers: impl Iterator<Item = u64>,
    ) -> UpgradePhase {
        let start = peers.map(|id| time.table.last(id, |it| it.upgraded_at_nanos)?.map(UnixNanos));
        let start = start.chain([self.upgraded_at()]);
        let start = start.collect::<Option<Vec<_>>>().and_then(|all| all.into_iter().max());
        match start.map(|start| start.plus(self.length)).zip(time.lower_bound()) {
            _ if self.length.is_zero() => UpgradePhase::Finished,
            Some((end, now)) if end <= now => UpgradePhase::Finished,
            known => UpgradePhase::Window(known.map(|(end, now)| (end, end.since(now)))),
        }
    }

    /// Stores the time of this replica's upgrade as soon as there is an agreed time, and the current term.
    pub(crate) async fn store(&self, time: &AgreedTime) {
        let changed = self.record(time).filter(|it| Some(*it) != *self.upgraded.lock());
        let Some(upgraded) = changed else { return };
        let data_dir = Arc::clone(&self.data_dir);
        let identity = self.identity.clone();
        let write =
            move || data_dir.update_metadata(&identity, |meta| meta.upgraded = Some(upgraded));
        match blocking::spawn_blocking(write).await {
            Ok(Ok(())) => *self.upgraded.lock() = Some(upgraded),
            Ok(Err(err)) if self.log_throttle.is_due("store") => {
                tracing::warn!(err = %err, "{NOT_STORED}");
            }
            _ => {}
        }
    }

    /// The record to store; `None` while there is no agreed time.
    fn record(&self, time: &AgreedTime) -> Option<UpgradeRecord> {
        let format = BatchFormat::NEWEST.number();
        let term = time.raft.status().term;
        // A replica that joins during the window does not extend it.
        let joined = || {
            let reports = time.table.all_last(|it| (it.batch_format_max, it.upgraded_at_nanos));
            let joins = self.is_blank && reports.iter().all(|(newest, _)| *newest >= format);
            reports.iter().filter_map(|(_, at)| *at).max().filter(|_| joins).map(UnixNanos)
        };
        let at = self.upgraded_at().or_else(|| {
            // Not before the last entry: a clock that is behind must not shorten the window.
            let (_, now) = time.medians()?;
            Some(joined().unwrap_or_else(|| now.max(self.last_entry_at)))
        });
        Some(UpgradeRecord { format, at_nanos: at?.0, term: term.max(self.term) })
    }
}
