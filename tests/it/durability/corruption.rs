//! Corruption of each file on disk is either repaired or fails startup with one error, never ignored.

use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::load::Ledger;
use super::{FLAGS, check, exposed_state, push_some, try_start};
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::{eventually, print_uncaptured};
use crate::support::files_below;
use crate::support::tools::copy_dir;

/// A way to corrupt a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Corruption {
    FlippedBit,
    ZeroedPage,
    Truncated,
    Removed,
}

/// The outcome of one trial.
#[derive(Debug, Clone, Copy)]
enum Outcome {
    Repaired,
    Rejected,
    Untouched,
}

const CORRUPTIONS: &[Corruption] =
    &[Corruption::FlippedBit, Corruption::ZeroedPage, Corruption::Truncated, Corruption::Removed];

/// Offsets in the file, in tenths of its length.
const OFFSETS: &[u64] = &[0, 3, 6, 9];

/// How the process exited before the file was corrupted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Exit {
    /// Killed with pushes in flight.
    KilledUnderLoad,
    /// Killed after every push was acknowledged.
    Killed,
    Stopped,
}

/// The state that every successful start must expose.
enum Expected {
    /// Exactly this scrape and this API response.
    All((String, String)),
    /// The acknowledged pushes. Others may be lost with the tail of the log.
    Acknowledged(Ledger),
}

#[test]
#[ignore = "slow"]
fn log_corruption_is_never_silent() {
    let exits = [Exit::KilledUnderLoad, Exit::Killed, Exit::Stopped];
    run_corruption_trials(|name| name.contains("/raft-log/"), &exits, false);
}

#[test]
#[ignore = "slow"]
fn high_water_mark_corruption_is_never_silent() {
    run_corruption_trials(|name| name.contains("high-water"), EXITS, false);
}

#[test]
#[ignore = "slow"]
fn state_database_corruption_is_repaired() {
    run_corruption_trials(|name| name.contains("/state/"), EXITS, true);
}

#[test]
#[ignore = "slow"]
fn state_mark_corruption_is_repaired() {
    run_corruption_trials(|name| name.ends_with("/state-mark"), EXITS, true);
}

#[test]
#[ignore = "slow"]
fn corruption_of_the_newest_snapshot_is_repaired() {
    run_corruption_trials(|name| name.contains("/snapshots/"), EXITS, true);
}

#[test]
#[ignore = "slow"]
fn identity_corruption_is_never_silent() {
    run_corruption_trials(|name| name.ends_with("/IDENTITY"), EXITS, false);
}

/// The exits tested for files other than the log. Even unacknowledged pushes must survive these.
const EXITS: &[Exit] = &[Exit::KilledUnderLoad, Exit::Stopped];

/// Fills a data directory, then corrupts each matching file in each way, one trial at a time.
fn run_corruption_trials(matches: impl Fn(&str) -> bool, exits: &[Exit], must_repair: bool) {
    let mut outcomes = [0; 3];
    for exit in exits {
        let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let ledger = prepare(dir.path(), *exit);
        let pristine = dir.path().join("data");
        let files = largest(files_below(&pristine), &matches);
        assert!(!files.is_empty(), "no file matches");
        let in_log = files.iter().any(|file| file.starts_with(pristine.join("raft-log")));
        let expected = match exit {
            Exit::KilledUnderLoad if in_log => Expected::Acknowledged(ledger),
            _ => Expected::All(intact_state(&pristine, &ledger)),
        };
        for file in files {
            for corruption in CORRUPTIONS {
                let offsets =
                    if *corruption == Corruption::Removed { &OFFSETS[..1] } else { OFFSETS };
                for offset in offsets {
                    let relative_path = file.strip_prefix(&pristine).unwrap();
                    let outcome = trial(
                        &pristine,
                        relative_path,
                        *corruption,
                        *offset,
                        &expected,
                        must_repair,
                    );
                    outcomes[outcome as usize] += 1;
                }
            }
        }
    }
    let [repaired, rejected, untouched] = outcomes;
    assert!(repaired + rejected > 0, "none of {untouched} trials changed anything");
    print_uncaptured(&format!(
        "corruption: {repaired} repaired, {rejected} rejected, {untouched} changed nothing"
    ));
}

