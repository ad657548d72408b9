//! File system helpers for durable writes, with hooks for the simulated disks of tests.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use super::ballast;
use crate::os::private;

#[cfg(not(test))]
pub(super) use self::no_hooks::{before_read, before_rename, before_sync, before_write};
#[cfg(test)]
pub(super) use super::failing::before_read;
#[cfg(test)]
pub(super) use super::power::{before_rename, before_sync, before_write};

/// Turns a "not found" error into `None`.
pub(super) fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Syncs a directory. Without this, a power loss can undo the creation or renaming of a file.
pub(crate) fn sync_dir(dir: &Path) -> io::Result<()> {
    sync_with(dir, || File::open(dir)?.sync_all())
}

/// Runs `sync` for a file or directory, and notifies the simulated disk.
pub(crate) fn sync_with(path: &Path, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    before_sync(path);
    sync()
}

/// Syncs a file and evicts it from the page cache. After a failed fsync, the kernel marks unwritten
/// pages as clean and keeps serving them, which would hide what is really on disk.
pub(crate) fn evict_from_page_cache(path: &Path) -> io::Result<()> {
    let file = File::open(path)?;
    sync_with(path, || file.sync_data())?;
    // macOS has no such call.
    #[cfg(target_os = "linux")]
    rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed)?;
    Ok(())
}

/// Renames a file. The new name is durable once the directory is synced.
pub(crate) fn rename(from: &Path, to: &Path) -> io::Result<()> {
    before_rename(from, to);
    fs::rename(from, to)
}

/// No-op hooks for builds without tests.
#[cfg(not(test))]
#[expect(clippy::unnecessary_wraps, reason = "the hooks of tests can fail")]
mod no_hooks {
    use std::io;
    use std::path::Path;

    pub(crate) const fn before_sync(_: &Path) {}

    pub(crate) const fn before_rename(_: &Path, _: &Path) {}

    pub(crate) fn before_write(
        _: &Path,
        _: u64,
        _: usize,
        _old: impl FnOnce() -> io::Result<Vec<u8>>,
    ) -> io::Result<()> {
        Ok(())
    }

    pub(crate) fn before_read(_: &Path) -> io::Result<()> {
        Ok(())
    }
}

/// Creates a private directory, durably. Missing parents get the default mode: other services may
/// share them.
pub(crate) fn create_dir(dir: &Path) -> io::Result<()> {
    create_dir_with(dir, private::create_dir)
}

fn create_dir_with(dir: &Path, create: fn(&Path) -> io::Result<()>) -> io::Result<()> {
    if dir.is_dir() {
        return Ok(());
    }
    let parent = dir.parent().filter(|p| !p.as_os_str().is_empty());
    if let Some(parent) = parent {
        create_dir_with(parent, |parent| fs::create_dir(parent))?;
    }
    match create(dir) {
        Err(e) if e.kind() != io::ErrorKind::AlreadyExists => return Err(e),
        _ => {}
    }
    sync_dir(dir)?;
    sync_dir(parent.unwrap_or_else(|| Path::new(".")))
}

/// Writes a file so that after a crash there is either the old content or the new, never a mix.
pub(crate) fn replace_file(path: &Path, content: &[u8]) -> io::Result<()> {
    let temporary = path.with_extension("tmp");
    let file = ballast::retry(path, || {
        let mut file = private::create_file(&temporary)?;
        before_write(&temporary, 0, content.len(), || Ok(Vec::new()))?;
        file.write_all(content).map(|()| file)
    })?;
    sync_with(&temporary, || file.sync_all())?;
    drop(file);
    rename(&temporary, path)?;
    sync_dir(path.parent().unwrap_or_else(|| Path::new(".")))
}

