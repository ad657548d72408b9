//! Simulated power loss for tests: a disk that loses unsynced writes.
//!
//! The files are real, in a directory on tmpfs. Each unsynced write is recorded on the writing thread,
//! with the bytes that it replaced. A power loss copies the directory and undoes writes in the copy:
//! none, all, all after some point, or individual 512-byte sectors (torn writes). Later changes to
//! the original directory are ignored.
//!
//! The model is more forgiving than a real disk: removals, new directories and new log files are
//! durable at once, and renames are not reordered with writes.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::testing::{Rng, copy_dir};

const SECTOR_BYTES: usize = 512;

/// The kind of crash, which determines the unsynced writes that are lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CrashKind {
    /// The process is killed; the kernel keeps all writes.
    Killed,
    /// All unsynced writes are lost.
    LosesAll,
    /// Unsynced writes after a random point are lost.
    LosesLast,
    /// Random sectors of the unsynced writes are lost.
    Tears,
}

impl CrashKind {
    pub(crate) const ALL: [CrashKind; 4] =
        [CrashKind::Killed, CrashKind::LosesAll, CrashKind::LosesLast, CrashKind::Tears];
}

/// An operation that is not durable yet.
#[derive(Debug, Clone)]
enum Unsynced {
    Wrote { path: PathBuf, offset: u64, len: usize, old: Vec<u8> },
    Renamed { from: PathBuf, to: PathBuf, replaced: Option<Vec<u8>> },
}

#[derive(Debug, Default)]
struct Disk {
    unsynced: Vec<Unsynced>,
    armed: Option<Armed>,
    /// Whether the power has been cut.
    is_off: bool,
}

/// A power loss that is scheduled after a number of further operations.
#[derive(Debug)]
struct Armed {
    operations: u64,
    cut: CrashKind,
    seed: u64,
    to: PathBuf,
}

thread_local! {
    /// The simulated disks by root directory. Keyed by string, because comparing paths is slow.
    static DISKS: RefCell<BTreeMap<OsString, Disk>> = const { RefCell::new(BTreeMap::new()) };
}

/// Starts simulating a disk at `root`.
pub(crate) fn watch(root: &Path) {
    DISKS.with_borrow_mut(|disks| disks.insert(root.into(), Disk::default()));
}

/// Stops simulating the disk at `root`.
pub(crate) fn forget(root: &Path) {
    DISKS.with_borrow_mut(|disks| disks.remove(root.as_os_str()));
}

/// Cuts the power now, and writes the surviving data to the directory `to`.
pub(crate) fn cut(root: &Path, to: &Path, cut: CrashKind, seed: u64) {
    DISKS.with_borrow_mut(|disks| {
        if let Some(disk) = disks.get_mut(root.as_os_str()) {
            disk.cut(root, to, cut, seed);
        }
    });
}

/// Schedules a [`cut`] after `operations` more disk operations.
pub(crate) fn arm(root: &Path, to: &Path, cut: CrashKind, seed: u64, operations: u64) {
    let armed = Armed { operations, cut, seed, to: to.to_path_buf() };
    DISKS.with_borrow_mut(|disks| {
        if let Some(disk) = disks.get_mut(root.as_os_str()) {
            disk.armed = Some(armed);
        }
    });
}

/// Cancels a scheduled cut.
pub(crate) fn disarm(root: &Path) {
    DISKS.with_borrow_mut(|disks| {
        if let Some(disk) = disks.get_mut(root.as_os_str()) {
            disk.armed = None;
        }
    });
}

/// Whether the power was cut, or `root` is not a simulated disk.
pub(crate) fn is_powered_off(root: &Path) -> bool {
    DISKS.with_borrow(|disks| disks.get(root.as_os_str()).is_none_or(|disk| disk.is_off))
}

