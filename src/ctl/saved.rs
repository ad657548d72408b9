//! Snapshot files that are named by the time, in a folder of their own.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use jiff::Timestamp;

use crate::time::clock::Clock;

const PREFIX: &str = "quorumgate-";
const SUFFIX: &str = ".snapshot";
/// How the time is written: it sorts, and is a name on every file system. `0` stands for any digit.
const TIME: &str = "0000-00-00T00-00-00Z";

/// The name of a file that is saved now.
pub(super) fn name() -> String {
    let now = Timestamp::from_nanosecond(i128::from(Clock::System.now().0)).unwrap_or_default();
    format!("{PREFIX}{}{SUFFIX}", now.strftime("%Y-%m-%dT%H-%M-%SZ"))
}

/// Whether [`name`] has made it.
pub(super) fn is_saved(name: &OsStr) -> bool {
    let time = name.to_str().and_then(|name| name.strip_prefix(PREFIX)?.strip_suffix(SUFFIX));
    time.is_some_and(|time| {
        let digits_as_0 = |byte: u8| if byte.is_ascii_digit() { b'0' } else { byte };
        time.bytes().map(digits_as_0).eq(TIME.bytes())
    })
}

/// The oldest first.
fn all(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let names = fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.file_name()));
    let mut names: Vec<OsString> = names.collect::<io::Result<_>>()?;
    names.retain(|name| is_saved(name));
    names.sort();
    Ok(names.into_iter().map(|name| folder.join(name)).collect())
}

/// The newest file, if there is any.
pub(super) fn newest(folder: &Path) -> io::Result<Option<PathBuf>> {
    Ok(all(folder)?.pop())
}

/// The oldest files, without which there are `count` including `new`. `new` stays, whatever the clock said.
pub(super) fn surplus(folder: &Path, new: &Path, count: usize) -> io::Result<Vec<PathBuf>> {
    let mut others = all(folder)?;
    others.retain(|path| path != new);
    others.truncate((others.len() + 1).saturating_sub(count));
    Ok(others)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_its_own_files_are_dropped_and_never_the_new_one() {
        let folder = tempfile::tempdir().unwrap();
        let time = |year: u32| format!("quorumgate-{year}-01-02T03-04-05Z.snapshot");
        let strangers = ["quorumgate-before.snapshot", "quorumgate-0.1.0.snapshot", "mine"];
        let (old, years) = (time(2001), [2002, 2003, 2004].map(time));
        for name in
            strangers.iter().copied().chain([old.as_str()]).chain(years.iter().map(String::as_str))
        {
            fs::write(folder.path().join(name), "").unwrap();
        }
        // Saved last, by a clock that was set back.
        for path in surplus(folder.path(), &folder.path().join(&old), 2).unwrap() {
            fs::remove_file(path).unwrap();
        }
        let mut left: Vec<_> =
            fs::read_dir(folder.path()).unwrap().map(|e| e.unwrap().file_name()).collect();
        left.sort();
        let mut expected: Vec<OsString> = strangers.map(OsString::from).to_vec();
        expected.extend([old, years[2].clone()].map(OsString::from));
        expected.sort();
        assert_eq!(left, expected);
        assert_eq!(newest(folder.path()).unwrap(), Some(folder.path().join(&years[2])));
        assert!(is_saved(OsStr::new(&name())));
    }
}
