//! What every handler needs: what all requests share, one call, and work for other threads.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{FromRequest, FromRequestParts, Request};
use http::StatusCode;
use http::header::{HeaderName, HeaderValue};
use http::request::Parts;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::access::Caller;
use super::answer::error::ApiError;
use super::answer::reply::{self, Reply};
use super::budget::{Budget, Lease};
use super::demand::Demand;
use super::exchange::{Exchange, Shared};
use super::options::Options;
use super::parsers::Parsers;
use super::request::consistency::{consistency, read_timeout};
use super::routing::GroupPath;
use crate::raft::{Applied, Reading, Replica};
use crate::telemetry::trace::Span;
use crate::telemetry::{Metrics, audit};

const INDEX: HeaderName = HeaderName::from_static("x-quorumgate-index");
const TERM: HeaderName = HeaderName::from_static("x-quorumgate-term");
/// Seconds.
const STALENESS: HeaderName = HeaderName::from_static("x-quorumgate-staleness");
const REPLICA: HeaderName = HeaderName::from_static("x-quorumgate-replica");

/// More series than this are rendered outside the runtime's threads.
pub(super) const HEAVY_SERIES: u64 = 500;

/// What all requests share.
pub(super) struct Edge {
    pub(super) options: Options,
    pub(super) replica: Replica,
    pub(super) metrics: Metrics,
    /// Cancelled when a client asks the process to stop.
    pub(super) quit: CancellationToken,
    /// What kinds of scrapes are worth a cache.
    pub(super) demand: Demand,
    answers: Budget,
    pub(super) parsers: Parsers,
}

/// The `State` extractor of every handler.
pub(super) type EdgeState = axum::extract::State<Arc<Edge>>;

/// Extractor for the request head and for what the layers found out. It must be the last argument.
pub(super) struct Call {
    pub(super) head: Parts,
    pub(super) exchange: Arc<Exchange>,
    pub(super) caller: Caller,
    /// How long the request waited for a concurrency slot. This counts against its timeout.
    pub(super) waited: Duration,
}

/// Request extension: how long the request waited for a concurrency slot.
#[derive(Clone, Copy, Default)]
pub(super) struct QueueTime(pub(super) Duration);

impl<S: Sync> FromRequest<S> for Call {
    type Rejection = ApiError;

    async fn from_request(request: Request, _: &S) -> Result<Call, ApiError> {
        let (mut head, _) = request.into_parts();
        let Shared(exchange) = Shared::of(&head)?;
        let caller = head.extensions.remove().unwrap_or_default();
        let QueueTime(waited) = head.extensions.remove().unwrap_or_default();
        Ok(Call { head, exchange, caller, waited })
    }
}

impl FromRequestParts<Arc<Edge>> for GroupPath {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, edge: &Arc<Edge>) -> Result<Self, ApiError> {
        let group = GroupPath::split(&edge.options.route_prefix, head.uri.path());
        group.ok_or_else(|| ApiError::Internal("the path of this route has no group".to_owned()))
    }
}

impl Call {
    /// Answers that a change was made. What may have been meant otherwise is told, and logged.
    pub(super) fn accept(&self, status: StatusCode, doubts: &[String]) -> Reply {
        let (method, logged_source) = (&self.head.method, self.exchange.peer);
        for doubt in doubts {
            tracing::warn!(%method, %logged_source, err = doubt, "done, perhaps not as it was meant");
        }
        reply::accepted(status, doubts)
    }

    pub(super) fn query(&self) -> Option<&str> {
        self.head.uri.query()
    }
}

/// What an answer says of the state that it is from.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stamp {
    /// Of the log.
    pub(super) index: u64,
    pub(super) term: u64,
    /// How old it can be at most, if it may be old at all.
    pub(super) age: Option<Duration>,
}

impl Stamp {
    pub(super) fn of(reading: &Reading) -> Stamp {
        Stamp { index: reading.index, term: reading.term, age: reading.age }
    }

    pub(super) fn after(applied: &Applied) -> Stamp {
        Stamp { index: applied.index, term: applied.term, age: None }
    }
}

impl Edge {
    pub(super) fn new(
        options: Options,
        replica: Replica,
        metrics: Metrics,
        quit: CancellationToken,
    ) -> Edge {
        let parsers = std::thread::available_parallelism().map_or(1, usize::from);
        Edge {
            demand: Demand::default(),
            answers: Budget::of_answers(&options.limits),
            parsers: Parsers::new(parsers),
            options,
            replica,
            metrics,
            quit,
        }
    }

    /// Marks an answer with where it stands and who gave it.
    pub(super) fn stamp(&self, mut reply: Reply, stamp: Stamp) -> Reply {
        Span::current().at(stamp.index, stamp.term);
        audit::note(|line| line.index = Some(stamp.index));
        let headers = reply.headers_mut();
        headers.insert(INDEX, HeaderValue::from(stamp.index));
        headers.insert(TERM, HeaderValue::from(stamp.term));
        reply::set_text(headers, REPLICA, &self.replica.name());
        if let Some(age) = stamp.age {
            reply::set_text(headers, STALENESS, &format!("{:.3}", age.as_secs_f64()));
        }
        reply
    }

    /// What an answer takes of the memory for answers: nothing yet.
    pub(super) fn answer_lease(&self) -> Lease {
        self.answers.lease()
    }

    /// The state, as fresh as the request or else the flags want it.
    pub(super) async fn read(&self, call: &Call) -> Result<Reading, ApiError> {
        let consistency = consistency(call.query(), &self.options)?;
        Ok(self.replica.read(consistency, self.read_deadline(call)).await?)
    }

    /// When a read that begins now must have its answer from the replica.
    pub(super) fn read_deadline(&self, call: &Call) -> Instant {
        let timeout = read_timeout(&call.head.headers, self.options.read_timeout);
        Instant::now() + timeout.saturating_sub(call.waited)
    }

    /// The same for a change.
    pub(super) fn deadline(&self, call: &Call) -> Instant {
        Instant::now() + self.options.limits.request_timeout.saturating_sub(call.waited)
    }
}

/// Runs what may take long outside the runtime's threads.
pub(super) async fn offload<T: Send + 'static>(
    heavy: bool,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, ApiError> {
    if !heavy {
        return Ok(work());
    }
    let span = Span::current();
    let done = tokio::task::spawn_blocking(move || span.during(work)).await;
    done.map_err(|error| ApiError::Internal(error.to_string()))
}
