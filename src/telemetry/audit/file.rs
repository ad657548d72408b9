//! The audit log's destination: a stream, or a rotated file that holds only complete lines.

use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use super::AuditConfig;
use crate::os::private;
use crate::telemetry::line_queue::write_advancing;

/// Maximum size of one batch written to a file.
const BATCH_BYTES: usize = 256 << 10;
/// The largest atomic write to a pipe (`PIPE_BUF`), so that main log lines cannot split audit lines.
const PIPE_BYTES: usize = 4096;

pub(super) struct Destination {
    config: AuditConfig,
    /// `None` after a reopen request, and while the file cannot be opened.
    file: Option<File>,
    /// False for a stream or a symlink such as `/dev/stdout`, which must not be rotated or truncated.
    is_regular: bool,
    /// The regular file that was closed last, whose mode a new file inherits.
    previous: Option<Metadata>,
}

impl Destination {
    pub(super) fn open(config: &AuditConfig) -> io::Result<Destination> {
        let mut destination =
            Destination { config: config.clone(), file: None, is_regular: false, previous: None };
        destination.file()?;
        Ok(destination)
    }

    pub(super) fn close(&mut self) {
        if let Some(file) = self.file.take() {
            self.previous = file.metadata().ok().filter(Metadata::is_file);
        }
    }

    /// The preferred maximum size of one write.
    pub(super) fn batch_bytes(&self) -> usize {
        match usize::try_from(self.config.max_bytes) {
            _ if !self.is_regular => PIPE_BYTES,
            Ok(max) if max > 0 => max.min(BATCH_BYTES),
            _ => BATCH_BYTES,
        }
    }

    /// Writes the lines in `rest`. After an error, `rest` holds the bytes to retry.
    pub(super) fn write(&mut self, rest: &mut &[u8]) -> io::Result<()> {
        self.rotate_if_needed(rest.len() as u64)?;
        let all = *rest;
        let is_regular = self.is_regular;
        let required = self.config.required;
        let file = self.file()?;
        let before = file.metadata()?;
        let sync = |()| if required && before.is_file() { file.sync_data() } else { Ok(()) };
        let written = write_advancing(file, rest).and_then(sync);
        // Roll back: a partial line would corrupt the next one, and a failed fsync may lose pages.
        if written.is_err() && is_regular && file.set_len(before.len()).is_ok() {
            *rest = all;
        }
        written
    }

    /// Switches to a new file if the current one was deleted, or `bytes` more would exceed its limit.
    fn rotate_if_needed(&mut self, bytes: u64) -> io::Result<()> {
        let stat = self.file()?.metadata()?;
        let max = self.config.max_bytes;
        if stat.is_file() && stat.nlink() == 0 {
            self.close();
        } else if self.is_regular && max > 0 && stat.len() > 0 && stat.len() + bytes > max {
            self.close();
            self.rotate().map_err(|err| {
                io::Error::other(format!(
                    "cannot rotate the file: {err} (--audit.max-bytes); make its directory \
                     writable, or set that flag to 0"
                ))
            })?;
        }
        Ok(())
    }

    fn rotate(&self) -> io::Result<()> {
        let AuditConfig { log, max_files, .. } = &self.config;
        let numbered = |number: usize| PathBuf::from(format!("{log}.{number}"));
        // Shift only up to the first unused number, so that repeated failures evict no more files.
        let last = (1..*max_files).find(|number| !numbered(*number).exists()).unwrap_or(*max_files);
        for number in (1..last).rev() {
            fs::rename(numbered(number), numbered(number + 1))?;
        }
        fs::rename(log, numbered(1))
    }

    fn file(&mut self) -> io::Result<&File> {
        let path = &self.config.log;
        let file = match self.file.take() {
            Some(file) => file,
            None if path == "-" => io::stdout().as_fd().try_clone_to_owned()?.into(),
            None => {
                let mut file = open_for_append(Path::new(path), self.previous.as_ref())?;
                self.is_regular = fs::symlink_metadata(path)?.is_file();
                if self.is_regular && has_partial_last_line(path).unwrap_or(false) {
                    // A full disk must not prevent startup; writing the first line reports the error.
                    let _full = file.write_all(b"\n");
                }
                file
            }
        };
        Ok(self.file.insert(file))
    }
}

/// Opens the log. A new file is private, unless it succeeds a file with another mode.
fn open_for_append(path: &Path, previous: Option<&Metadata>) -> io::Result<File> {
    let inherited = previous.filter(|_| !path.exists());
    let mode = private::restrict(path, inherited.map_or(0o640, |_| 0o600));
    let file = File::options().append(true).create(true).mode(mode).open(path)?;
    if let Some(previous) = inherited {
        // Another group must not gain access. The systemd unit forbids `chown`.
        let mask = if file.metadata()?.gid() == previous.gid() { 0o777 } else { 0o707 };
        // Some file systems have no modes.
        file.set_permissions(Permissions::from_mode(previous.mode() & mask)).unwrap_or(());
    }
    Ok(file)
}

/// Whether the file lacks a final newline, as after a power failure.
fn has_partial_last_line(path: &str) -> io::Result<bool> {
    let file = File::open(path)?;
    let mut last = *b"\n";
    file.read_at(&mut last, file.metadata()?.len().saturating_sub(1))?;
    Ok(last != *b"\n")
}