/// Bytes that an unprivileged process can still write to the file system that holds `path`. None count
/// if it has too few free inodes for new log files and a snapshot.
pub(crate) fn free_bytes(path: &Path) -> io::Result<u64> {
    const INODES_MIN: u64 = 16;
    let stat = rustix::fs::statvfs(path)?;
    // File systems without a limit report no inodes at all.
    let lacks_inodes = stat.f_files > 0 && stat.f_ffree < INODES_MIN;
    Ok(if lacks_inodes { 0 } else { stat.f_bavail.saturating_mul(stat.f_frsize) })
}

/// Disk usage of the files under `path`. Files that are deleted during the scan count as 0.
pub(crate) fn bytes_on_disk(path: &Path) -> io::Result<u64> {
    let mut total = 0;
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        total += match if_found(entry.metadata())? {
            Some(meta) if meta.is_dir() => if_found(bytes_on_disk(&entry.path()))?.unwrap_or(0),
            Some(meta) => meta.blocks().saturating_mul(512),
            None => 0,
        };
    }
    Ok(total)
}

/// Whether `path` is a mount point, which cannot be renamed.
pub(super) fn is_mount_point(path: &Path) -> io::Result<bool> {
    let Some(meta) = if_found(fs::symlink_metadata(path))? else { return Ok(false) };
    // A bind mount within one file system has the same device number; only statx detects it.
    #[cfg(target_os = "linux")]
    if let Ok(stat) = rustix::fs::statx(
        rustix::fs::CWD,
        path,
        rustix::fs::AtFlags::SYMLINK_NOFOLLOW,
        rustix::fs::StatxFlags::empty(),
    ) && stat.stx_attributes_mask.contains(rustix::fs::StatxAttributes::MOUNT_ROOT)
    {
        return Ok(stat.stx_attributes.contains(rustix::fs::StatxAttributes::MOUNT_ROOT));
    }
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    Ok(meta.dev() != fs::metadata(parent.unwrap_or_else(|| Path::new(".")))?.dev())
}

/// Calls `visit` for each file under `path`. Skips those that are removed concurrently.
pub(super) fn for_each_file(path: &Path, visit: fn(&Path) -> io::Result<()>) -> io::Result<()> {
    let Some(entries) = if_found(fs::read_dir(path))? else { return Ok(()) };
    for entry in entries {
        let entry = entry?;
        if_found(match entry.file_type()? {
            kind if kind.is_dir() && entry.file_name() != "lost+found" => {
                for_each_file(&entry.path(), visit)
            }
            kind if kind.is_file() => visit(&entry.path()),
            _ => Ok(()),
        })?;
    }
    Ok(())
}

/// Whether a directory exists and is not empty.
pub(super) fn has_entries(dir: &Path) -> io::Result<bool> {
    let Some(mut entries) = if_found(fs::read_dir(dir))? else { return Ok(false) };
    Ok(entries.next().transpose()?.is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replacing_leaves_the_new_content_and_no_temporary() {
        let dir = tempfile::tempdir().unwrap();
        let nested = dir.path().join("a/b");
        create_dir(&nested).unwrap();
        create_dir(&nested).unwrap();
        let file = nested.join("f");
        replace_file(&file, b"one").unwrap();
        replace_file(&file, b"two").unwrap();
        assert_eq!(fs::read(&file).unwrap(), b"two");
        assert_eq!(fs::read_dir(&nested).unwrap().count(), 1);
    }

    #[test]
    fn reports_free_and_used_bytes() {
        let dir = tempfile::tempdir().unwrap();
        assert!(free_bytes(dir.path()).unwrap() > 0);
        assert!(!has_entries(dir.path()).unwrap());
        fs::create_dir(dir.path().join("d")).unwrap();
        fs::write(dir.path().join("d/f"), vec![1; 100_000]).unwrap();
        assert!(bytes_on_disk(dir.path()).unwrap() >= 100_000);
        assert!(has_entries(dir.path()).unwrap());
        assert!(!has_entries(&dir.path().join("none")).unwrap());
    }
}
