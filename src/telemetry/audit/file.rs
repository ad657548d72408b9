//! Where the lines end up: a file that is rotated and holds whole lines only, or a stream.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::PathBuf;

use super::AuditConfig;

/// Bytes of one write to a file.
const BATCH_BYTES: usize = 256 << 10;
/// What a pipe takes in one piece, so that the other log's lines do not land within ours.
const PIPE_BYTES: usize = 4096;

pub(super) struct Destination {
    config: AuditConfig,
    /// None after a signal, and while it cannot be opened.
    file: Option<File>,
    /// Whether it may be renamed and cut, unlike a stream or a link such as `/dev/stdout`.
    is_ours: bool,
}

impl Destination {
    pub(super) fn open(config: &AuditConfig) -> io::Result<Destination> {
        let mut destination = Destination { config: config.clone(), file: None, is_ours: false };
        destination.file()?;
        Ok(destination)
    }

    pub(super) fn close(&mut self) {
        self.file = None;
    }

    /// How much one write should carry.
    pub(super) fn batch_bytes(&self) -> usize {
        match usize::try_from(self.config.max_bytes) {
            _ if !self.is_ours => PIPE_BYTES,
            Ok(max) if max > 0 => max.min(BATCH_BYTES),
            _ => BATCH_BYTES,
        }
    }

    /// Writes lines. After a failure `rest` is what has to be tried again.
    pub(super) fn write(&mut self, rest: &mut &[u8]) -> io::Result<()> {
        self.make_room(rest.len() as u64)?;
        let (all, is_ours, required) = (*rest, self.is_ours, self.config.required);
        let file = self.file()?;
        let before = file.metadata()?;
        let sync = |()| if required && before.is_file() { file.sync_data() } else { Ok(()) };
        let written = pour(file, rest).and_then(sync);
        // Half a line would spoil the next one, and the pages of a failed fsync may be gone.
        if written.is_err() && is_ours && file.set_len(before.len()).is_ok() {
            *rest = all;
        }
        written
    }

    /// Goes on to a new file if this one would grow too large, or was deleted.
    fn make_room(&mut self, bytes: u64) -> io::Result<()> {
        let (now, max) = (self.file()?.metadata()?, self.config.max_bytes);
        if now.is_file() && now.nlink() == 0 {
            self.close();
        } else if self.is_ours && max > 0 && now.len() > 0 && now.len() + bytes > max {
            self.close();
            self.rotate().map_err(|err| {
                io::Error::other(format!("cannot rotate it: {err} (--audit.max-bytes)"))
            })?;
        }
        Ok(())
    }

    fn rotate(&self) -> io::Result<()> {
        let AuditConfig { log, max_files, .. } = &self.config;
        let numbered = |number: usize| PathBuf::from(format!("{log}.{number}"));
        // Only up to a gap, so that a rotation that fails again and again pushes out no more files.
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
                let mut file = File::options().append(true).create(true).mode(0o640).open(path)?;
                self.is_ours = fs::symlink_metadata(path)?.is_file();
                if self.is_ours && ends_within_a_line(path).unwrap_or(false) {
                    // A full disk is no reason not to start; the first line reports it.
                    let _full = file.write_all(b"\n");
                }
                file
            }
        };
        Ok(self.file.insert(file))
    }
}

/// As a power cut may leave a file.
fn ends_within_a_line(path: &str) -> io::Result<bool> {
    let (file, mut last) = (File::open(path)?, *b"\n");
    file.read_at(&mut last, file.metadata()?.len().saturating_sub(1))?;
    Ok(last != *b"\n")
}

/// As `write_all`, which would not tell how far it came.
fn pour(mut file: &File, rest: &mut &[u8]) -> io::Result<()> {
    while !rest.is_empty() {
        match file.write(rest) {
            Ok(0) => return Err(ErrorKind::WriteZero.into()),
            Ok(written) => *rest = rest.get(written..).unwrap_or_default(),
            Err(err) if err.kind() == ErrorKind::Interrupted => {}
            Err(err) => return Err(err),
        }
    }
    Ok(())
}
