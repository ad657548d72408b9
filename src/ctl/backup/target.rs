//! The destination of `ctl snapshot save`, and atomic replacement of the destination file.

use std::ffi::OsStr;
use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::fd::AsFd as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use parking_lot::Mutex;
use tempfile::{Builder, NamedTempFile};

use super::timestamped;
use crate::os::private;

/// The longest symlink chain to follow; the same limit as in Linux.
const LINKS_MAX: usize = 40;
/// A temporary file that has not been written for this long counts as abandoned.
const ABANDONED_AFTER: Duration = Duration::from_hours(1);

#[derive(Debug, PartialEq, Eq)]
pub(in crate::ctl) enum Target {
    /// Standard output, under any of its names.
    Stdout,
    /// A device or a pipe: it can be written to, but not replaced.
    Stream(PathBuf),
    /// A regular file, which may not exist yet.
    File(PathBuf),
}

impl Target {
    pub(super) fn from_path(path: &Path) -> io::Result<Target> {
        if is_stdout(path) {
            return Ok(Target::Stdout);
        }
        match fs::metadata(path) {
            Ok(found) if !found.is_file() => Ok(Target::Stream(path.to_path_buf())),
            Ok(_) if crate::recovery::offline::is_replica_file(&fs::canonicalize(path)?) => {
                Err(io::Error::other(
                    "the file is part of a replica's data directory: choose another path",
                ))
            }
            Err(err) if err.kind() != io::ErrorKind::NotFound => Err(err),
            _ => resolve_symlinks(path).map(Target::File),
        }
    }
}

/// Whether `path` is this process's standard output: `-`, `/dev/stdout`, or the file that it is
/// redirected to.
pub(crate) fn is_stdout(path: &Path) -> bool {
    let is_same_file = || {
        let named = fs::metadata(path)?;
        let stdout = File::from(io::stdout().as_fd().try_clone_to_owned()?).metadata()?;
        io::Result::Ok([named.dev(), named.ino()] == [stdout.dev(), stdout.ino()])
    };
    path == OsStr::new("-") || is_same_file().unwrap_or(false)
}

/// Follows symlinks to the final path, which need not exist, so that a rename keeps the links intact.
pub(in crate::ctl) fn resolve_symlinks(path: &Path) -> io::Result<PathBuf> {
    let mut path = path.to_path_buf();
    for _ in 0..LINKS_MAX {
        let Ok(to) = fs::read_link(&path) else { return Ok(path) };
        path = path.parent().unwrap_or_else(|| Path::new("")).join(to);
    }
    Err(io::Error::other("too many levels of symbolic links"))
}

/// The last temporary file, to be removed if a signal ends the process.
static UNFINISHED: Mutex<Option<PathBuf>> = Mutex::new(None);

/// Removes this process's unfinished temporary files. Call it before exiting on a signal.
pub(crate) fn drop_unfinished() {
    crate::recovery::offline::remove_temp_copies();
    if let Some(path) = UNFINISHED.lock().take() {
        fs::remove_file(path).unwrap_or(());
    }
}

/// Creates a temporary file next to `target`: private, or with the owner and mode of `target`.
pub(super) fn create_beside(target: &Path) -> io::Result<NamedTempFile> {
    let name = target.file_name().ok_or_else(|| io::Error::other("the path has no file name"))?;
    // Only digits, which tell an abandoned file from one of the user.
    let mut part = name.to_owned();
    part.push(format!("{PART}{}", rand::random_range(0..10_000_000)));
    let mode = Permissions::from_mode(private::restrict(target, 0o666));
    let mut unfinished = UNFINISHED.lock();
    let part = Builder::new()
        .prefix(&part)
        .rand_bytes(0)
        .permissions(mode)
        .tempfile_in(parent_dir(target))?;
    *unfinished = Some(part.path().to_owned());
    drop(unfinished);
    if let Ok(replaced) = fs::metadata(target) {
        copy_owner_and_mode(part.as_file(), &replaced)?;
    }
    remove_abandoned(&part, name).unwrap_or(());
    Ok(part)
}

