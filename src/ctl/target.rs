//! Where a snapshot goes that is taken home.

use std::ffi::OsStr;
use std::fs::{self, File, Metadata, OpenOptions, Permissions};
use std::io;
use std::os::fd::AsFd as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

use super::saved;

/// Stands for the standard output.
const OUTPUT: &str = "-";
/// As many links may lead to a file as Linux follows.
const LINKS_MAX: usize = 40;
/// An unfinished file that is so much older than a new one is written by nobody any more.
const ABANDONED_AFTER: Duration = Duration::from_hours(1);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Target {
    /// The standard output, by whatever name.
    Output,
    /// A device or a pipe: it can be written to, but not replaced.
    Stream(PathBuf),
    /// A file, whether it is there already or not.
    File(PathBuf),
}

impl Target {
    pub(super) fn of(path: &Path) -> io::Result<Target> {
        if is_output(path) {
            return Ok(Target::Output);
        }
        match fs::metadata(path) {
            Ok(found) if !found.is_file() => Ok(Target::Stream(path.to_path_buf())),
            Ok(_) if crate::raft::offline::is_stored(&fs::canonicalize(path)?) => Err(
                io::Error::other("it is a part of a replica's storage folder: name another file"),
            ),
            Err(err) if err.kind() != io::ErrorKind::NotFound => Err(err),
            _ => behind_links(path).map(Target::File),
        }
    }
}

/// Whether a path names the standard output of this process, as `-`, `/dev/stdout` or the file that it
/// was sent to.
pub(crate) fn is_output(path: &Path) -> bool {
    let here = |path| Ok::<_, io::Error>((fs::metadata(path)?, output()?));
    path == OsStr::new(OUTPUT)
        || here(path)
            .is_ok_and(|(named, output)| [named.dev(), named.ino()] == [output.dev(), output.ino()])
}

fn output() -> io::Result<Metadata> {
    File::from(io::stdout().as_fd().try_clone_to_owned()?).metadata()
}

/// The file that a link leads to, there or not: a link is to go on leading there.
pub(super) fn behind_links(path: &Path) -> io::Result<PathBuf> {
    let mut path = path.to_path_buf();
    for _ in 0..LINKS_MAX {
        let Ok(to) = fs::read_link(&path) else { return Ok(path) };
        path = path.parent().unwrap_or_else(|| Path::new("")).join(to);
    }
    Err(io::Error::other("too many links lead from one to the next"))
}

/// What a signal is to remove: the one file that this process has not finished.
static UNFINISHED: Mutex<Option<PathBuf>> = Mutex::new(None);

fn unfinished() -> MutexGuard<'static, Option<PathBuf>> {
    UNFINISHED.lock()
}

/// Removes what this process has begun to save and not finished: for who is about to end it.
pub fn drop_unfinished() {
    crate::raft::offline::drop_scratch();
    if let Some(path) = unfinished().take() {
        fs::remove_file(path).unwrap_or(());
    }
}

/// A file under a temporary name; removed unless it gets its own.
pub(super) struct Part {
    pub(super) file: File,
    pub(super) path: PathBuf,
}

impl Part {
    /// Begins a file that is to take the place of `target`, for the same readers.
    pub(super) fn beside(target: &Path) -> io::Result<Part> {
        let name = target.file_name().ok_or_else(|| io::Error::other("it names no file"))?;
        let mut part = name.to_owned();
        part.push(format!("{PART}{}", std::process::id()));
        let path = target.with_file_name(part);
        let replaced = fs::metadata(target).ok();
        let mut options = OpenOptions::new();
        options.create(true).truncate(true).write(true);
        if let Some(replaced) = &replaced {
            options.mode(replaced.mode());
        }
        let mut unfinished = unfinished();
        let file = options.open(&path)?;
        *unfinished = Some(path.clone());
        drop(unfinished);
        let part = Part { file, path };
        if let Some(replaced) = replaced {
            give_to_readers_of(&part.file, &replaced)?;
        }
        part.drop_abandoned(name).unwrap_or(());
        Ok(part)
    }

