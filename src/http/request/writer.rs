//! Parses the cumulative writer in a path below `/sum`.

use std::time::Duration;

use crate::group::{WriterId, stable_hash};
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::routing::{GroupPath, PathKind};
use crate::limits::WRITER_START_AHEAD_MAX;
use crate::time::clock::{Clock, UnixNanos};

/// The writer of a path; `None` unless the path is below `/sum`.
pub(in crate::http) fn of(path: &GroupPath) -> ApiResult<Option<WriterId>> {
    if path.kind != PathKind::Sum {
        return Ok(None);
    }
    let writer =
        parse(&path.writer).ok_or_else(|| invalid("the writer is missing or malformed"))?;
    if writer.started > Clock::System.now().plus(WRITER_START_AHEAD_MAX) {
        return Err(invalid(
            "the writer's start is over an hour ahead, as if it were in milliseconds",
        ));
    }
    Ok(Some(writer))
}

fn parse(text: &[u8]) -> Option<WriterId> {
    let (start, rest) = text.split_at(text.iter().position(|byte| !byte.is_ascii_digit())?);
    let id = rest.strip_prefix(b"-").filter(|id| !id.is_empty() && !id.contains(&b'/'))?;
    let start = Duration::from_secs(str::from_utf8(start).ok()?.parse().ok()?);
    Some(WriterId { started: UnixNanos(0).plus(start), hash: stable_hash(0, id) })
}

/// The error for a path below `/sum`, with an example.
pub(in crate::http) fn invalid(what: &str) -> ApiError {
    ApiError::GroupingKey(format!(
        "{what}; use /sum/START-ID/metrics/job/JOB, such as /sum/1700000000-3f9c2a/metrics/job/shop\n\
         cause: START must be the start of the process in whole Unix seconds, and ID a text without \
         slashes that no other process uses"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// If it changes, every writer that runs during the upgrade is counted again.
    #[test]
    fn the_id_of_a_writer_never_changes() {
        let expected = WriterId { started: UnixNanos(17_000_000_000), hash: 0x912d_e43f_05c4_e407 };
        assert_eq!(parse(b"17-a-b"), Some(expected));
    }
}
