//! Configuration by job name: patterns, files of rules, and the limits per job.

mod index;
pub(super) mod limits;
pub(super) mod rules;
