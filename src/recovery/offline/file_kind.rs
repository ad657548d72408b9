//! Detects the type of an input file, so that the wrong kind of file is not reported as corrupt.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use super::error::Error;
use crate::persistence::is_persistence_file;
use crate::storage::is_snapshot_start;

/// Enough bytes to distinguish all kinds.
pub(super) const HEAD_BYTES: u64 = 64;
/// The magic bytes of gzip, zstd, xz, bzip2 and zip.
const COMPRESSED_MAGIC: [&[u8]; 5] =
    [b"\x1f\x8b", b"\x28\xb5\x2f\xfd", b"\xfd7zXZ", b"BZh", b"PK\x03\x04"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FileKind {
    Snapshot,
    Pushgateway,
    Empty,
    Directory,
    Compressed,
    /// Metrics in the text format, such as a saved scrape.
    Scrape,
}

/// Whether a file is the persistence file of a Pushgateway.
pub(crate) fn is_pushgateway_file(path: &Path) -> bool {
    FileKind::detect(path) == Some(FileKind::Pushgateway)
}

impl FileKind {
    /// Detects the kind from the first bytes. `None` if the file is unreadable or not recognized.
    pub(super) fn detect(path: &Path) -> Option<FileKind> {
        // Reading from a pipe would consume its data.
        if !path.is_file() {
            return path.is_dir().then_some(FileKind::Directory);
        }
        let mut head = Vec::new();
        File::open(path).ok()?.take(HEAD_BYTES).read_to_end(&mut head).ok()?;
        let kinds = [
            (FileKind::Empty, head.is_empty()),
            (FileKind::Snapshot, is_snapshot_start(&head)),
            (FileKind::Pushgateway, is_persistence_file(&head)),
            (FileKind::Compressed, COMPRESSED_MAGIC.iter().any(|magic| head.starts_with(magic))),
            (FileKind::Scrape, head.starts_with(b"# HELP ") || head.starts_with(b"# TYPE ")),
        ];
        kinds.into_iter().find_map(|(kind, is)| is.then_some(kind))
    }

    /// Rejects a file that is recognizably of another kind.
    pub(super) fn check(self, path: &Path) -> Result<(), Error> {
        let Some(other) = FileKind::detect(path).filter(|kind| *kind != self) else {
            return Ok(());
        };
        let detail = match other {
            FileKind::Snapshot => {
                "it is a snapshot of quorumgate, not the persistence file of a Pushgateway; \
                 use `quorumgate ctl snapshot restore`"
            }
            FileKind::Pushgateway => {
                "it is the persistence file of a Pushgateway, not a snapshot; use `quorumgate ctl snapshot \
                 restore` or `quorumgate ctl group import`"
            }
            FileKind::Empty => "it is empty",
            FileKind::Directory => "it is a directory, not a file",
            FileKind::Compressed => "it is compressed: unpack it first",
            FileKind::Scrape => "it holds metrics as text, not a stored state",
        };
        Err(Error::State { path: path.to_path_buf(), detail: detail.to_owned() })
    }
}
