//! Scrapes of the pushed metrics and of the self-metrics.

use axum::extract::State;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderValue};
use http::{HeaderMap, StatusCode};
use tokio::time::Instant;

use super::usage::gauges;
use crate::group::{GroupStore, RenderOptions, View};
use crate::http::request::accept::AcceptedFormat;
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::response::reply::{self, Reply};
use crate::http::spans;
use crate::http::state::{
    AppState, HEAVY_SERIES, LogPosition, RequestContext, SharedState, offload,
};
use crate::pb::client::{Gauge, LabelPair, Metric, MetricFamily, MetricType};
use crate::raft::ReadResult;
use crate::telemetry::trace::{Span, key};

/// Handles a scrape of all groups.
pub(crate) async fn scrape(State(state): SharedState, ctx: RequestContext) -> ApiResult<Reply> {
    let started = Instant::now();
    let accepted = AcceptedFormat::from_headers(&ctx.head.headers);
    let (reading, omitted) = read_values(&state, &ctx).await?;
    state.metrics.observe_read_index(started.elapsed());
    let mut self_metrics = if state.settings().inline_self_metrics {
        let mut self_metrics = state.metrics.gather(&gauges(&state).await?);
        // Behind a load balancer, each scrape may reach a different replica.
        if state.replica.has_peers() {
            add_label(&mut self_metrics, "replica", &state.replica.name());
        }
        self_metrics
    } else {
        vec![state.options.build.family()]
    };
    self_metrics.extend(omitted.gauge());
    let position = LogPosition::from_read(&reading);
    // Compressed output is small, so it is always worth keeping.
    let cache =
        accepted.gzip || state.scrape_history.record_scrape(accepted.is_protobuf(), started);
    let render = Span::child_of_current("render");
    render.set_number(key::SERIES, reading.view.series_count());
    let rendered = render_response(&state, accepted, reading.view, self_metrics, cache).await;
    let reply = spans::end_step(render, rendered)?;
    state.metrics.observe_scrape(started.elapsed());
    Ok(state.with_position(omitted.mark(reply), position))
}

/// Reads the state for a response that shows values. No total may fall between two responses of any
/// replicas, so a stale read omits the totals unless the leader confirms them.
pub(super) async fn read_values(
    state: &AppState,
    ctx: &RequestContext,
) -> ApiResult<(ReadResult, OmittedTotals)> {
    let deadline = state.read_deadline(ctx);
    let mut reading = state.read(ctx).await?;
    if reading.age.is_none() || reading.view.totals.aggregated == 0 {
        return Ok((reading, OmittedTotals(0)));
    }
    if let Some(current) = state.replica.refresh(deadline).await {
        return Ok((current, OmittedTotals(0)));
    }
    offload(reading.view.series_count() > HEAVY_SERIES, move || {
        let omitted = OmittedTotals(reading.view.omit_totals());
        (reading, omitted)
    })
    .await
}

/// The number of series that [`read_values`] has omitted. A response shows it unless it is 0.
pub(super) struct OmittedTotals(u64);

impl OmittedTotals {
    pub(super) fn mark(&self, mut reply: Reply) -> Reply {
        if self.0 > 0 {
            reply.headers_mut().insert("x-quorumgate-omitted-totals", self.0.into());
        }
        reply
    }

    fn gauge(&self) -> Option<MetricFamily> {
        #[expect(clippy::cast_precision_loss, reason = "far below 2^53")]
        let gauge = Some(Gauge { value: Some(self.0 as f64) });
        (self.0 > 0).then(|| MetricFamily {
            name: Some("quorumgate_omitted_totals".to_owned()),
            help: Some(
                "Series that this scrape omits, because no leader confirmed them.".to_owned(),
            ),
            r#type: Some(MetricType::Gauge.into()),
            metric: vec![Metric { gauge, ..Metric::default() }],
        })
    }
}

/// Adds a label to every metric, keeping the labels sorted.
fn add_label(families: &mut [MetricFamily], name: &str, value: &str) {
    for metric in families.iter_mut().flat_map(|family| &mut family.metric) {
        let at = metric.label.partition_point(|label| label.name() < name);
        let pair = LabelPair { name: Some(name.to_owned()), value: Some(value.to_owned()) };
        metric.label.insert(at, pair);
    }
}

/// Handles a scrape of the self-metrics. Needs no quorum, so it works during an outage.
pub(crate) async fn self_metrics(
    State(state): SharedState,
    headers: HeaderMap,
) -> ApiResult<Reply> {
    let self_metrics = state.metrics.gather(&gauges(&state).await?);
    let no_groups = GroupStore::new([0; 16]).view();
    render_response(&state, AcceptedFormat::from_headers(&headers), no_groups, self_metrics, false)
        .await
}

/// Renders `view` and `self_metrics`. With `cache`, the rendered bytes are kept for later scrapes.
async fn render_response(
    state: &AppState,
    AcceptedFormat { format, gzip }: AcceptedFormat,
    view: View,
    self_metrics: Vec<MetricFamily>,
    cache: bool,
) -> ApiResult<Reply> {
    let heavy = view.series_count() > HEAVY_SERIES;
    let mut lease = state.response_lease();
    let render = move || {
        let reserve = &mut |bytes| lease.grow_to(bytes).is_ok();
        let options = RenderOptions { gzip, keep: cache };
        Some((view.exposition_within(&self_metrics, format, options, reserve)?, lease))
    };
    let rendered = offload(heavy, render).await?;
    let (exposition, lease) = rendered.ok_or(ApiError::OutOfResponseMemory)?;
    let mut reply = reply::with_frames(StatusCode::OK, None, exposition.frames);
    reply::set_text(reply.headers_mut(), CONTENT_TYPE, &format.content_type());
    if gzip {
        reply.headers_mut().insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    }
    Ok(reply::hold(reply, lease))
}
