//! GET of the pushed metrics, and of this process's own.

use axum::extract::State;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderValue};
use http::{HeaderMap, StatusCode};
use tokio::time::Instant;

use super::usage::gauges;
use crate::group::{Exposition, GroupStore, View, Wish};
use crate::http::answer::error::ApiError;
use crate::http::answer::reply::{self, Reply};
use crate::http::edge::{Call, Edge, EdgeState, HEAVY_SERIES, Stamp, offload};
use crate::http::request::accept::Wanted;
use crate::http::spans;
use crate::pb::client::{LabelPair, MetricFamily};
use crate::telemetry::trace::{Span, key};

/// An answer in the form that was wanted.
fn reply(wanted: Wanted, exposition: Exposition) -> Reply {
    let mut reply = reply::with_frames(StatusCode::OK, None, exposition.frames);
    let headers = reply.headers_mut();
    reply::set_text(headers, CONTENT_TYPE, &wanted.format.content_type());
    if wanted.gzip {
        headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    }
    reply
}

/// All groups as one document.
pub(crate) async fn scrape(State(edge): EdgeState, call: Call) -> Result<Reply, ApiError> {
    let started = Instant::now();
    let wanted = Wanted::by(&call.head.headers);
    let reading = edge.read(&call).await?;
    edge.metrics.observe_read_index(started.elapsed());
    let own = if edge.options.inline_self_metrics {
        let mut own = edge.metrics.gather(&gauges(&edge).await?);
        // Through a load balancer, they would else be another replica's at each scrape.
        if edge.replica.has_peers() {
            add_label(&mut own, "replica", &edge.replica.name());
        }
        own
    } else {
        vec![edge.options.build.family()]
    };
    let stamp = Stamp::of(&reading);
    let keep = edge.demand.comes_again(wanted.is_protobuf(), wanted.gzip, started);
    let render = Span::step("render");
    render.number(key::SERIES, reading.view.series_count());
    let reply = spans::end(render, exposed(&edge, wanted, reading.view, own, keep).await)?;
    edge.metrics.observe_scrape(started.elapsed());
    Ok(edge.stamp(reply, stamp))
}

/// Adds a label to every metric, in its place among the others.
fn add_label(families: &mut [MetricFamily], name: &str, value: &str) {
    for metric in families.iter_mut().flat_map(|family| &mut family.metric) {
        let at = metric.label.partition_point(|label| label.name() < name);
        let pair = LabelPair { name: Some(name.to_owned()), value: Some(value.to_owned()) };
        metric.label.insert(at, pair);
    }
}

/// The metrics of this process. Needs no quorum, since it is asked for in trouble.
pub(crate) async fn own_metrics(
    State(edge): EdgeState,
    headers: HeaderMap,
) -> Result<Reply, ApiError> {
    let own = edge.metrics.gather(&gauges(&edge).await?);
    let no_groups = GroupStore::new([0; 16]).view();
    exposed(&edge, Wanted::by(&headers), no_groups, own, false).await
}

async fn exposed(
    edge: &Edge,
    wanted: Wanted,
    view: View,
    own: Vec<MetricFamily>,
    keep: bool,
) -> Result<Reply, ApiError> {
    let heavy = view.series_count() > HEAVY_SERIES;
    let Wanted { format, gzip } = wanted;
    let mut lease = edge.answer_lease();
    let render = move || {
        let room = &mut |bytes| lease.grow_to(bytes).is_ok();
        let exposition = view.exposition_within(&own, format, Wish { gzip, keep }, room)?;
        Some((exposition, lease))
    };
    let rendered = offload(heavy, render).await?;
    let (exposition, lease) = rendered.ok_or(ApiError::OutOfAnswerMemory)?;
    Ok(reply::hold(reply(wanted, exposition), lease))
}
