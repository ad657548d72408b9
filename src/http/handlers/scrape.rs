//! Scrapes of the pushed metrics and of the self-metrics.

use std::sync::Arc;

use http::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderValue};
use http::{HeaderMap, StatusCode};
use http_body::Body as _;
use tokio::runtime::Handle;
use tokio::time::Instant;

use super::groups::run_in_parser_slot;
use super::usage::gauges;
use crate::group::{Group, GroupStore, RenderOptions, Selection, View};
use crate::http::capacity::budget::Lease;
use crate::http::capacity::outlet::Outlet;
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
use crate::memory::Spare;
use crate::pb::client::{Gauge, LabelPair, Metric, MetricFamily, MetricType};
use crate::replica::ReadResult;
use crate::telemetry::trace::{Span, key};

/// Handles a scrape of all groups, or of those that its filter selects.
pub(crate) async fn scrape(state: &SharedState, ctx: &mut RequestContext) -> ApiResult<Reply> {
    let filter = ScrapeFilter::new(ctx.query(), ctx.caller.read_scope())?;
    let selection = if filter.has_selectors() {
        let filter = filter.clone();
        run_in_parser_slot(state, ctx, move || filter.selection()).await?
    } else {
        Selection::default()
    };
    let started = Instant::now();
    let (reading, totals) = read_and_confirm(state, ctx).await?;
    state.metrics.observe_read_index(started.elapsed());
    let self_metrics =
        if filter.has_self_metrics() { inline_metrics(state).await? } else { Vec::new() };
    let accepted = AcceptedFormat::from_headers(&ctx.head.headers);
    let scrape = Scrape { accepted, self_metrics, outlet: state.outlet(ctx) };
    let position = LogPosition::from_read(&reading);
    let mut view = reading.view;
    let render = Span::child_of_current("render");
    render.set_number(key::SERIES, view.series_count());
    let rendered = if filter == ScrapeFilter::default() {
        let heavy = matches!(totals, Totals::Unconfirmed);
        let (omitted, view) =
            offload(heavy, move || (totals.omit(&mut view, |_| true), view)).await?;
        let rendered = scrape.render(view, omitted, &state.scrape_history).await;
        rendered.map(|(reply, lease)| reply::hold(reply, lease))
    } else {
        scrape_subset(state, scrape, (filter, selection), (view, totals), ctx.write_deadline())
            .await
    };
    let reply = spans::end_step(render, rendered)?;
    state.metrics.observe_scrape(started.elapsed());
    Ok(state.with_position(reply, position))
}

async fn scrape_subset(
    state: &AppState,
    scrape: Scrape,
    (filter, selection): (ScrapeFilter, Selection),
    (view, totals): (View, Totals),
    deadline: Instant,
) -> ApiResult<Reply> {
    let rendered =
        Arc::clone(&state.subsets).with(filter.clone(), deadline, move |subset, history| {
            let mut spare = Spare::default();
            let indexed = subset.update(
                &view,
                &selection,
                |new| select(new.iter().copied(), &filter, &selection),
                |bytes| spare.take(bytes),
            )?;
            let is_indexed = indexed.is_some();
            let mut view = match indexed {
                Some(view) => view,
                None => view.only(&select(view.groups(), &filter, &selection)?),
            };
            let omitted = totals.omit(&mut view, |group| !is_indexed || subset.contains(group));
            Handle::current().block_on(scrape.render(view, omitted, history))
        });
    let ((reply, mut lease), is_cached) = rendered.await?;
    // Without a cache to share them with, the response alone holds its bytes.
    let buffered = usize::try_from(reply.size_hint().lower()).unwrap_or(usize::MAX);
    if !is_cached && lease.grow_to(buffered).is_err() {
        return Err(ApiError::OutOfResponseMemory);
    }
    Ok(reply::hold(reply, lease))
}

fn select<'v>(
    groups: impl Iterator<Item = &'v Group>,
    filter: &ScrapeFilter,
    selection: &Selection,
) -> ApiResult<Vec<&'v Group>> {
    let admitted: Vec<_> = groups.filter(|it| filter.admits(it.key())).collect();
    selection::find(|| admitted.iter().copied(), selection)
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
    state: &SharedState,
    ctx: &mut RequestContext,
) -> ApiResult<Reply> {
    render_self_metrics(state, &ctx.head.headers).await
}

pub(crate) async fn render_self_metrics(state: &AppState, headers: &HeaderMap) -> ApiResult<Reply> {
    let self_metrics = state.metrics.gather(&gauges(state).await?);
    let accepted = AcceptedFormat::from_headers(headers);
    let body =
        GroupStore::new([0; 16]).view().exposition(&self_metrics, accepted.format, accepted.gzip);
    Ok(with_format(reply::with_frames(StatusCode::OK, None, body.frames), accepted))
}

/// The response to a scrape, apart from its groups.
struct Scrape {
    accepted: AcceptedFormat,
    self_metrics: Vec<MetricFamily>,
    outlet: Outlet,
}

impl Scrape {
    async fn render(
        self,
        view: View,
        omitted: OmittedTotals,
        history: &ScrapeHistory,
    ) -> ApiResult<(Reply, Lease)> {
        let Scrape { accepted, mut self_metrics, outlet } = self;
        let AcceptedFormat { format, gzip } = accepted;
        // Compressed output is small, so it is always worth keeping.
        let keep = gzip || history.record_scrape(accepted.is_protobuf(), Instant::now());
        self_metrics.extend(omitted.gauge());
        let write = move |out: &mut Outlet| {
            view.render(&self_metrics, format, RenderOptions { gzip, keep }, out);
        };
        let (reply, lease) = outlet.respond(write).await?;
        Ok((omitted.mark(with_format(reply, accepted)), lease))
    }
}

fn with_format(mut reply: Reply, accepted: AcceptedFormat) -> Reply {
    reply::set_text(reply.headers_mut(), CONTENT_TYPE, &accepted.format.content_type());
    if accepted.gzip {
        reply.headers_mut().insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    }
    reply
}
