//! Basic types: grouping keys, stored groups, log formats, deadlines and hashes.

pub(super) mod format;
pub(super) mod hash;
pub(super) mod key;
pub(super) mod metric_type;
pub(super) mod packed;
mod push_path;
pub(super) mod rejection;
pub(super) mod request;
pub(super) mod schedule;
pub(super) mod stored;
pub(super) mod time_families;
pub(super) mod times;
