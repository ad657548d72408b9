//! Reads the groups of a stopped gateway from any supported storage format.

use std::path::Path;

use super::error::Error;
use super::rebuild::new_identity;
use super::recover::OfflineReplica;
use super::snapshot::read_state;
use crate::group::View;

/// All groups of a stopped gateway.
pub(crate) struct StoredGroups {
    pub(crate) view: View,
    /// Keeps the data directory locked, so that no replica starts on it.
    _data_dir: Option<OfflineReplica>,
}

impl StoredGroups {
    /// Reads and verifies a data directory, a snapshot file or a Pushgateway persistence file. Loads
    /// the entire state into memory, changes nothing, and blocks.
    pub(crate) fn read(source: &Path) -> Result<StoredGroups, Error> {
        if !source.is_dir() {
            let start = read_state(source, &new_identity(""))?;
            return Ok(StoredGroups { view: start.store.view(), _data_dir: None });
        }
        let data_dir = OfflineReplica::read_copy(source)?;
        Ok(StoredGroups { view: data_dir.view(), _data_dir: Some(data_dir) })
    }
}
