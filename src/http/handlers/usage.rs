//! Which job costs what: in the API, and for the replica's own metrics.

use axum::extract::State;
use bytes::Bytes;

use crate::group::{JobUsage, View};
use crate::http::answer::document::{answer, begin_success};
use crate::http::answer::error::ApiError;
use crate::http::answer::gojson::JsonWriter;
use crate::http::answer::ranking::ranked;
use crate::http::answer::reply::{self, Reply};
use crate::http::budget::{Exhausted, Lease};
use crate::http::edge::{Call, Edge, EdgeState, HEAVY_SERIES, Stamp, offload};
use crate::http::request::parameters::Parameters;
use crate::limits::USAGE_NAME_BYTES_MAX;
use crate::telemetry::StateGauges;

/// Jobs in an answer to who does not say.
const LIMIT: usize = 100;

type Figure = fn(&JobUsage) -> u64;

/// What jobs are sorted by, the most first; equals stay in the order of their names.
pub(super) const JOB_ORDERS: &[(&str, Figure)] = &[
    ("bytes", |job| job.bytes),
    ("series", |job| job.series),
    ("groups", |job| job.groups),
    ("pushes", |job| job.pushes),
    ("refused", |job| job.refused),
    ("job", |_| 0),
];

/// The jobs: `?sort=`, `?from=`, `?limit=`, or only one `?job=`.
pub(crate) async fn usage(
    State(edge): EdgeState,
    parameters: Parameters,
    call: Call,
) -> Result<Reply, ApiError> {
    let (_, figure) = parameters.choice("sort", JOB_ORDERS)?;
    let from = parameters.number("from")?.unwrap_or(0);
    let limit = parameters.number("limit")?.unwrap_or(LIMIT);
    let reading = edge.read(&call).await?;
    let (stamp, view) = (Stamp::of(&reading), reading.view);
    let mut lease = edge.answer_lease();
    let written = offload(view.job_count() > HEAVY_SERIES, move || {
        let wanted = parameters.text("job");
        let jobs = view.jobs().filter(|job| wanted.is_none_or(|wanted| wanted == job.job()));
        let jobs = ranked(jobs, |job| figure(job), false, (from, limit));
        write(&view, &jobs, &mut lease).map(|document| (document, lease))
    });
    let (document, lease) = written.await?.map_err(|Exhausted| ApiError::OutOfAnswerMemory)?;
    let reply = reply::hold(answer(document), lease);
    Ok(edge.stamp(reply, stamp))
}

fn write(view: &View, jobs: &[&JobUsage], lease: &mut Lease) -> Result<Vec<Bytes>, Exhausted> {
    let mut json = JsonWriter::default();
    begin_success(&mut json);
    json.begin_object();
    json.key("total");
    json.begin_object();
    for (name, count) in [
        ("jobs", view.job_count()),
        ("bytes", view.state_bytes()),
        ("series", view.series_count()),
        ("groups", view.group_count()),
    ] {
        json.key(name);
        json.integer(count);
    }
    json.end_object();
    json.key("jobs");
    json.begin_array();
    for job in jobs {
        json.begin_object();
        json.member_string("job", job.job());
        for (name, figure) in JOB_ORDERS.iter().filter(|(name, _)| *name != "job") {
            json.key(name);
            json.integer(figure(job));
        }
        json.end_object();
        lease.grow_to(json.bytes())?;
    }
    json.end_array();
    json.end_object();
    json.end_object();
    Ok(json.finish())
}

/// The replica's figures, with those of the largest jobs.
pub(super) async fn gauges(edge: &Edge) -> Result<StateGauges, ApiError> {
    let (mut gauges, view) = (edge.replica.gauges(), edge.replica.view());
    let count = edge.options.limits.usage_jobs;
    offload(view.job_count() > HEAVY_SERIES, move || {
        for job in ranked(view.jobs(), |job| job.bytes, false, (0, count)) {
            let (name, _) = job.job().split_at(job.job().floor_char_boundary(USAGE_NAME_BYTES_MAX));
            // Names that are cut may come out alike, and no series may be there twice.
            let figures = gauges.jobs.entry(name.to_owned()).or_default();
            figures.series += job.series;
            figures.bytes += job.bytes;
            figures.pushes += job.pushes;
        }
        gauges
    })
    .await
}
