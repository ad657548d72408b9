//! What every handler needs: what all requests share, one call, and work for other threads.

use std::time::Duration;

use http::StatusCode;
use http::header::{HeaderName, HeaderValue};
use http::request::Parts;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::access::Caller;
use super::answer::document;
use super::answer::error::ApiError;
use super::answer::reply::{self, Reply};
use super::budget::{Budget, Lease};
use super::demand::Demand;
use super::listener::Peer;
use super::options::Options;
use super::parsers::Parsers;
use super::request::consistency::{consistency, read_timeout};
use super::request::doubts;
use super::router::Route;
use super::spans;
use crate::group::shorten;
use crate::limits::REFUSAL_BYTES_LOGGED;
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

/// Who asks for what, without the body.
#[derive(Clone, Copy)]
pub(super) struct Call<'a> {
    pub(super) head: &'a Parts,
    pub(super) peer: Peer,
    pub(super) caller: &'a Caller,
    /// How long it has waited for its turn, which is taken off the time for its answer.
    pub(super) waited: Duration,
}

impl Call<'_> {
    /// Answers that a change was made. What may have been meant otherwise is told, and logged.
    pub(super) fn accept(self, status: StatusCode, doubts: &[String]) -> Reply {
        let (method, logged_source) = (&self.head.method, self.peer);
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

    /// Answers with an error, counts it and logs it.
    pub(super) fn refuse(&self, call: Call<'_>, error: &ApiError) -> Reply {
        if let Some(refusal) = error.refusal() {
            self.metrics.observe_refusal(refusal);
        }
        let (method, logged_source, err) = (&call.head.method, call.peer, error.logged());
        super::audit::refused(error, &err);
        if let ApiError::Denied(denial) = error {
            self.metrics.count_denials(denial.reason(), 1);
        }
        spans::refused(error, &err);
        let err = &*shorten(&err, REFUSAL_BYTES_LOGGED);
        let path = &*shorten(call.head.uri.path(), REFUSAL_BYTES_LOGGED / 4);
        match error {
            ApiError::Internal(_) => {
                tracing::error!(%method, %logged_source, err, "request failed");
            }
            ApiError::Rejected(_) => {
                tracing::warn!(%method, %logged_source, err, path, "push rejected");
            }
            // These mark no group, so nothing else tells which job it was.
            ApiError::GroupingKey(_)
            | ApiError::Encoding(_)
            | ApiError::Parse(_)
            | ApiError::BodyTooLarge(_)
            | ApiError::TooManySeries(_)
            | ApiError::Labels(_)
            | ApiError::OverLimit(_) => {
                tracing::warn!(%method, %logged_source, err, path, "request refused");
            }
            _ => tracing::debug!(%method, %logged_source, err, path, "request refused"),
        }
        error.reply()
    }

    /// The same in the form that the answers of a route have.
    pub(super) fn refuse_on(&self, route: &Route, call: Call<'_>, error: &ApiError) -> Reply {
        let reply = self.refuse(call, error);
        match route {
            Route::ApiMetrics
            | Route::ApiStatus
            | Route::ApiUsage
            | Route::ApiGroups
            | Route::ApiDeleteGroups => document::failure(reply, &error.text()),
            _ => reply,
        }
    }

    /// Redirects a change because of its path. Most clients take that for success.
    pub(super) fn redirect_change(
        &self,
        call: Call<'_>,
        status: StatusCode,
        location: &str,
    ) -> Reply {
        self.metrics.observe_redirected_change();
        let err = doubts::of_redirect(call.head.uri.path());
        let (method, logged_source) = (&call.head.method, call.peer);
        tracing::warn!(%method, %logged_source, err, "redirected a push or delete");
        reply::redirect_change(status, location, &err)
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
    pub(super) async fn read(&self, call: Call<'_>) -> Result<Reading, ApiError> {
        let consistency = consistency(call.query(), &self.options)?;
        Ok(self.replica.read(consistency, self.read_deadline(call)).await?)
    }

    /// When a read that begins now must have its answer from the replica.
    pub(super) fn read_deadline(&self, call: Call<'_>) -> Instant {
        let timeout = read_timeout(&call.head.headers, self.options.read_timeout);
        Instant::now() + timeout.saturating_sub(call.waited)
    }

    /// The same for a change.
    pub(super) fn deadline(&self, call: Call<'_>) -> Instant {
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
