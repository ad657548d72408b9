//! The state that all handlers share, the per-request context, and offloading of blocking work.

use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use http::header::{HeaderName, HeaderValue};
use http::request::Parts;
use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::capacity::budget::{Lease, MemoryBudget};
use super::capacity::concurrency::ConcurrencyLimit;
use super::capacity::outlet::Outlet;
use super::capacity::parsers::ParserPool;
use super::connection::arrival::Arrival;
use super::options::Options;
use super::page::RenderPage;
use super::request::body::{BodyReader, BodyResources, Encoded};
use super::request::consistency::{self, read_timeout};
use super::request::path::base64_job;
use super::request::writer;
use super::response::error::{ApiError, ApiResult};
use super::response::reply::{self, Reply};
use super::routing::{GroupPath, Paths};
use super::scrape_history::ScrapeHistory;
use super::subsets::SubsetCache;
use crate::auth::Caller;
use crate::group::{BatchFormat, View, shorten};
use crate::limits::REFUSAL_BYTES_LOGGED;
use crate::replica::{ReadResult, Replica};
use crate::settings::Settings;
use crate::telemetry::client_log::{Peer, warn_about_client};
use crate::telemetry::trace::Span;
use crate::telemetry::{Metrics, audit};
use crate::write::Applied;

const INDEX: HeaderName = HeaderName::from_static("x-quorumgate-index");
const TERM: HeaderName = HeaderName::from_static("x-quorumgate-term");
/// Upper bound on the age of a stale read, in seconds.
const STALENESS: HeaderName = HeaderName::from_static("x-quorumgate-staleness");
const REPLICA: HeaderName = HeaderName::from_static("x-quorumgate-replica");

/// Work on more series than this runs on a blocking thread.
pub(super) const HEAVY_SERIES: u64 = 500;

/// The state that all requests share.
pub(super) struct AppState {
    pub(super) options: Options,
    pub(super) render_page: RenderPage,
    pub(super) paths: Paths,
    pub(super) replica: Replica,
    pub(super) metrics: Metrics,
    /// Cancelled when a client asks the process to stop.
    pub(super) quit: CancellationToken,
    /// Tracks which scrape formats are requested often enough to cache.
    pub(super) scrape_history: ScrapeHistory,
    pub(super) subsets: Arc<SubsetCache>,
    /// The concurrency slots that all routes share. Pushes have their own.
    pub(super) slots: ConcurrencyLimit,
    pub(super) bodies: Arc<BodyResources>,
    response_budget: MemoryBudget,
    pub(super) parsers: ParserPool,
}

pub(super) type SharedState = Arc<AppState>;

/// One request, as the layers and its handler see it.
pub(super) struct RequestContext {
    pub(super) head: Parts,
    /// It is never locked. The mutex only makes the context `Sync`.
    pub(super) body: Mutex<BodyReader>,
    pub(super) content_length: Option<u64>,
    pub(super) peer: Peer,
    pub(super) caller: Caller,
    /// How long the request may wait: `--limits.request-timeout`, or less for OTLP.
    pub(super) timeout: Duration,
    /// How long the request waited in queues, and a change for its password check. This counts against its
    /// timeout.
    pub(super) waited: Duration,
    /// Its delay counts against the timeout of a change.
    pub(super) arrival: Arrival,
    /// When admission began. Unset if the request was rejected before it could wait for a slot.
    pub(super) admitted: Option<Instant>,
}

impl RequestContext {
    pub(super) fn group_path(&self, state: &AppState) -> ApiResult<GroupPath> {
        // Only the route of `/sum` matches paths that name no group.
        let group = state.options.group_path(self.head.uri.path());
        group.ok_or_else(|| writer::invalid("the path names no group"))
    }

    /// See [`BodyReader::read_all`].
    pub(super) async fn read_body(&mut self) -> ApiResult<Encoded> {
        let body = self.body.get_mut();
        let encoded = body.read_all().await?;
        self.waited += body.waited;
        Ok(encoded)
    }

    /// Builds the success response to a change. Logs the warnings and puts them in the body.
    pub(super) fn accept(&self, status: StatusCode, warnings: &[String]) -> Reply {
        let method = &self.head.method;
        let logged_source = self.peer;
        for warning in warnings {
            let err = warning.as_str();
            let path = self.head.uri.path();
            let path = &*shorten(path, REFUSAL_BYTES_LOGGED / 4);
            warn_about_client!(
                logged_source, path, once: err, "request accepted with a warning",
                %method, %logged_source, err, path, job = base64_job(path)
            );
        }
        reply::accepted(status, warnings)
    }

    /// The deadline for a write that starts now, less the time that the request was queued or delayed.
    pub(super) fn write_deadline(&self) -> Instant {
        self.deadline_in(self.timeout.saturating_sub(self.waited))
    }

