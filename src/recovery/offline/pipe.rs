//! Lets a pipe stand in for an input file, which verifying and restoring read several times.

use std::fs::{self, File};
use std::io::{self, IsTerminal as _, Read as _};
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::path::{Path, PathBuf};

use super::error::Error;
use super::file_kind::{FileKind, HEAD_BYTES};

const BYTES_MAX: u64 = 4 << 30;

/// Calls `read` with `path` or, if that is `-`, a pipe or a device, with a copy of its content.
pub(super) fn as_file<T>(
    path: &Path,
    read: impl FnOnce(&Path) -> Result<T, Error>,
) -> Result<T, Error> {
    let (name, input) = if path == "-" || path == "/dev/stdin" {
        (Path::new("standard input"), io::stdin().as_fd().try_clone_to_owned().map(File::from))
    } else if fs::metadata(path).is_ok_and(|found| !found.is_file() && !found.is_dir()) {
        (path, File::open(path))
    } else {
        return read(path);
    };
    let unusable = |detail| Error::State { path: name.to_path_buf(), detail };
    let copy = input.and_then(copy_to_memory).map_err(|err| unusable(err.to_string()))?;
    read(&path_of(&copy)).map_err(|err| match err {
        Error::Snapshot(err) => unusable(err.detail),
        Error::State { detail, .. } => unusable(detail),
        other => other,
    })
}

fn copy_to_memory(input: File) -> io::Result<File> {
    if input.is_terminal() {
        return Err(io::Error::other("it is a terminal; pipe a backup into the command"));
    }
    let mut copy = memory_file()?;
    let mut input = input.take(BYTES_MAX);
    io::copy(&mut input.by_ref().take(HEAD_BYTES), &mut copy)?;
    // The first bytes suffice to reject anything else, which may be endless.
    if matches!(FileKind::detect(&path_of(&copy)), Some(FileKind::Snapshot | FileKind::Pushgateway))
    {
        io::copy(&mut input, &mut copy)?;
    }
    if input.limit() == 0 {
        return Err(io::Error::other("a pipe is limited to 4 GiB; save it to a file first"));
    }
    Ok(copy)
}

/// Not a temporary file: a container may have no writable directory.
fn memory_file() -> io::Result<File> {
    #[cfg(target_os = "linux")]
    if Path::new("/proc/self/fd").exists() {
        return Ok(rustix::fs::memfd_create("backup", rustix::fs::MemfdFlags::CLOEXEC)?.into());
    }
    Err(io::Error::other("reading a pipe needs Linux with /proc; save it to a file first"))
}

fn path_of(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}