/// Removes temporary files left by killed processes, since each can be as large as a snapshot:
/// those for `name` and, if `name` is timestamped, those for any timestamped snapshot.
fn remove_abandoned(part: &NamedTempFile, name: &OsStr) -> io::Result<()> {
    let now = part.as_file().metadata()?.modified()?;
    let timestamped = timestamped::is_timestamped(name);
    for entry in fs::read_dir(parent_dir(part.path()))? {
        let entry = entry?;
        let other = entry.file_name();
        let written = entry.metadata()?.modified()?;
        let is_ours = finished_name(&other).is_some_and(|other| {
            other == name || timestamped && timestamped::is_timestamped(other)
        });
        let idle = now.duration_since(written).unwrap_or_default();
        if is_ours && idle > ABANDONED_AFTER {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// Renames a temporary file to `target` and syncs the directory.
pub(super) fn publish(part: NamedTempFile, target: &Path) -> io::Result<()> {
    part.persist(target)?;
    File::open(parent_dir(target))?.sync_all()
}

/// Gives a file the owner and the mode of the one that it replaces.
pub(in crate::ctl) fn copy_owner_and_mode(file: &File, replaced: &Metadata) -> io::Result<()> {
    // Only root can change the owner. For other users this fails, and the file stays theirs.
    fchown(file, Some(replaced.uid()), Some(replaced.gid())).unwrap_or(());
    file.set_permissions(Permissions::from_mode(replaced.mode()))
}

/// Separates the final name from the random number in a temporary file's name.
const PART: &str = ".part-";

/// The final name of a temporary file, or `None` if `name` is not a temporary name.
fn finished_name(name: &OsStr) -> Option<&OsStr> {
    let (finished, number) = name.to_str()?.rsplit_once(PART)?;
    number.bytes().all(|byte| byte.is_ascii_digit()).then_some(OsStr::new(finished))
}

/// The directory that contains `path`; `.` for a bare file name.
pub(in crate::ctl) fn parent_dir(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or_else(|| Path::new("."))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn links_are_followed_and_streams_are_not_files() {
        let dir = tempfile::tempdir().unwrap();
        let at = |name: &str| dir.path().join(name);
        fs::write(at("file"), "").unwrap();
        symlink("file", at("link")).unwrap();
        symlink(at("link"), at("second")).unwrap();
        symlink("nothing-yet", at("dangling")).unwrap();
        symlink("round", at("round")).unwrap();
        symlink("/dev/zero", at("zero")).unwrap();
        for (name, expected) in [
            ("new", Target::File(at("new"))),
            ("file", Target::File(at("file"))),
            ("link", Target::File(at("file"))),
            ("second", Target::File(at("file"))),
            ("dangling", Target::File(at("nothing-yet"))),
            ("zero", Target::Stream(at("zero"))),
        ] {
            assert_eq!(Target::from_path(&at(name)).unwrap(), expected, "{name}");
        }
        assert!(Target::from_path(&at("round")).is_err());
        for output in ["-", "/dev/stdout", "/proc/self/fd/1"] {
            assert_eq!(Target::from_path(Path::new(output)).unwrap(), Target::Stdout, "{output}");
        }
    }

    #[test]
    fn files_of_a_data_directory_are_not_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let at = |name: &str| dir.path().join(name);
        fs::create_dir(at("raft-log")).unwrap();
        for (name, is_allowed) in
            [("NOTES", true), ("IDENTITY", false), ("raft-log/1", false), ("backup", true)]
        {
            fs::write(at(name), "").unwrap();
            assert_eq!(Target::from_path(&at(name)).is_ok(), is_allowed, "{name}");
        }
    }

    #[test]
    fn the_mode_is_kept_and_abandoned_temp_files_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        let at = |name: &str| dir.path().join(name);
        fs::write(at("file"), "old").unwrap();
        fs::set_permissions(at("file"), Permissions::from_mode(0o600)).unwrap();
        let time = "quorumgate-2020-01-01T00-00-00Z.snapshot";
        for name in ["file.part-1", "file.part-x", "other.part-1", &format!("{time}.part-7")] {
            let file = File::create(at(name)).unwrap();
            let before = file.metadata().unwrap().modified().unwrap() - 2 * ABANDONED_AFTER;
            file.set_modified(before).unwrap();
        }
        fs::write(at("file.part-2"), "still being written").unwrap();
        let names = || {
            let entries = fs::read_dir(dir.path()).unwrap();
            let mut names: Vec<_> =
                entries.map(|e| e.unwrap().file_name().into_string().unwrap()).collect();
            names.sort();
            names
        };
        publish(create_beside(&at("file")).unwrap(), &at("file")).unwrap();
        assert_eq!(fs::metadata(at("file")).unwrap().mode() & 0o7777, 0o600);
        assert_eq!(fs::read(at("file")).unwrap(), b"");
        let left = ["file", "file.part-2", "file.part-x", "other.part-1"].map(str::to_owned);
        let timestamped = format!("{time}.part-7");
        assert_eq!(names(), [&left[..], &[timestamped]].concat());

        let next = "quorumgate-2020-01-02T00-00-00Z.snapshot";
        drop(create_beside(&at(next)).unwrap());
        assert_eq!(names(), left);
    }
}
