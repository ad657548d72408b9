//! Timestamped snapshot files in a backup directory: naming and retention.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::recovery::offline::{cluster_of, inspect};
use crate::time::clock::{Clock, timestamp};

/// The file of `--separate-empty`.
pub(super) const EMPTY: &str = "empty.snapshot";
const PREFIX: &str = "quorumgate-";
const SUFFIX: &str = ".snapshot";
/// The timestamp pattern; `0` is any digit. It sorts by time and is valid on every file system.
const TIME: &str = "0000-00-00T00-00-00Z";

/// The file name for a snapshot taken now.
pub(in crate::ctl) fn name() -> String {
    let now = timestamp(Clock::System.now());
    format!("{PREFIX}{}{SUFFIX}", now.strftime("%Y-%m-%dT%H-%M-%SZ"))
}

/// Whether a file name has the form that [`name`] generates.
pub(super) fn is_timestamped(name: &OsStr) -> bool {
    let time = name.to_str().and_then(|name| name.strip_prefix(PREFIX)?.strip_suffix(SUFFIX));
    time.is_some_and(|time| {
        let digits_as_0 = |byte: u8| if byte.is_ascii_digit() { b'0' } else { byte };
        time.bytes().map(digits_as_0).eq(TIME.bytes())
    })
}

/// Lists the timestamped snapshots in `dir`, oldest first.
fn all(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let names = fs::read_dir(dir)?.map(|entry| entry.map(|entry| entry.file_name()));
    let mut names: Vec<OsString> = names.collect::<io::Result<_>>()?;
    names.retain(|name| is_timestamped(name));
    names.sort();
    Ok(names.into_iter().map(|name| dir.join(name)).collect())
}

/// The newest timestamped snapshot in `dir`, ignoring a cluster that has saved only empty ones, as
/// after a reinstallation. A corrupt file is not skipped, so that the restore reports it.
pub(in crate::ctl) fn newest(dir: &Path) -> io::Result<Option<PathBuf>> {
    let mut paths = all(dir)?;
    let Some(last) = paths.pop() else { return Ok(Some(dir.join(EMPTY)).filter(|it| it.exists())) };
    let Some(empty) = inspect(&last).ok().filter(|it| !it.has_client_data) else {
        return Ok(Some(last));
    };
    for path in paths.into_iter().rev() {
        match inspect(&path) {
            Ok(old) if !old.has_client_data => {}
            Ok(old) if old.summary.cluster == empty.summary.cluster => break,
            _ => return Ok(Some(path)),
        }
    }
    Ok(Some(last))
}

/// For each cluster but that of the file `current`, its newest snapshot in `dir` that has client data.
pub(super) fn last_of_other_clusters(dir: &Path, current: &Path) -> io::Result<Vec<PathBuf>> {
    let mut seen = vec![cluster_of(current)];
    let mut found = Vec::new();
    for path in all(dir)?.into_iter().rev() {
        let cluster = cluster_of(&path);
        if !seen.contains(&cluster) && inspect(&path).is_ok_and(|it| it.has_client_data) {
            seen.push(cluster);
            found.push(path);
        }
    }
    Ok(found)
}

/// The oldest snapshots to delete so that `count` remain, including `new`. Never returns `new`, even
/// if the clock was set back.
pub(super) fn surplus(dir: &Path, new: &Path, count: usize) -> io::Result<Vec<PathBuf>> {
    let mut others = all(dir)?;
    others.retain(|path| path != new);
    others.truncate((others.len() + 1).saturating_sub(count));
    Ok(others)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retention_spares_unrelated_files_and_the_new_snapshot() {
        let dir = tempfile::tempdir().unwrap();
        let time = |year: u32| format!("quorumgate-{year}-01-02T03-04-05Z.snapshot");
        let unrelated = ["quorumgate-before.snapshot", "quorumgate-0.1.0.snapshot", "mine"];
        let (old, years) = (time(2001), [2002, 2003, 2004].map(time));
        for name in
            unrelated.iter().copied().chain([old.as_str()]).chain(years.iter().map(String::as_str))
        {
            fs::write(dir.path().join(name), "").unwrap();
        }
        // `old` is the latest snapshot, saved after the clock was set back.
        for path in surplus(dir.path(), &dir.path().join(&old), 2).unwrap() {
            fs::remove_file(path).unwrap();
        }
        let mut left: Vec<_> =
            fs::read_dir(dir.path()).unwrap().map(|e| e.unwrap().file_name()).collect();
        left.sort();
        let mut expected: Vec<OsString> = unrelated.map(OsString::from).to_vec();
        expected.extend([old, years[2].clone()].map(OsString::from));
        expected.sort();
        assert_eq!(left, expected);
        assert_eq!(newest(dir.path()).unwrap(), Some(dir.path().join(&years[2])));
        assert!(is_timestamped(OsStr::new(&name())));
    }
}
