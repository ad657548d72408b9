//! What a file is that somebody has given, so that a mix-up is not called damage.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use crate::persistence::is_persistence_file;
use crate::storage::begins_snapshot;

use super::error::Error;

/// Enough to tell all kinds apart.
const HEAD_BYTES: u64 = 64;
/// How gzip, zstd, xz, bzip2 and zip begin.
const PACKED: [&[u8]; 5] = [b"\x1f\x8b", b"\x28\xb5\x2f\xfd", b"\xfd7zXZ", b"BZh", b"PK\x03\x04"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FileKind {
    Snapshot,
    Pushgateway,
    Empty,
    Folder,
    Packed,
    Scrape,
}

/// Whether a file is the persistence file of a Pushgateway.
pub(crate) fn is_pushgateway_file(path: &Path) -> bool {
    FileKind::of(path) == Some(FileKind::Pushgateway)
}

impl FileKind {
    /// `None`: whoever reads it says what is wrong.
    pub(super) fn of(path: &Path) -> Option<FileKind> {
        // What is read of a pipe would be gone.
        if !path.is_file() {
            return path.is_dir().then_some(FileKind::Folder);
        }
        let mut head = Vec::new();
        File::open(path).ok()?.take(HEAD_BYTES).read_to_end(&mut head).ok()?;
        let kinds = [
            (FileKind::Empty, head.is_empty()),
            (FileKind::Snapshot, begins_snapshot(&head)),
            (FileKind::Pushgateway, is_persistence_file(&head)),
            (FileKind::Packed, PACKED.iter().any(|magic| head.starts_with(magic))),
            (FileKind::Scrape, head.starts_with(b"# HELP ") || head.starts_with(b"# TYPE ")),
        ];
        kinds.into_iter().find_map(|(kind, is)| is.then_some(kind))
    }

    /// Refuses a file that is plainly of another kind.
    pub(super) fn check(self, path: &Path) -> Result<(), Error> {
        let Some(other) = FileKind::of(path).filter(|kind| *kind != self) else { return Ok(()) };
        let detail = match other {
            FileKind::Snapshot => {
                "it is a snapshot of quorumgate, not the persistence file of a Pushgateway; \
                 `quorumgate ctl snapshot restore` takes it"
            }
            FileKind::Pushgateway => {
                "it is the persistence file of a Pushgateway, not a snapshot; `quorumgate ctl snapshot \
                 restore` and `quorumgate ctl group import` take it"
            }
            FileKind::Empty => "it is empty",
            FileKind::Folder => "it is a folder, and a file is needed",
            FileKind::Packed => "it is compressed: unpack it first",
            FileKind::Scrape => "it holds metrics as text, not a stored state",
        };
        Err(Error::State { path: path.to_path_buf(), detail: detail.to_owned() })
    }
}
