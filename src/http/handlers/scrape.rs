//! Scrapes of the pushed metrics and of the self-metrics.

use std::sync::Arc;

use axum::extract::State;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderValue};
use http::{HeaderMap, StatusCode};
use tokio::time::Instant;

use super::groups::run_in_parser_slot;
use super::usage::gauges;
use crate::group::{Exposition, Group, GroupStore, RenderOptions, Selection, View};
use crate::http::capacity::budget::Lease;
use crate::http::request::accept::AcceptedFormat;
use crate::http::request::scrape_filter::ScrapeFilter;
use crate::http::request::selection;
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::response::reply::{self, Reply};
use crate::http::scrape_history::ScrapeHistory;
use crate::http::spans;
use crate::http::state::{
    AppState, HEAVY_SERIES, LogPosition, RequestContext, SharedState, offload, restrict,
};
use crate::pb::client::{Gauge, LabelPair, Metric, MetricFamily, MetricType};
use crate::raft::ReadResult;
use crate::telemetry::trace::{Span, key};

/// Handles a scrape of all groups, or of those that its filter selects.
pub(crate) async fn scrape(State(state): SharedState, ctx: RequestContext) -> ApiResult<Reply> {
    let filter = ScrapeFilter::new(ctx.query(), ctx.caller.read_scope())?;
    let selection = if filter.has_selectors() {
        let filter = filter.clone();
        run_in_parser_slot(&state, &ctx, move || filter.selection()).await?
    } else {
        Selection::default()
    };
    let started = Instant::now();
    let (reading, totals) = read_and_confirm(&state, &ctx).await?;
    state.metrics.observe_read_index(started.elapsed());
    let self_metrics =
        if filter.has_self_metrics() { inline_metrics(&state).await? } else { Vec::new() };
    let mut scrape = Scrape::new(&state, &ctx.head.headers, self_metrics);
    let position = LogPosition::from_read(&reading);
    let (mut view, shared) = (reading.view, Arc::clone(&state));
    let render = Span::child_of_current("render");
    render.set_number(key::SERIES, view.series_count());
    let rendered = if filter == ScrapeFilter::default() {
        let rendered = offload(view.series_count() > HEAVY_SERIES, move || {
            scrape.omitted = totals.omit(&mut view, |_| true);
            let body = scrape.render(&view, &shared.scrape_history)?;
            Ok(scrape.into_reply(body))
        });
        rendered.await?
    } else {
        scrape_subset(&state, scrape, (filter, selection), (view, totals), ctx.write_deadline())
            .await
    };
    let reply = spans::end_step(render, rendered)?;
    state.metrics.observe_scrape(started.elapsed());
    Ok(state.with_position(reply, position))
}

async fn scrape_subset(
    state: &AppState,
    mut scrape: Scrape,
    (filter, selection): (ScrapeFilter, Selection),
    (view, totals): (View, Totals),
    deadline: Instant,
) -> ApiResult<Reply> {
    let rendered =
        Arc::clone(&state.subsets).with(filter.clone(), deadline, move |subset, history| {
            let mut view = subset.update(&view, |new| {
                let admitted: Vec<_> =
                    new.iter().copied().filter(|it| filter.admits(it.key())).collect();
                selection::find(|| admitted.iter().copied(), &selection)
            })?;
            scrape.omitted = totals.omit(&mut view, |group| subset.contains(group));
            Ok((scrape.render(&view, history)?, scrape))
        });
    let ((body, mut scrape), is_cached) = rendered.await?;
    // Without a cache to share them with, the response alone holds its bytes.
    if !is_cached && scrape.lease.grow_to(body.len).is_err() {
        return Err(ApiError::OutOfResponseMemory);
    }
    Ok(scrape.into_reply(body))
}

