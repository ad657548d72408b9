//! What a gateway that is stopped has stored, in whichever form it keeps it.

use std::path::Path;

use crate::group::View;

use super::error::Error;
use super::rebuild::new_identity;
use super::sight::Sight;
use super::snapshot::Source;

/// All groups of a stopped gateway.
pub(crate) struct Stored {
    pub(crate) view: View,
    /// As long as it is held, nobody starts a replica that would go on from there.
    _folder: Option<Sight>,
}

impl Stored {
    /// Reads and verifies a storage folder, a snapshot file, or the persistence file of a Pushgateway.
    /// Changes nothing. Takes the memory of that state, and blocks.
    pub(crate) fn read(source: &Path) -> Result<Stored, Error> {
        if !source.is_dir() {
            let start = Source::open(source)?.start(&new_identity(""))?;
            return Ok(Stored { view: start.store.view(), _folder: None });
        }
        let sight = Sight::of_stopped(source)?;
        Ok(Stored { view: sight.remains().view(), _folder: Some(sight) })
    }
}
