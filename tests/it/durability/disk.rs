//! Loop-mounted file systems that last for one test.

use std::ops::Deref;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::harness::print_uncaptured;
use crate::support::disk;
use crate::support::tools::run;

/// Blocks in the smallest ext4 journal.
const JOURNAL_BLOCKS: usize = 1024;

/// A mounted file system and the temporary directory that holds its image.
pub(crate) struct Disk {
    disk: disk::Disk,
    image_dir: ImageDir,
}

/// A temporary directory, optionally with a tmpfs in it.
pub(super) struct ImageDir(TempDir);

impl Disk {
    /// Creates a file system of `mebibytes`. Prints why and returns `None` if mounting is not allowed.
    pub(crate) fn new(mebibytes: u64) -> Option<Disk> {
        let image_dir = ImageDir::new();
        Disk::mount(&image_dir.0.path().join("image"), image_dir, mebibytes)
    }

    /// Creates a thin-provisioned file system with only `real` MiB of backing store. Once
    /// [`Disk::backing`] is full, writes fail although the file system reports free space.
    pub(crate) fn thin(mebibytes: u64, real: u64) -> Option<Disk> {
        let image_dir = ImageDir::with_tmpfs(real)?;
        let backing = image_dir.backing();
        let disk = Disk::mount(&backing.join("image"), image_dir, mebibytes)?;
        // Cycle through the journal once, so that all its blocks are allocated.
        for _ in 0..JOURNAL_BLOCKS {
            let file = std::fs::File::create(disk.dir.join("round")).unwrap();
            file.set_len(1).unwrap();
            file.sync_all().unwrap();
        }
        Some(disk)
    }

    fn mount(image: &Path, image_dir: ImageDir, mebibytes: u64) -> Option<Disk> {
        let disk = disk::Disk::new(image, &image_dir.0.path().join("mnt"), mebibytes);
        Some(Disk { disk: disk.map_err(|why| print_uncaptured(&why)).ok()?, image_dir })
    }

    /// The tmpfs that backs a thin disk.
    pub(crate) fn backing(&self) -> PathBuf {
        self.image_dir.backing()
    }
}

impl Deref for Disk {
    type Target = disk::Disk;

    fn deref(&self) -> &disk::Disk {
        &self.disk
    }
}

impl ImageDir {
    fn new() -> ImageDir {
        ImageDir(tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap())
    }

    /// Mounts a tmpfs at [`ImageDir::backing`]. Unlike ext4, it keeps no blocks back for root.
    pub(super) fn with_tmpfs(mebibytes: u64) -> Option<ImageDir> {
        let image_dir = ImageDir::new();
        let (backing, size) = (image_dir.backing(), format!("size={mebibytes}m"));
        std::fs::create_dir(&backing).unwrap();
        let mounted =
            run("mount", &["-t", "tmpfs", "-o", &size, "tmpfs", &backing.display().to_string()]);
        mounted.map_err(|why| print_uncaptured(&why)).ok().map(|_| image_dir)
    }

    pub(super) fn backing(&self) -> PathBuf {
        self.0.path().join("backing")
    }
}

impl Drop for ImageDir {
    fn drop(&mut self) {
        if self.backing().exists() {
            let _unmounted = run("umount", &["-l", &self.backing().display().to_string()]);
        }
    }
}