    /// Removes what others were killed over, each as long as the state: of this file, or of those that
    /// are named by the time.
    fn drop_abandoned(&self, name: &OsStr) -> io::Result<()> {
        let begun = self.file.metadata()?.modified()?;
        let by_time = saved::is_saved(name);
        for entry in fs::read_dir(folder_of(&self.path))? {
            let entry = entry?;
            let (other, written) = (entry.file_name(), entry.metadata()?.modified()?);
            let is_ours = finished_name(&other)
                .is_some_and(|other| other == name || by_time && saved::is_saved(other));
            let silent = begun.duration_since(written).unwrap_or_default();
            if is_ours && silent > ABANDONED_AFTER {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    }

    /// Gives the file its name, durably.
    pub(super) fn publish(&self, target: &Path) -> io::Result<()> {
        fs::rename(&self.path, target)?;
        File::open(folder_of(target))?.sync_all()
    }
}

/// Gives a file the owner and the mode of the one that it replaces.
pub(super) fn give_to_readers_of(file: &File, replaced: &Metadata) -> io::Result<()> {
    // Only root may give files away; to who may not, the file belonged already, or will.
    fchown(file, Some(replaced.uid()), Some(replaced.gid())).unwrap_or(());
    file.set_permissions(Permissions::from_mode(replaced.mode()))
}

/// Between the name of a file and the process that writes it.
const PART: &str = ".part-";

/// What a file is to be called that has a temporary name.
fn finished_name(name: &OsStr) -> Option<&OsStr> {
    let (finished, process) = name.to_str()?.rsplit_once(PART)?;
    process.bytes().all(|byte| byte.is_ascii_digit()).then_some(OsStr::new(finished))
}

pub(super) fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or_else(|| Path::new("."))
}

impl Drop for Part {
    fn drop(&mut self) {
        // Gone already if it was renamed.
        drop_unfinished();
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn links_are_followed_and_streams_are_not_files() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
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
            assert_eq!(Target::of(&at(name)).unwrap(), expected, "{name}");
        }
        assert!(Target::of(&at("round")).is_err());
        for output in ["-", "/dev/stdout", "/proc/self/fd/1"] {
            assert_eq!(Target::of(Path::new(output)).unwrap(), Target::Output, "{output}");
        }
    }

    #[test]
    fn what_a_replica_has_stored_is_not_written_over() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        fs::create_dir(at("raft-log")).unwrap();
        for (name, is_taken) in
            [("NOTES", true), ("IDENTITY", false), ("raft-log/1", false), ("backup", true)]
        {
            fs::write(at(name), "").unwrap();
            assert_eq!(Target::of(&at(name)).is_ok(), is_taken, "{name}");
        }
    }

    #[test]
    fn a_file_keeps_its_mode_and_what_was_abandoned_is_removed() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        fs::write(at("file"), "old").unwrap();
        fs::set_permissions(at("file"), Permissions::from_mode(0o600)).unwrap();
        let time = "quorumgate-2020-01-01T00-00-00Z.snapshot";
        for name in ["file.part-1", "file.part-x", "other.part-1", &format!("{time}.part-7")] {
            let file = File::create(at(name)).unwrap();
            let before = file.metadata().unwrap().modified().unwrap() - 2 * ABANDONED_AFTER;
            file.set_modified(before).unwrap();
        }
        fs::write(at("file.part-2"), "of one that is at it").unwrap();
        let names = || {
            let entries = fs::read_dir(folder.path()).unwrap();
            let mut names: Vec<_> =
                entries.map(|e| e.unwrap().file_name().into_string().unwrap()).collect();
            names.sort();
            names
        };
        let part = Part::beside(&at("file")).unwrap();
        part.publish(&at("file")).unwrap();
        drop(part);
        assert_eq!(fs::metadata(at("file")).unwrap().mode() & 0o7777, 0o600);
        assert_eq!(fs::read(at("file")).unwrap(), b"");
        let left = ["file", "file.part-2", "file.part-x", "other.part-1"].map(str::to_owned);
        let by_time = format!("{time}.part-7");
        assert_eq!(names(), [&left[..], &[by_time]].concat());

        let next = "quorumgate-2020-01-02T00-00-00Z.snapshot";
        drop(Part::beside(&at(next)).unwrap());
        assert_eq!(names(), left);
    }
}
