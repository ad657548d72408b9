//! Start-up recovery: turns the data on disk into a verified state, or reports what is corrupt.
//!
//! The recovered state has every acknowledged change, or recovery fails. A corrupt log is cut only
//! if a verified checkpoint covers all affected entries.

pub(super) mod content;
pub(super) mod folder;
pub(super) mod recovered;
pub(super) mod standing;
