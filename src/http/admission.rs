//! The first step of each request: whether a handler gets it, and which, once there is a place for it.

use std::sync::Arc;
use std::time::Duration;

use http::header::{ALLOW, HOST};
use http::request::Parts;
use http::{Method, StatusCode, Version};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::answer::error::ApiError;
use super::answer::reply::{self, Reply};
use super::edge::{Call, Edge};
use super::observe;
use super::options::Options;
use super::request::body::BodyReader;
use super::router::{Decision, GroupVerb, Route, Router};
use crate::telemetry::Refusal;

/// The routes, and the places of those who are served at once.
pub(super) struct Admission {
    router: Router,
    /// For requests that bring no body.
    requests: Arc<Semaphore>,
    /// For those that bring one: while these stand still, all others go on.
    uploads: Arc<Semaphore>,
}

/// What becomes of a request.
pub(super) enum Admitted {
    /// The handler of a route answers it.
    Yes {
        route: Route,
        /// Taken until the answer is sent.
        place: Option<OwnedSemaphorePermit>,
        waited: Duration,
    },
    /// It is answered already. `route`: as what it counts nevertheless.
    No { route: Option<Route>, reply: Reply },
}

impl From<Reply> for Admitted {
    fn from(reply: Reply) -> Admitted {
        Admitted::No { route: None, reply }
    }
}

impl Admission {
    pub(super) fn new(options: &Options) -> Admission {
        let Options { route_prefix, telemetry_path, enable_admin_api, limits, .. } = options;
        let places = limits.concurrent_requests.min(Semaphore::MAX_PERMITS);
        Admission {
            router: Router::new(route_prefix, telemetry_path, *enable_admin_api),
            requests: Arc::new(Semaphore::new(places)),
            uploads: Arc::new(Semaphore::new(places)),
        }
    }

    /// Checks the head of a request, finds its route, and waits for a place.
    pub(super) async fn admit(
        &self,
        edge: &Edge,
        call: Call<'_>,
        body: &mut BodyReader<'_>,
    ) -> Admitted {
        if let Some(reply) = head_fault(edge, call.head) {
            return reply.into();
        }
        let (begun, limits) = (Instant::now(), &edge.options.limits);
        let Parts { method, uri, .. } = call.head;
        let routed = self.router.route(method.as_str(), uri.path(), uri.query());
        let reads_body = routed.decodes_body && body.is_gzip();
        // Taken before the first byte of a body is read, so that it bounds those who hold some.
        let places = self.places_for(&routed.decision, reads_body);
        let place = one_of(places, limits.request_timeout).await;
        if place.is_none() && places.is_some() {
            let reply = edge.refuse(call, &ApiError::Overload(limits.concurrent_requests));
            let route =
                if let Decision::Handle(route) = routed.decision { Some(route) } else { None };
            return Admitted::No { route, reply };
        }
        let waited = begun.elapsed();
        if reads_body && let Err(error) = body.check_gzip_header().await {
            return edge.refuse(call, &error).into();
        }
        match routed.decision {
            Decision::Handle(route) => Admitted::Yes { route, place, waited },
            Decision::Redirect { status, location }
                if status == StatusCode::MOVED_PERMANENTLY && is_change(method, &location) =>
            {
                edge.redirect_change(call, status, &location).into()
            }
            other => undirected(other, method).into(),
        }
    }

    /// Where a request leads, if it is admitted.
    pub(super) fn decision(&self, head: &Parts) -> Decision {
        self.router.route(head.method.as_str(), head.uri.path(), head.uri.query()).decision
    }

    /// The places of which a request needs one, if it does.
    fn places_for(&self, decision: &Decision, reads_body: bool) -> Option<&Arc<Semaphore>> {
        if reads_body {
            return Some(&self.uploads);
        }
        let Decision::Handle(route) = decision else { return None };
        match route {
            Route::Group(group) if group.verb != GroupVerb::Delete => Some(&self.uploads),
            // Whoever watches the process must get an answer when it is busy, too.
            Route::Healthy | Route::Ready | Route::OwnMetrics | Route::ApiCluster => None,
            _ => Some(&self.requests),
        }
    }
}

/// Whether a request that leads there is to change a group.
fn is_change(method: &Method, path: &str) -> bool {
    [Method::PUT, Method::POST, Method::DELETE].contains(method) && path.contains("/metrics/job")
}

/// One of these places, if there are any and one becomes free in time.
async fn one_of(
    places: Option<&Arc<Semaphore>>,
    patience: Duration,
) -> Option<OwnedSemaphorePermit> {
    let place = Arc::clone(places?).acquire_owned();
    tokio::time::timeout(patience, place).await.ok()?.ok()
}

/// The answer to a header block that HTTP or our limit forbids.
fn head_fault(edge: &Edge, head: &Parts) -> Option<Reply> {
    if observe::head_bytes(head) > edge.options.limits.header_bytes as u64 {
        edge.metrics.observe_refusal(Refusal::Header);
        let status = StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE;
        return Some(reply::closing(status, "431 Request Header Fields Too Large"));
    }
    // HTTP/1.1 wants exactly one.
    match head.headers.get_all(HOST).iter().count() {
        0 if head.version == Version::HTTP_11 => {
            Some(bad_request("400 Bad Request: missing required Host header"))
        }
        0 | 1 => None,
        _ => Some(bad_request("400 Bad Request: too many Host headers")),
    }
}

/// The answer for a request that no handler gets.
fn undirected(decision: Decision, method: &Method) -> Reply {
    match decision {
        Decision::Options { allow } => {
            let mut reply = reply::empty(StatusCode::OK);
            if !allow.is_empty() {
                reply::set_text(reply.headers_mut(), ALLOW, &allow);
            }
            reply
        }
        Decision::Redirect { status, location } => reply::redirect(status, &location, method),
        Decision::MethodNotAllowed { allow } => {
            let mut reply = reply::line(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
            reply::set_text(reply.headers_mut(), ALLOW, &allow);
            reply
        }
        Decision::NotFound | Decision::Handle(_) => reply::not_found(),
        Decision::BadRequest => bad_request("400 Bad Request"),
    }
}

fn bad_request(text: &'static str) -> Reply {
    reply::closing(StatusCode::BAD_REQUEST, text)
}
