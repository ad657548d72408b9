//! The subcommands that list, delete and import groups, and show the usage of jobs.

pub(super) mod import;
pub(super) mod job_usage;
pub(super) mod manage;
