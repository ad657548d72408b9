//! Whether a member has caught up with the leader.

use crate::raft::peers::followers::{is_member_alive, matched};
use crate::raft::types::Metrics;

/// How many log entries a member may lack and still count as caught up.
pub(in crate::raft) const LAG_MAX: u64 = 256;

/// Why a member is not caught up; `None`: it is.
pub(in crate::raft) fn lag_reason(metrics: &Metrics, id: u64) -> Option<String> {
    if !is_member_alive(metrics, id) {
        return Some("it does not respond".to_owned());
    }
    let last = metrics.last_log_index.unwrap_or(0);
    match matched(metrics, id) {
        Some(matched) if matched.index + LAG_MAX >= last => None,
        Some(matched) => Some(format!("it lacks {} log entries", last - matched.index)),
        None => Some(format!("it lacks all {last} log entries")),
    }
}
