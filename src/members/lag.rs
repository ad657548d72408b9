//! Whether a member has caught up with the leader.

use crate::raft::Status;

/// How many log entries a member may lack and still count as caught up.
pub(crate) const LAG_MAX: u64 = 256;

/// Why a member is not caught up; `None`: it is.
pub(crate) fn lag_reason(status: &Status, id: u64) -> Option<String> {
    if !status.is_alive(id) {
        return Some("it does not respond".to_owned());
    }
    let last = status.last_index.unwrap_or(0);
    match status.matched(id) {
        Some(matched) if matched.index + LAG_MAX >= last => None,
        Some(matched) => Some(format!("it lacks {} log entries", last - matched.index)),
        None => Some(format!("it lacks all {last} log entries")),
    }
}
