//! Reads the groups of a stopped gateway from any supported storage format.

use std::path::Path;

use crate::group::View;

use super::error::Error;
use super::rebuild::new_identity;
use super::sight::Sight;
use super::snapshot::Source;

/// All groups of a stopped gateway.
pub(crate) struct Stored {
    pub(crate) view: View,
    /// Keeps the data directory locked, so that no replica starts on it.
    _data_dir: Option<Sight>,
}

impl Stored {
    /// Reads and verifies a data directory, a snapshot file or a Pushgateway persistence file. Loads
    /// the entire state into memory, changes nothing, and blocks.
    pub(crate) fn read(source: &Path) -> Result<Stored, Error> {
        if !source.is_dir() {
            let start = Source::open(source)?.start(&new_identity(""))?;
            return Ok(Stored { view: start.store.view(), _data_dir: None });
        }
        let data_dir = Sight::of_stopped(source)?;
        Ok(Stored { view: data_dir.remains().view(), _data_dir: Some(data_dir) })
    }
}
