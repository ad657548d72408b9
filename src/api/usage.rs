//! `GET /api/v1/usage`: resource usage by job.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

/// The totals of all jobs, and one page of [`JobEntry`] items.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Usage<L> {
    pub(crate) total: Totals,
    pub(crate) jobs: L,
    /// False while the log format cannot carry limits per job; `None` if none are configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) limits_enforced: Option<bool>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Totals {
    pub(crate) jobs: u64,
    pub(crate) bytes: u64,
    pub(crate) series: u64,
    pub(crate) groups: u64,
    pub(crate) writers: u64,
    pub(crate) writer_series: u64,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct JobEntry<'a> {
    pub(crate) job: Cow<'a, str>,
    pub(crate) bytes: u64,
    pub(crate) series: u64,
    pub(crate) groups: u64,
    pub(crate) pushes: u64,
    pub(crate) refused: u64,
    pub(crate) aggregated_groups: u64,
    pub(crate) writer_series: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) series_limit: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) groups_limit: Option<u64>,
}
