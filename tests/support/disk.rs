//! Loop-device file systems with injectable faults: power loss, a full disk and hanging writes.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::{FallocateFlags, fallocate, statvfs};

use super::tools::run;
use super::{eventually, root};

/// The file system's block size, the smallest allocation.
const BLOCK: u64 = 4096;

/// An ext4 file system in an image file, mounted until it is dropped.
pub(crate) struct Disk {
    image: PathBuf,
    /// The mount point.
    pub(crate) dir: PathBuf,
}

impl Disk {
    /// Creates a sparse image of the given size, formats it and mounts it at `dir`.
    pub(crate) fn new(image: &Path, dir: &Path, mebibytes: u64) -> Result<Disk, String> {
        let disk = Disk { image: image.to_owned(), dir: dir.to_owned() };
        let file = File::create(image).and_then(|file| file.set_len(mebibytes << 20));
        file.and_then(|()| std::fs::create_dir_all(dir)).map_err(|err| err.to_string())?;
        // Without reserved blocks, so that root cannot keep writing to a full file system.
        run("mkfs.ext4", &["-q", "-F", "-m", "0", &image.display().to_string()])?;
        disk.mount()?;
        Ok(disk)
    }

    fn mount(&self) -> Result<(), String> {
        let (image, dir) = (self.image.display().to_string(), self.mount_point());
        run("mount", &["-o", "loop", &image, &dir]).map(drop)
    }

    fn mount_point(&self) -> String {
        self.dir.display().to_string()
    }

    /// Remounts the file system after a power cut, which replays its journal.
    pub(crate) fn power_on(&self) -> Result<(), String> {
        // The kernel may still be closing the files of a process that has just exited.
        let unmounted =
            eventually(Duration::from_secs(10), || run("umount", &[&self.mount_point()]).ok());
        unmounted.ok_or_else(|| format!("{} is still mounted", self.mount_point()))?;
        self.mount()
    }

    /// Blocks all writes until the returned guard is dropped.
    pub(crate) fn freeze(&self) -> Result<FreezeGuard, String> {
        run("fsfreeze", &["--freeze", &self.mount_point()])?;
        Ok(FreezeGuard(self.mount_point()))
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // Unmount lazily: a process left behind by a failed test must not keep the mount.
        let _unmounted = run("umount", &["-l", &self.mount_point()]);
        drop(std::fs::remove_file(&self.image));
    }
}

/// Cuts the power of several disks at once. Unsynced data is lost, and the disks are unusable until
/// `power_on`.
pub(crate) fn cut_power(disks: &[&Disk]) -> Result<(), String> {
    let script = root().join("tests/support/power_cut.py").display().to_string();
    let dirs: Vec<String> = disks.iter().map(|disk| disk.mount_point()).collect();
    let dirs = dirs.iter().map(String::as_str);
    run("python3", &[script.as_str()].into_iter().chain(dirs).collect::<Vec<_>>()).map(drop)
}

/// Keeps a file system frozen until dropped. A process that is blocked writing to it cannot be killed.
pub(crate) struct FreezeGuard(String);

impl Drop for FreezeGuard {
    fn drop(&mut self) {
        let _thawed = run("fsfreeze", &["--unfreeze", &self.0]);
    }
}

/// Free space on the file system that holds `dir`.
pub(crate) fn free_bytes(dir: &Path) -> u64 {
    statvfs(dir).map_or(0, |stat| stat.f_bavail * stat.f_frsize)
}

/// Creates a file that fills its file system until only `left` bytes are free.
pub(crate) fn fill(file: &Path, left: u64) -> std::io::Result<()> {
    let (filler, mut length, mut max_size) = (File::create(file)?, 0, u64::MAX);
    loop {
        let dir = file.parent().unwrap_or(file);
        let size = free_bytes(dir).saturating_sub(left).min(max_size);
        if size < BLOCK {
            return Ok(());
        }
        match fallocate(&filler, FallocateFlags::empty(), length, size) {
            Ok(()) => length += size,
            // Metadata needs space too, so retry with smaller allocations.
            Err(_) => max_size = size / 2,
        }
    }
}
