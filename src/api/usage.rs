//! `GET /api/v1/usage`: resource usage by job.

use serde::Serialize;

/// The totals of all jobs, and one page of [`JobEntry`] items.
#[derive(Serialize)]
pub(crate) struct Usage<L> {
    pub(crate) total: Totals,
    pub(crate) jobs: L,
}

#[derive(Serialize)]
pub(crate) struct Totals {
    pub(crate) jobs: u64,
    pub(crate) bytes: u64,
    pub(crate) series: u64,
    pub(crate) groups: u64,
}

#[derive(Serialize)]
pub(crate) struct JobEntry<'a> {
    pub(crate) job: &'a str,
    pub(crate) bytes: u64,
    pub(crate) series: u64,
    pub(crate) groups: u64,
    pub(crate) pushes: u64,
    pub(crate) refused: u64,
}
