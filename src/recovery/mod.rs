//! Start-up recovery: turns the data on disk into a verified state, or reports what is corrupt.
//! `offline` has the tools for the data of a stopped replica.
//!
//! The recovered state has every acknowledged change, or recovery fails. A corrupt log is cut only
//! if a verified checkpoint covers all affected entries.

pub(crate) mod content;
pub(crate) mod data_dir;
mod member_state;
pub(crate) mod offline;
mod recovered;
mod served;

pub(crate) use member_state::PersistedMemberState;
pub(crate) use recovered::{Recovered, apply_log, unreadable_entry};
pub(crate) use served::{BACKUP_JOB, is_client_change};