/// Creates a data directory with acknowledged pushes, a few snapshots and a log.
fn prepare(dir: &Path, exit: Exit) -> Ledger {
    let mut server = Server::start_in(dir, FLAGS);
    let load = push_some(&server, Ledger::default(), 150);
    // On a busy machine, the first snapshot may take longer than the pushes.
    eventually(WAIT_TIMEOUT, "two snapshots", || {
        let names = std::fs::read_dir(dir.join("data/snapshots")).ok()?;
        let complete = names.filter(|name| {
            let path = name.as_ref().unwrap().path();
            path.extension().is_some_and(|extension| extension == "snapshot")
        });
        (complete.count() >= 2).then_some(())
    });
    if exit == Exit::KilledUnderLoad {
        server.kill();
        return load.finish();
    }
    let ledger = load.finish();
    if exit == Exit::Stopped {
        server.signal("TERM");
        assert!(server.wait().success());
    }
    server.kill();
    ledger
}

/// The state that a replica exposes when started on an intact copy.
fn intact_state(pristine: &Path, ledger: &Ledger) -> (String, String) {
    let copy = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    copy_dir(pristine, &copy.path().join("data")).unwrap();
    let server = Server::start_in(copy.path(), FLAGS);
    check(&server, ledger);
    exposed_state(&server)
}

fn trial(
    pristine: &Path,
    relative_path: &Path,
    corruption: Corruption,
    offset: u64,
    expected: &Expected,
    must_repair: bool,
) -> Outcome {
    let copy = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let data = copy.path().join("data");
    copy_dir(pristine, &data).unwrap();
    if !corrupt(&data.join(relative_path), corruption, offset) {
        return Outcome::Untouched;
    }
    let what = format!("{corruption:?} at {offset}/10 of {}", relative_path.display());
    match try_start(copy.path()) {
        Ok(server) => {
            match expected {
                Expected::All(before) => {
                    assert!(exposed_state(&server) == *before, "{what} is silent");
                }
                Expected::Acknowledged(ledger) => check(&server, ledger),
            }
            Outcome::Repaired
        }
        Err(error) => {
            assert!(!must_repair, "{what} must be repaired, but: {error}");
            let lowercase = error.to_lowercase();
            assert!(
                ["damaged", "corrupt", "missing", "lost", "ends"]
                    .iter()
                    .any(|word| lowercase.contains(word)),
                "{what}: the error does not name the problem: {error}"
            );
            assert!(
                ["restore", "move"].iter().any(|word| lowercase.contains(word)),
                "{what}: the error does not name a remedy: {error}"
            );
            assert!(
                lowercase.contains("/data"),
                "{what}: the error does not name the path: {error}"
            );
            Outcome::Rejected
        }
    }
}

/// Corrupts a file. Returns false if the file is empty.
fn corrupt(path: &Path, corruption: Corruption, offset: u64) -> bool {
    let file = OpenOptions::new().read(true).write(true).open(path).unwrap();
    let length = file.metadata().unwrap().len();
    if length == 0 {
        return false;
    }
    let at = (length * offset / 10).min(length - 1);
    match corruption {
        Corruption::FlippedBit => {
            let mut byte = [0];
            file.read_exact_at(&mut byte, at).unwrap();
            file.write_all_at(&[byte[0] ^ 0x10], at).unwrap();
        }
        Corruption::ZeroedPage => {
            let page = at / 4096 * 4096;
            let zeros = vec![0; usize::try_from((length - page).min(4096)).unwrap()];
            file.write_all_at(&zeros, page).unwrap();
        }
        Corruption::Truncated => file.set_len(at).unwrap(),
        Corruption::Removed => std::fs::remove_file(path).unwrap(),
    }
    true
}

/// The two largest matching files, so that the corruption hits data.
fn largest(files: Vec<PathBuf>, matches: &impl Fn(&str) -> bool) -> Vec<PathBuf> {
    let mut files: Vec<_> =
        files.into_iter().filter(|path| matches(&path.display().to_string())).collect();
    files.sort_by_key(|path| std::cmp::Reverse(path.metadata().unwrap().len()));
    files.truncate(2);
    files
}
