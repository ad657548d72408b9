//! `--persistence.file`: fills a new data directory from it, and detects that it has changed since.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::error::Error;
use super::import_pushgateway;
use super::rebuild::{new_identity, rebuild};
use crate::group::{View, stable_hash};
use crate::storage::{DataDir, replace_file};
use crate::time::clock::UnixNanos;

/// The file in the data directory that holds the fingerprint of the last imported content.
const IMPORTED: &str = "IMPORTED";

/// A persistence file whose content the data directory has not recorded as imported.
pub(crate) struct PersistenceFile {
    pub(crate) path: PathBuf,
    /// When the data directory was created, if it has no record. Version 0.5.0 kept none, and imported only then.
    pub(crate) unrecorded_since: Option<UnixNanos>,
    record: PathBuf,
    fingerprint: String,
}

impl PersistenceFile {
    /// Imports the file into the data directory `dir` if that is new. Otherwise returns the file if it has
    /// to be merged. Blocks.
    pub(crate) fn open(path: &Path, dir: &Path, name: &str) -> Result<Option<Self>, Error> {
        let data_dir = DataDir::lock(dir)?;
        let is_new = data_dir.identity()?.is_none();
        let content = fs::read(path);
        let shown = path.display();
        match &content {
            Err(err) if err.kind() == ErrorKind::NotFound => {
                if is_new {
                    tracing::info!(file = %shown, "no persistence file to import");
                }
                return Ok(None);
            }
            // The Pushgateway leaves an empty file if it is stopped during its first write.
            Ok(content) if content.is_empty() => {
                tracing::warn!(file = %shown, "the persistence file is empty, so nothing is imported");
                return Ok(None);
            }
            _ => {}
        }
        // An unreadable file has no fingerprint, and reading its groups reports the error.
        let fingerprint = content.map(|it| format!("{:016x}\n", stable_hash(0, &it)));
        let (record, fingerprint) = (dir.join(IMPORTED), fingerprint.unwrap_or_default());
        let recorded = fs::read_to_string(&record).ok();
        let unrecorded_since =
            data_dir.created_at().ok().filter(|_| recorded.is_none()).map(UnixNanos::from);
        let file = PersistenceFile { path: path.into(), unrecorded_since, record, fingerprint };
        if !is_new {
            return Ok((recorded.as_ref() != Some(&file.fingerprint)).then_some(file));
        }
        let identity = new_identity(name);
        let (state, _skipped) = import_pushgateway::read(path, &identity)?;
        let summary = rebuild(&data_dir, false, identity, state)?.summary;
        tracing::info!(
            file = %shown,
            groups = summary.groups,
            series = summary.series,
            "imported the Pushgateway's persistence file; keep the file for a rollback, and keep \
             --persistence.file unless --storage.path is set: it locates the data directory"
        );
        file.record_import();
        Ok(None)
    }

    /// Reads the groups. Blocks.
    pub(crate) fn groups(&self) -> Result<View, Error> {
        Ok(import_pushgateway::read(&self.path, &new_identity(""))?.0.store.view())
    }

    /// Keeps later starts from importing the same content. Blocks.
    pub(crate) fn record_import(&self) {
        if let Err(err) = replace_file(&self.record, self.fingerprint.as_bytes()) {
            let path = self.record.display();
            tracing::warn!(%path, %err, "cannot record the import, so the next start repeats it");
        }
    }
}
