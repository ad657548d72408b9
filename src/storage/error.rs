//! Storage errors. Each displays as one line with the path, the cause and a remedy.

use std::path::{Path, PathBuf};
use std::{fmt, io};

/// The class of a storage error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The bytes on disk are not the bytes that were written.
    Corrupt,
    /// An I/O error: no space, no permission, a failing device.
    Io,
    /// A file or directory was removed or moved while the replica was running.
    Missing,
    /// Another process holds the lock.
    InUse,
    /// A newer version wrote the data in a format that this version cannot read.
    UnknownFormat,
    /// A mount point or a foreign file prevents replacing the data directory's content.
    Obstructed,
}

/// The file or directory that an error is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Subject {
    /// The data directory itself, or its lock.
    DataDir,
    /// The `IDENTITY` file.
    Identity,
    /// The Raft log: entries, vote and purge marker.
    RaftLog,
    /// The high-water mark that the Raft log is compared with.
    HighWater,
    /// The state database.
    State,
    /// A snapshot file.
    Snapshot,
    /// The `WITNESS` file.
    PeerIndexes,
    /// The `NOTES` file.
    Metadata,
}

/// The operation that failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Open,
    Read,
    Write,
    Sync,
}

/// A storage failure. It ends the current operation.
#[derive(Debug, thiserror::Error)]
#[error("{}", self.message())]
pub(crate) struct Error {
    pub(crate) kind: Kind,
    pub(crate) subject: Subject,
    pub(crate) action: Action,
    pub(crate) path: PathBuf,
    /// The underlying cause, on one line.
    pub(crate) detail: String,
    /// Whether the cause is a lack of disk space.
    pub(crate) is_disk_full: bool,
}

pub(super) fn is_disk_full(cause: &io::Error) -> bool {
    matches!(cause.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// The I/O error in an engine's error or panic message, unless corrupt data can cause it too: by
/// naming a missing file or an impossible offset, for example.
pub(super) fn io_cause(message: &str) -> Option<io::Error> {
    use io::ErrorKind::{
        AlreadyExists, FileTooLarge, InvalidInput, IsADirectory, NotADirectory, NotFound,
    };
    let (_, rest) =
        message.split_once("(os error ").or_else(|| message.split_once("Os { code: "))?;
    let cause = io::Error::from_raw_os_error(rest.split([')', ',']).next()?.parse().ok()?);
    let of_data =
        [AlreadyExists, FileTooLarge, InvalidInput, IsADirectory, NotADirectory, NotFound];
    (!of_data.contains(&cause.kind())).then_some(cause)
}

impl Error {
    pub(crate) fn corrupt(subject: Subject, path: &Path, detail: impl fmt::Display) -> Error {
        Error::new(Kind::Corrupt, subject, Action::Read, path, detail)
    }

    /// Creates an error for a mount point or foreign file at `path` in the data directory.
    pub(super) fn obstructed(path: &Path, detail: &str) -> Error {
        Error::new(Kind::Obstructed, Subject::DataDir, Action::Write, path, detail)
    }

    pub(crate) fn io(subject: Subject, action: Action, path: &Path, cause: &io::Error) -> Error {
        Error {
            is_disk_full: is_disk_full(cause),
            ..Error::new(Kind::Io, subject, action, path, cause)
        }
    }

    /// Returns a function that wraps an I/O error, for `map_err`.
    pub(super) fn wrap(
        subject: Subject,
        action: Action,
        path: &Path,
    ) -> impl Fn(io::Error) -> Error + Copy {
        move |cause| Error::io(subject, action, path, &cause)
    }

    pub(crate) fn new(
        kind: Kind,
        subject: Subject,
        action: Action,
        path: &Path,
        detail: impl fmt::Display,
    ) -> Error {
        let path = path.to_path_buf();
        let detail = one_line(detail);
        Error { kind, subject, action, path, detail, is_disk_full: false }
    }

    /// Whether the process must exit, because written data may not be on disk: a sync failed, or the
    /// directory is missing.
    pub(crate) fn is_fatal(&self) -> bool {
        self.action == Action::Sync || self.kind == Kind::Missing
    }

    fn message(&self) -> String {
        let action = self.action;
        let subject = self.subject;
        let problem = match self.kind {
            Kind::Corrupt => format!("{subject} is corrupt"),
            Kind::Io => format!("cannot {action} {subject}"),
            Kind::Missing => format!("{subject} is missing"),
            Kind::InUse => format!("{subject} is in use"),
            Kind::UnknownFormat => format!("{subject} has an unknown format"),
            Kind::Obstructed => format!("cannot replace the content of {subject}"),
        };
        format!("{problem}: {}: {}; {}", self.path.display(), self.detail, self.advice())
    }

    fn advice(&self) -> &'static str {
        match (self.kind, self.subject) {
            (Kind::Corrupt, Subject::State) => "it is rebuilt from the newest snapshot and the log",
            (Kind::Corrupt, Subject::Snapshot) => "an older snapshot is used if there is one",
            (Kind::Corrupt, _) => {
                "nothing was changed: restore the data directory from a backup, or move it away \
                 (and keep it) to start empty"
            }
            (Kind::Io, Subject::DataDir) => {
                "check --storage.path, the disk, its free space and its permissions, then restart"
            }
            (Kind::Io, _) => "check the disk, its free space and its permissions, then restart",
            (Kind::Missing, _) => {
                "move the directory back, or restore it from a backup, then restart"
            }
            (Kind::InUse, _) => "stop the other process or use another data directory",
            (Kind::UnknownFormat, _) => "start the version that wrote it or a newer one",
            (Kind::Obstructed, _) => "nothing was changed: move or unmount it, then retry",
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Subject::DataDir => "the data directory",
            Subject::Identity => "the replica's identity file",
            Subject::RaftLog => "the raft log",
            Subject::HighWater => "the high-water mark of the raft log",
            Subject::State => "the state database",
            Subject::Snapshot => "a snapshot",
            Subject::PeerIndexes => "the file of the peers' durable log indexes",
            Subject::Metadata => "the replica's metadata file",
        })
    }
}

impl fmt::Display for Action {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Action::Open => "open",
            Action::Read => "read",
            Action::Write => "write",
            Action::Sync => "sync",
        })
    }
}

/// Joins lines: errors of sled and raft-engine may have several, and a log record must have one.
fn one_line(text: impl fmt::Display) -> String {
    let text = text.to_string();
    if !text.contains(['\n', '\r']) {
        return text;
    }
    text.split(['\n', '\r']).map(str::trim).filter(|s| !s.is_empty()).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_has_path_cause_and_remedy() {
        let corrupt =
            Error::corrupt(Subject::HighWater, Path::new("/d/high-water"), "both\n slots");
        assert_eq!(
            corrupt.to_string(),
            "the high-water mark of the raft log is corrupt: /d/high-water: both slots; nothing \
             was changed: restore the data directory from a backup, or move it away (and keep it) \
             to start empty"
        );
        let full = io::Error::from_raw_os_error(28);
        let io = Error::io(Subject::RaftLog, Action::Sync, Path::new("/d"), &full).to_string();
        assert!(io.starts_with("cannot sync the raft log: /d: No space left on device"), "{io}");
        assert!(!io.contains('\n'));
    }
}
