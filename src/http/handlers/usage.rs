//! Resource usage by job, for `GET /api/v1/usage` and for the self-metrics.

use axum::extract::State;

use super::groups::leased_response;
use crate::api::json::LazyList;
use crate::api::usage::{JobEntry, Totals, Usage};
use crate::group::JobUsage;
use crate::http::request::parameters::Parameters;
use crate::http::response::error::ApiResult;
use crate::http::response::ranking::ranked;
use crate::http::response::reply::Reply;
use crate::http::state::{
    AppState, HEAVY_SERIES, LogPosition, RequestContext, SharedState, offload,
};
use crate::limits::USAGE_NAME_BYTES_MAX;
use crate::telemetry::StateGauges;

const DEFAULT_LIMIT: usize = 100;

type SortKey = fn(&JobUsage) -> u64;

/// The values of `?sort=`. Jobs are sorted in descending order, and ties by name.
pub(super) const JOB_ORDERS: &[(&str, SortKey)] = &[
    ("bytes", |job| job.bytes),
    ("series", |job| job.series),
    ("groups", |job| job.groups),
    ("pushes", |job| job.pushes),
    ("refused", |job| job.refused),
    ("job", |_| 0),
];

/// Lists one page of jobs (`?sort=`, `?from=`, `?limit=`), or a single `?job=`.
pub(crate) async fn usage(
    State(state): SharedState,
    parameters: Parameters,
    ctx: RequestContext,
) -> ApiResult<Reply> {
    let (_, sort_key) = parameters.choice("sort", JOB_ORDERS)?;
    let from = parameters.number("from")?.unwrap_or(0);
    let limit = parameters.number("limit")?.unwrap_or(DEFAULT_LIMIT);
    let reading = state.read(&ctx).await?;
    let (position, view) = (LogPosition::from_read(&reading), reading.view);
    let lease = state.response_lease();
    let response = offload(view.job_count() > HEAVY_SERIES, move || {
        let name = parameters.text("job");
        let jobs = view.jobs().filter(|job| name.is_none_or(|name| name == job.job()));
        let jobs = ranked(jobs, |job| sort_key(job), false, (from, limit));
        let total = Totals {
            jobs: view.job_count(),
            bytes: view.state_bytes(),
            series: view.series_count(),
            groups: view.group_count(),
        };
        let jobs = jobs.iter().map(|job| {
            let JobUsage { bytes, series, groups, pushes, refused, .. } = **job;
            JobEntry { job: job.job(), bytes, series, groups, pushes, refused }
        });
        leased_response(&Usage { total, jobs: LazyList(jobs) }, lease)
    });
    Ok(state.with_position(response.await??, position))
}

/// The replica's state gauges, including those of the largest jobs.
pub(super) async fn gauges(state: &AppState) -> ApiResult<StateGauges> {
    let (mut gauges, view) = (state.replica.gauges(), state.replica.view());
    let count = state.options.limits.usage_jobs;
    offload(view.job_count() > HEAVY_SERIES, move || {
        for job in ranked(view.jobs(), |job| job.bytes, false, (0, count)) {
            let (name, _) = job.job().split_at(job.job().floor_char_boundary(USAGE_NAME_BYTES_MAX));
            // Truncated names can collide. Add them up, because a series must not appear twice.
            let totals = gauges.jobs.entry(name.to_owned()).or_default();
            totals.series += job.series;
            totals.bytes += job.bytes;
            totals.pushes += job.pushes;
        }
        gauges
    })
    .await
}
