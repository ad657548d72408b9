//! The first step of each request: whether a handler gets it, and which, once there is a place for it.

use std::time::Duration;

use http::header::{ALLOW, HOST, TRANSFER_ENCODING};
use http::request::Parts;
use http::{Method, StatusCode, Version};
use tokio::sync::OwnedSemaphorePermit;

use super::answer::reply::{self, Reply};
use super::edge::{Call, Edge};
use super::observe;
use super::options::Options;
use super::places::Places;
use super::request::body::BodyReader;
use super::router::{Decision, GroupVerb, Route, Router};
use crate::telemetry::Refusal;

/// The routes, and the places of those who are served at once.
pub(super) struct Admission {
    router: Router,
    /// For all but pushes, which get theirs while their bodies are read.
    requests: Places,
}

/// What becomes of a request.
pub(super) enum Admitted {
    /// The handler of a route answers it.
    Yes {
        route: Route,
        /// Taken until the answer is made.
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
        Admission {
            router: Router::new(route_prefix, telemetry_path, *enable_admin_api),
            requests: Places::new(limits),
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
        let Parts { method, uri, .. } = call.head;
        let routed = self.router.route(method.as_str(), uri.path(), uri.query());
        // An empty push would empty its group, and is more likely a compressor that failed.
        let may_be_empty = !matches!(*method, Method::PUT | Method::POST);
        if routed.decodes_body
            && let Err(error) = body.check_gzip_header(may_be_empty).await
        {
            return edge.refuse(call, &error).into();
        }
        match routed.decision {
            Decision::Handle(route) if needs_place(&route) => match self.requests.take().await {
                Ok((place, waited)) => Admitted::Yes { route, place: Some(place), waited },
                Err(error) => {
                    Admitted::No { reply: edge.refuse_on(&route, call, &error), route: Some(route) }
                }
            },
            Decision::Handle(route) => Admitted::Yes { route, place: None, waited: Duration::ZERO },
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
}

/// Whether a request waits for a place before its handler gets it.
fn needs_place(route: &Route) -> bool {
    match route {
        Route::Group(group) => group.verb == GroupVerb::Delete,
        // Whoever watches the process must get an answer when it is busy, too.
        Route::Healthy | Route::Ready | Route::OwnMetrics | Route::ApiCluster => false,
        _ => true,
    }
}

/// Whether a request that leads there is to change a group.
fn is_change(method: &Method, path: &str) -> bool {
    [Method::PUT, Method::POST, Method::DELETE].contains(method) && path.contains("/metrics/job")
}

/// The answer to a header block that HTTP or our limit forbids.
fn head_fault(edge: &Edge, head: &Parts) -> Option<Reply> {
    if observe::head_bytes(head) > edge.options.limits.header_bytes as u64 {
        edge.metrics.observe_refusal(Refusal::Header);
        let status = StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE;
        return Some(reply::closing(status, "431 Request Header Fields Too Large"));
    }
    // hyper looks at the last coding only, and would hand on what the others have encoded.
    let mut codings = head.headers.get_all(TRANSFER_ENCODING).iter();
    if let Some(first) = codings.next()
        && (!first.as_bytes().eq_ignore_ascii_case(b"chunked") || codings.next().is_some())
    {
        return Some(reply::closing(StatusCode::NOT_IMPLEMENTED, "Unsupported transfer encoding"));
    }
    // A target without its slash is read as the name of a host.
    if head.uri.path().is_empty() {
        return Some(bad_request("400 Bad Request"));
    }
    // HTTP/1.1 wants exactly one.
    let mut hosts = head.headers.get_all(HOST).iter();
    match (hosts.next(), hosts.next()) {
        (None, _) if head.version == Version::HTTP_11 => {
            Some(bad_request("400 Bad Request: missing required Host header"))
        }
        (_, Some(_)) => Some(bad_request("400 Bad Request: too many Host headers")),
        (Some(host), _) if !is_host(host.as_bytes()) => {
            Some(bad_request("400 Bad Request: malformed Host header"))
        }
        _ => None,
    }
}

/// Whether it has only the characters of a host and its port, and brackets only around an address.
fn is_host(host: &[u8]) -> bool {
    let is_plain = |part: &[u8]| {
        part.iter().all(|byte| byte.is_ascii_alphanumeric() || b".:-_~%!$&'()*+,;=".contains(byte))
    };
    let Some(rest) = host.strip_prefix(b"[") else { return is_plain(host) };
    let mut parts = rest.splitn(2, |byte| *byte == b']');
    parts.next().is_some_and(is_plain)
        && parts.next().is_some_and(|port| matches!(port, [] | [b':', ..]) && is_plain(port))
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