/// Corrupts or removes a random file under `root`, and returns a description of the change.
pub(crate) fn corrupt_random_file(root: &Path, seed: u64) -> Option<String> {
    let mut rng = Rng(seed);
    let mut files = super::testing::files(root);
    files.retain(|file| fs::metadata(file).is_ok_and(|file| file.len() > 0));
    let chosen = rng.below(files.len().max(1) as u64);
    let file = files.get(usize::try_from(chosen).ok()?)?;
    Some(super::testing::corrupt_file(file, &mut rng))
}

/// Hook before a write: records the bytes that it overwrites, which `old` returns.
pub(super) fn before_write(
    path: &Path,
    offset: u64,
    len: usize,
    old: impl FnOnce() -> io::Result<Vec<u8>>,
) -> io::Result<()> {
    let mut result = Ok(());
    with_disk(path, |disk| match old() {
        Ok(old) => {
            let path = path.to_path_buf();
            disk.unsynced.push(Unsynced::Wrote { path, offset, len, old });
        }
        Err(e) => result = Err(e),
    });
    result
}

/// Hook before the sync of a file or directory: marks its pending operations as durable.
pub(super) fn before_sync(path: &Path) {
    with_disk(path, |disk| {
        let mut left: Vec<Unsynced> = Vec::new();
        for unsynced in disk.unsynced.drain(..) {
            match unsynced {
                Unsynced::Renamed { from, to, .. } if to.parent() == Some(path) => {
                    // The rename is durable from now on, even if the content is not.
                    for before in &mut left {
                        before.apply_rename(&from, &to);
                    }
                }
                other => left.push(other),
            }
        }
        left.retain(|unsynced| !matches!(unsynced, Unsynced::Wrote { path: p, .. } if p == path));
        disk.unsynced = left;
    });
}

/// Hook before a rename: records the file that it replaces.
pub(super) fn before_rename(from: &Path, to: &Path) {
    with_disk(to, |disk| {
        let from = from.to_path_buf();
        let replaced = fs::read(to).ok();
        disk.unsynced.push(Unsynced::Renamed { from, to: to.to_path_buf(), replaced });
    });
}

/// Runs `record` on the disk that holds `path`, unless a scheduled cut is due first.
fn with_disk(path: &Path, record: impl FnOnce(&mut Disk)) {
    DISKS.with_borrow_mut(|disks| {
        let Some((root, disk)) = disks.iter_mut().find(|(root, _)| is_below(path, root)) else {
            return;
        };
        if disk.is_off {
            return;
        }
        if let Some(armed) = &mut disk.armed {
            if armed.operations == 0 {
                let cut = armed.cut;
                let seed = armed.seed;
                let to = armed.to.clone();
                return disk.cut(Path::new(root), &to, cut, seed);
            }
            armed.operations -= 1;
        }
        record(disk);
    });
}

/// A faster [`Path::starts_with`], because every write and sync calls it.
fn is_below(path: &Path, root: &OsStr) -> bool {
    let rest = path.as_os_str().as_encoded_bytes().strip_prefix(root.as_encoded_bytes());
    rest.is_some_and(|rest| matches!(rest.first(), None | Some(b'/')))
}