/// The self-metrics that a scrape shows beside the pushed ones.
async fn inline_metrics(state: &AppState) -> ApiResult<Vec<MetricFamily>> {
    if !state.settings().inline_self_metrics {
        return Ok(vec![state.options.build.family()]);
    }
    let mut self_metrics = state.metrics.gather(&gauges(state).await?);
    // Behind a load balancer, each scrape may reach a different replica.
    if state.replica.has_peers() {
        add_label(&mut self_metrics, "replica", &state.replica.name());
    }
    Ok(self_metrics)
}

/// Reads the caller's groups for a response that shows values.
pub(super) async fn read_values(
    state: &AppState,
    ctx: &RequestContext,
) -> ApiResult<(ReadResult, OmittedTotals)> {
    let (mut reading, totals) = read_and_confirm(state, ctx).await?;
    reading.view = restrict(ctx, reading.view).await?;
    offload(reading.view.series_count() > HEAVY_SERIES, move || {
        let omitted = totals.omit(&mut reading.view, |_| true);
        (reading, omitted)
    })
    .await
}

/// Reads all groups. No total may fall between two responses of any replicas, so a stale read must
/// omit the totals unless the leader confirms them.
async fn read_and_confirm(
    state: &AppState,
    ctx: &RequestContext,
) -> ApiResult<(ReadResult, Totals)> {
    let deadline = state.read_deadline(ctx);
    let reading = state.read_unrestricted(ctx).await?;
    if reading.age.is_none() || reading.view.totals.aggregated == 0 {
        return Ok((reading, Totals::Current));
    }
    let current = state.replica.refresh(deadline).await;
    Ok(current.map_or((reading, Totals::Unconfirmed), |current| (current, Totals::Current)))
}

#[derive(Clone, Copy)]
enum Totals {
    Current,
    Unconfirmed,
}

impl Totals {
    fn omit(self, view: &mut View, is_shown: impl Fn(&Group) -> bool) -> OmittedTotals {
        match self {
            Totals::Current => OmittedTotals(0),
            Totals::Unconfirmed => OmittedTotals(view.omit_totals(is_shown)),
        }
    }
}

/// The number of series that a stale read has omitted. A response shows it unless it is 0.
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
    let mut scrape = Scrape::new(&state, &headers, self_metrics);
    let body = scrape.render(&GroupStore::new([0; 16]).view(), &ScrapeHistory::default())?;
    Ok(scrape.into_reply(body))
}

/// The response to a scrape, apart from its groups.
struct Scrape {
    accepted: AcceptedFormat,
    self_metrics: Vec<MetricFamily>,
    omitted: OmittedTotals,
    lease: Lease,
}

impl Scrape {
    fn new(state: &AppState, headers: &HeaderMap, self_metrics: Vec<MetricFamily>) -> Scrape {
        let accepted = AcceptedFormat::from_headers(headers);
        Scrape { accepted, self_metrics, omitted: OmittedTotals(0), lease: state.response_lease() }
    }

    fn render(&mut self, view: &View, history: &ScrapeHistory) -> ApiResult<Exposition> {
        let AcceptedFormat { format, gzip } = self.accepted;
        // Compressed output is small, so it is always worth keeping.
        let keep = gzip || history.record_scrape(self.accepted.is_protobuf(), Instant::now());
        self.self_metrics.extend(self.omitted.gauge());
        let reserve = &mut |bytes| self.lease.grow_to(bytes).is_ok();
        view.exposition_within(&self.self_metrics, format, RenderOptions { gzip, keep }, reserve)
            .ok_or(ApiError::OutOfResponseMemory)
    }

    fn into_reply(self, body: Exposition) -> Reply {
        let mut reply = reply::with_frames(StatusCode::OK, None, body.frames);
        reply::set_text(reply.headers_mut(), CONTENT_TYPE, &self.accepted.format.content_type());
        if self.accepted.gzip {
            reply.headers_mut().insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        }
        reply::hold(self.omitted.mark(reply), self.lease)
    }
}