    /// The log format whose rules a change can rely on. The wait for it counts against the timeout.
    pub(super) async fn log_format(&mut self, replica: &Replica) -> ApiResult<BatchFormat> {
        let start = Instant::now();
        let format = Box::pin(replica.log_format(self.write_deadline())).await?;
        self.waited += start.elapsed();
        Ok(format)
    }

    /// The time `allowed` from now, less the request's delay: its client may have given up meanwhile.
    pub(super) fn deadline_in(&self, allowed: Duration) -> Instant {
        // The clock is read first, so that a pause between the two steps counts.
        Instant::now() + allowed.saturating_sub(self.arrival.delay())
    }

    pub(super) fn query(&self) -> Option<&str> {
        self.head.uri.query()
    }
}

/// The position in the Raft log that a response reflects.
#[derive(Debug, Clone, Copy)]
pub(super) struct LogPosition {
    pub(super) index: u64,
    pub(super) term: u64,
    /// Upper bound on the staleness; `None` for a linearizable read or a write.
    pub(super) age: Option<Duration>,
}

impl LogPosition {
    pub(super) fn from_read(reading: &ReadResult) -> LogPosition {
        LogPosition { index: reading.index, term: reading.term, age: reading.age }
    }

    pub(super) fn from_write(applied: &Applied) -> LogPosition {
        LogPosition { index: applied.index, term: applied.term, age: None }
    }
}

impl AppState {
    pub(super) fn settings(&self) -> &Settings {
        &self.options.settings
    }

    pub(super) fn new(
        options: Options,
        render_page: RenderPage,
        paths: Paths,
        replica: Replica,
        metrics: Metrics,
        quit: CancellationToken,
    ) -> AppState {
        let parsers = std::thread::available_parallelism().map_or(1, usize::from);
        AppState {
            scrape_history: ScrapeHistory::default(),
            subsets: SubsetCache::new(options.settings.limits.filter_cache_bytes),
            slots: ConcurrencyLimit::new(&options.settings.limits),
            bodies: Arc::new(BodyResources::new(&options.settings.limits)),
            response_budget: MemoryBudget::for_responses(&options.settings.limits),
            parsers: ParserPool::new(parsers),
            options,
            render_page,
            paths,
            replica,
            metrics,
            quit,
        }
    }

    /// Adds the log position and this replica's name to the response headers, span and audit line.
    pub(super) fn with_position(&self, mut reply: Reply, position: LogPosition) -> Reply {
        Span::current().set_log_id(position.index, position.term);
        audit::update_current(|line| line.index = Some(position.index));
        let headers = reply.headers_mut();
        headers.insert(INDEX, HeaderValue::from(position.index));
        headers.insert(TERM, HeaderValue::from(position.term));
        reply::set_text(headers, REPLICA, &self.replica.name());
        if let Some(age) = position.age {
            reply::set_text(headers, STALENESS, &format!("{:.3}", age.as_secs_f64()));
        }
        reply
    }

    /// An empty lease on the memory budget for responses.
    pub(super) fn response_lease(&self) -> Lease {
        self.response_budget.lease()
    }

    /// The outlet for a response whose size depends on the state.
    pub(super) fn outlet(&self, ctx: &RequestContext) -> Outlet {
        Outlet::new(self.response_lease(), ctx.head.version)
    }

    /// Reads the groups that the caller may see.
    pub(super) async fn read(&self, ctx: &RequestContext) -> ApiResult<ReadResult> {
        let mut reading = self.read_unrestricted(ctx).await?;
        reading.view = restrict(ctx, reading.view).await?;
        Ok(reading)
    }

    /// Reads all groups with the consistency that the request specifies, or else the default.
    pub(super) async fn read_unrestricted(&self, ctx: &RequestContext) -> ApiResult<ReadResult> {
        let consistency = consistency::from_query(ctx.query(), self.settings())?;
        Ok(self.replica.read(consistency, self.read_deadline(ctx)).await?)
    }

    /// The deadline for a read that starts now, less the time that the request was queued.
    pub(super) fn read_deadline(&self, ctx: &RequestContext) -> Instant {
        let timeout = read_timeout(&ctx.head.headers, self.options.settings.read_timeout);
        Instant::now() + timeout.saturating_sub(ctx.waited)
    }
}

/// Removes from `view` what the caller may not read.
pub(super) async fn restrict(ctx: &RequestContext, view: View) -> ApiResult<View> {
    let Some(scope) = ctx.caller.read_scope() else { return Ok(view) };
    let heavy = view.series_count() > HEAVY_SERIES;
    offload(heavy, move || view.restrict(|key| scope.contains(key))).await
}

/// Runs `work` on a blocking thread if `heavy` is set, and inline otherwise.
pub(super) async fn offload<T: Send + 'static>(
    heavy: bool,
    work: impl FnOnce() -> T + Send + 'static,
) -> ApiResult<T> {
    if !heavy {
        return Ok(work());
    }
    let span = Span::current();
    let done = tokio::task::spawn_blocking(move || span.sync_scope(work)).await;
    done.map_err(|error| ApiError::Internal(error.to_string()))
}
