//! A replica's disk: its own file system on a loop device if possible, else a plain directory.

pub(crate) mod corrupt;

use std::fs::File;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::artifacts;
use crate::support::disk::{self, FreezeGuard};
use crate::support::tools;

/// Size of the sparse image; enough for any run.
const MEBIBYTES: u64 = 1024;
const FILLER: &str = "filler";
/// A disk that must stay full is refilled once this much is free.
const REFILL_BYTES: u64 = 1 << 20;

/// The disk of one replica.
pub(crate) struct Disk {
    dir: PathBuf,
    // Declared, and so dropped, before the file system, which cannot be unmounted while frozen.
    frozen: Option<FreezeGuard>,
    mounted: Option<disk::Disk>,
    /// How often the disk was refilled; `None` unless it must stay full.
    refills: Option<u32>,
}

impl Disk {
    /// Creates a disk at `dir`, on its own file system if `mounted`.
    pub(crate) fn new(dir: &Path, mounted: bool) -> Result<Disk, String> {
        std::fs::create_dir_all(dir).map_err(|err| err.to_string())?;
        let image = dir.with_extension("img");
        let mounted = mounted.then(|| disk::Disk::new(&image, dir, MEBIBYTES)).transpose()?;
        Ok(Disk { dir: dir.to_owned(), frozen: None, mounted, refills: None })
    }

    /// Checks that file systems can be mounted; the error names the missing prerequisite.
    pub(crate) fn can_mount() -> Result<(), String> {
        static TRIED: OnceLock<Result<(), String>> = OnceLock::new();
        TRIED.get_or_init(Disk::try_mount).clone()
    }

    fn try_mount() -> Result<(), String> {
        if !tools::is_root() {
            return Err("root".to_owned());
        }
        for tool in ["mkfs.ext4", "mount", "python3"] {
            if !tools::installed(tool) {
                return Err(tool.to_owned());
            }
        }
        let trial =
            artifacts::base_dir().join(format!("work-{}", std::process::id())).join("trial");
        Disk::new(&trial, true).map(drop)
    }

    /// The data directory (`--storage.path`).
    pub(crate) fn data(&self) -> PathBuf {
        self.dir.join("data")
    }

    /// A path on this disk, outside the data directory.
    pub(crate) fn sibling_path(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    /// The path for a backup of the data directory, on another disk.
    pub(crate) fn backup_path(&self) -> PathBuf {
        self.dir.with_extension("copy")
    }

    /// Deletes quarantined data if the disk is at least half full.
    pub(crate) fn delete_quarantined(&self) {
        if self.mounted.is_none() || self.is_frozen() || self.free_bytes() > MEBIBYTES << 19 {
            return;
        }
        for entry in std::fs::read_dir(self.data()).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.starts_with("set-aside-") || name.starts_with("state.damaged-") {
                drop(std::fs::remove_dir_all(entry.path()));
            }
        }
    }

    /// `major:minor` of the loop device.
    pub(crate) fn device(&self) -> Option<String> {
        let device = std::fs::metadata(&self.dir).ok()?.dev();
        Some(format!("{}:{}", device >> 8, device & 0xff))
    }

    /// Mounts the file system again after a power cut.
    pub(crate) fn power_on(&self) -> Result<(), String> {
        self.mounted.as_ref().map_or(Ok(()), disk::Disk::power_on)
    }

    /// Uses up all free space but `left` bytes.
    pub(crate) fn fill(&mut self, left: u64) -> Result<(), String> {
        // Writing to a frozen disk would block forever.
        self.unfreeze();
        disk::fill(&self.dir.join(FILLER), left).map_err(|err| err.to_string())
    }

    /// Fills the disk and keeps it full until `unfill`.
    pub(crate) fn keep_full(&mut self) -> Result<(), String> {
        self.fill(0)?;
        self.refills = Some(0);
        Ok(())
    }

    /// Refills a disk that must stay full.
    pub(crate) fn refill(&mut self) {
        let Some(refills) = self.refills.filter(|_| !self.is_frozen()) else { return };
        if self.free_bytes() >= REFILL_BYTES {
            // On failure, the next call tries again.
            drop(disk::fill(&self.dir.join(format!("{FILLER}-{refills}")), 0));
            self.refills = Some(refills + 1);
        }
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        disk::free_bytes(&self.dir)
    }

    pub(crate) fn unfill(&mut self) {
        self.unfreeze();
        for refill in 0..self.refills.take().unwrap_or(0) {
            drop(std::fs::remove_file(self.dir.join(format!("{FILLER}-{refill}"))));
        }
        // The filler is missing if creating it failed.
        if std::fs::remove_file(self.dir.join(FILLER)).is_ok() {
            // Without the fsync, a power cut would bring the filler back.
            drop(File::open(&self.dir).and_then(|dir| dir.sync_all()));
        }
    }

    /// Blocks all writes until `unfreeze`.
    pub(crate) fn freeze(&mut self) -> Result<(), String> {
        let mounted = self.mounted.as_ref().ok_or("a disk of its own")?;
        self.frozen = Some(mounted.freeze()?);
        Ok(())
    }

    pub(crate) fn is_frozen(&self) -> bool {
        self.frozen.is_some()
    }

    pub(crate) fn unfreeze(&mut self) {
        self.frozen = None;
    }

    /// Deletes the data directory.
    pub(crate) fn wipe(&mut self) -> Result<(), String> {
        self.unfreeze();
        let data = self.data();
        if !data.exists() {
            return Ok(());
        }
        std::fs::remove_dir_all(data).map_err(|err| err.to_string())
    }
}

/// Cuts the power of several disks at once.
pub(crate) fn cut_power(disks: &[&Disk]) -> Result<(), String> {
    disk::cut_power(&disks.iter().filter_map(|disk| disk.mounted.as_ref()).collect::<Vec<_>>())
}
