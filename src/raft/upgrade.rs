//! What the edge needs of a replica to show an upgrade, and to finish it.

use tokio::time::Instant;

use super::error::Unavailable;
use super::leader::format::UpgradeStatus;
use super::replica::Replica;
use super::runtime::random::random;
use crate::group::{BatchFormat, Change, RequestId};

impl Replica {
    /// How far the upgrade is; `None`: this replica has no cluster.
    pub(crate) fn upgrade(&self) -> Option<UpgradeStatus> {
        Some(self.running().ok()?.formats.status())
    }

    /// The format of the next log entry, as far as this replica knows.
    pub(crate) fn log_format(&self) -> BatchFormat {
        self.upgrade().map_or(BatchFormat::NEWEST, |upgrade| upgrade.format)
    }

    /// Ends the downgrade window now. Fails unless every member supports the newest format.
    pub(crate) async fn finish_upgrade(&self, deadline: Instant) -> Result<(), Unavailable> {
        self.propose(RequestId(random()), Change::Upgrade, deadline).await.map(drop)
    }
}
