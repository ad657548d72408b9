//! Start-up recovery: turns the data on disk into a verified state, or reports what is corrupt.
//!
//! The recovered state has every acknowledged change, or recovery fails. A corrupt log is cut only
//! if a verified checkpoint covers all affected entries.

pub(super) mod content;
pub(super) mod data_dir;
pub(super) mod member_state;
pub(super) mod recovered;
