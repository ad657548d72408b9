//! The temporary file to which the command of `run` can write its own metrics.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::body::Body;
use super::error::PushError;

/// The environment variable that names the file.
pub(super) const VARIABLE: &str = "QUORUMGATE_METRICS_FILE";
const FILE_NAME: &str = "metrics.prom";

/// The file, in a private directory so that the command can replace it by a rename. Removed on drop.
pub(super) struct MetricsFile(TempDir);

impl MetricsFile {
    /// Creates the empty file. A container with a read-only root usually has a writable `/dev/shm`.
    pub(super) fn create() -> io::Result<MetricsFile> {
        MetricsFile::create_in(&std::env::temp_dir()).or_else(|err| {
            let mut others = ["/tmp", "/dev/shm"].into_iter();
            others.find_map(|parent| MetricsFile::create_in(Path::new(parent)).ok()).ok_or(err)
        })
    }

    fn create_in(parent: &Path) -> io::Result<MetricsFile> {
        let mut builder = tempfile::Builder::new();
        builder.prefix("quorumgate-run-").permissions(Permissions::from_mode(0o700));
        let file = MetricsFile(builder.tempdir_in(parent)?);
        File::options().write(true).create_new(true).mode(0o600).open(file.path())?;
        Ok(file)
    }

    pub(super) fn path(&self) -> PathBuf {
        self.0.path().join(FILE_NAME)
    }

    /// Reads the file, without the `reserved` metrics, and removes it. A missing file counts as empty.
    pub(super) fn into_body(self, reserved: &[&str]) -> Result<Body, PushError> {
        let mut body = Body::default();
        let path = self.path();
        let failed = |err| PushError::Input(VARIABLE.to_owned(), err);
        match fs::metadata(&path) {
            Err(err) if err.kind() == ErrorKind::NotFound => {}
            // Opening a named pipe would block.
            Ok(found) if !found.is_file() => {
                return Err(failed(io::Error::other("not a regular file")));
            }
            _ => body.append(VARIABLE, File::open(&path).map_err(failed)?, reserved)?,
        }
        body.mistakes.pop().map_or(Ok(body), Err)
    }
}