impl Disk {
    fn cut(&mut self, root: &Path, to: &Path, cut: CrashKind, seed: u64) {
        if self.is_off {
            return;
        }
        self.is_off = true;
        copy_dir(root, to);
        let mut rng = Rng(seed);
        let count = self.unsynced.len() as u64;
        let kept = match cut {
            CrashKind::Killed => return,
            CrashKind::LosesAll => 0,
            CrashKind::LosesLast => rng.below(count + 1),
            CrashKind::Tears => count,
        };
        let mut moments: BTreeMap<(PathBuf, usize), u64> = BTreeMap::new();
        let mut unsynced = self.unsynced.clone();
        while let Some(last) = unsynced.pop() {
            let lost = unsynced.len() as u64 >= kept;
            match last {
                Unsynced::Wrote { path, offset, len, old } => {
                    let path = rebase(&path, root, to);
                    let number = unsynced.len() as u64;
                    undo_write(&path, offset, len, &old, |sector| {
                        // A sector holds its content from one point in time, never a mix.
                        let moment = moments.entry((path.clone(), sector));
                        let moment = *moment.or_insert_with(|| rng.below(count + 1));
                        lost || (cut == CrashKind::Tears && number >= moment)
                    });
                }
                Unsynced::Renamed { from, to: new, replaced } => {
                    if lost || (cut == CrashKind::Tears && rng.below(2) == 0) {
                        let (from, new) = (rebase(&from, root, to), rebase(&new, root, to));
                        // The file may have been removed since.
                        drop(fs::rename(&new, &from));
                        if let Some(replaced) = replaced {
                            fs::write(&new, replaced).unwrap();
                        }
                    } else {
                        for before in &mut unsynced {
                            before.apply_rename(&from, &new);
                        }
                    }
                }
            }
        }
    }
}

impl Unsynced {
    /// Updates the path of a recorded write after a rename.
    fn apply_rename(&mut self, from: &Path, to: &Path) {
        if let Unsynced::Wrote { path, .. } = self
            && let Ok(below) = path.strip_prefix(from)
        {
            *path = to.components().chain(below.components()).collect();
        }
    }
}

/// Maps a path under `root` to the same place under `to`.
fn rebase(path: &Path, root: &Path, to: &Path) -> PathBuf {
    to.join(path.strip_prefix(root).unwrap())
}

/// Restores the old bytes of each sector for which `lost` returns true. Bytes beyond the old end
/// become zeros, as in a preallocated file.
fn undo_write(
    path: &Path,
    offset: u64,
    len: usize,
    old: &[u8],
    mut lost: impl FnMut(usize) -> bool,
) {
    let Ok(mut content) = fs::read(path) else { return };
    let offset = usize::try_from(offset).unwrap();
    let end = (offset + len).min(content.len());
    let mut at = offset;
    while at < end {
        let next = ((at / SECTOR_BYTES + 1) * SECTOR_BYTES).min(end);
        if lost(at / SECTOR_BYTES) {
            for (index, byte) in content[at..next].iter_mut().enumerate() {
                *byte = old.get(at - offset + index).copied().unwrap_or(0);
            }
        }
        at = next;
    }
    fs::write(path, content).unwrap();
}

#[cfg(test)]
mod tests {
    use super::super::{fsutil, testing};
    use super::*;

    #[test]
    fn only_unsynced_data_is_lost() {
        let dir = testing::temp_dir();
        let (disk, left) = (dir.path().join("disk"), dir.path().join("left"));
        fs::create_dir(&disk).unwrap();
        watch(&disk);
        fsutil::replace_file(&disk.join("kept"), b"old").unwrap();
        let temporary = disk.join("new.tmp");
        before_write(&temporary, 0, 3, || Ok(Vec::new())).unwrap();
        fs::write(&temporary, b"new").unwrap();
        fsutil::rename(&temporary, &disk.join("kept")).unwrap();
        cut(&disk, &left, CrashKind::LosesAll, 1);
        assert!(is_powered_off(&disk));
        assert_eq!(fs::read(left.join("kept")).unwrap(), b"old");
        forget(&disk);
    }

    #[test]
    fn an_armed_disk_stops_between_two_operations() {
        let dir = testing::temp_dir();
        for operations in 0..4 {
            let disk = dir.path().join(format!("disk{operations}"));
            let left = dir.path().join(format!("left{operations}"));
            fs::create_dir(&disk).unwrap();
            watch(&disk);
            arm(&disk, &left, CrashKind::LosesAll, 1, operations);
            fsutil::replace_file(&disk.join("f"), b"content").unwrap();
            // Write, sync, rename, directory sync: the file is durable only after the last.
            cut(&disk, &left, CrashKind::LosesAll, 1);
            assert!(!left.join("f").exists(), "{operations}");
            forget(&disk);
        }
    }
}
