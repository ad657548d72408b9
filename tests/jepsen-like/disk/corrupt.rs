//! Corrupts the files of a stopped replica.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::random::Random;
use crate::support::files_below;

/// The files to corrupt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Part {
    Log,
    /// The newest log entries, which a lagging replica does not have.
    LogEnd,
    State,
    Snapshots,
}

/// How a file is corrupted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Corruption {
    /// One bit is flipped.
    BitFlip,
    /// A 4 KiB page is zeroed.
    ZeroedPage,
    /// The file is truncated by up to 4 KiB.
    CutTail,
}

/// The size of `Part::LogEnd`.
const END_BYTES: u64 = 16 << 10;

/// Corrupts one file and describes the change; `None` if there was nothing to corrupt.
pub(crate) fn corrupt(
    data: &Path,
    part: Part,
    corruption: Corruption,
    draw: u64,
) -> Option<String> {
    let dir = data.join(match part {
        Part::Log | Part::LogEnd => "raft-log",
        Part::State => "state",
        Part::Snapshots => "snapshots",
    });
    let mut random = Random::new(draw);
    let mut files = files_below(&dir);
    if part == Part::LogEnd {
        files.retain(|file| file.extension().is_some_and(|ending| ending == "raftlog"));
        files.drain(..files.len().saturating_sub(1));
    }
    // Files are preallocated, and corrupting their unused space would prove nothing.
    let files: Vec<(PathBuf, u64)> = files.iter().map(|file| (file.clone(), used(file))).collect();
    let total: u64 = files.iter().map(|(_, used)| used).sum();
    if total == 0 {
        return None;
    }
    let from = if part == Part::LogEnd { total.saturating_sub(END_BYTES) } else { 0 };
    // Choose a byte uniformly across all files.
    let mut at = random.between(from, total);
    let (file, used) = files.into_iter().find(|(_, used)| {
        let here = at < *used;
        at -= if here { 0 } else { *used };
        here
    })?;
    let before = std::fs::read(&file).ok()?;
    let mut bytes = before.clone();
    let (at, used) = (usize::try_from(at).ok()?, usize::try_from(used).ok()?);
    match corruption {
        Corruption::BitFlip => bytes[at] ^= 1 << (random.next() % 8),
        Corruption::ZeroedPage => {
            let page = at / 4096 * 4096;
            let end = (page + 4096).min(bytes.len());
            bytes[page..end].fill(0);
        }
        Corruption::CutTail => {
            let cut = usize::try_from(random.between(1, 4096)).ok()?;
            bytes.truncate(used.saturating_sub(cut));
        }
    }
    if bytes == before {
        return None;
    }
    std::fs::write(&file, bytes).ok()?;
    let name = file.strip_prefix(data).unwrap_or(&file).display().to_string();
    Some(format!("{corruption:?} in {name} near byte {at} of {used}"))
}

/// The file's length without trailing zeroes.
fn used(file: &Path) -> u64 {
    let bytes = std::fs::read(file).unwrap_or_default();
    bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last as u64 + 1)
}
