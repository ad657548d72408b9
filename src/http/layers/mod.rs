//! The layers around every handler, from the outside in: CORS, observation, audit, authentication and
//! admission.
//!
//! They are plain async functions that borrow one context. As a stack of tower layers, their nested types
//! took half of the time for checking this crate. What only some requests await is boxed, or it would
//! enlarge the future of every request.

mod admission;
mod audit;
mod auth;
mod cors;
mod errors;
mod head;
mod losses;
mod observe;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::Request;
use http::header::{CONNECTION, CONTENT_ENCODING, HeaderValue};
use http::{Method, Uri};
use http_body::Body as _;
use tower::{Service, service_fn};

use super::connection::activity::InProgress;
use super::connection::arrival::Arrival;
use super::handlers::erased::SharedHandler;
use super::request::body::BodyReader;
use super::request::otlp;
use super::response::reply::{self, Reply};
use super::routing::{GroupPath, RouteSpec};
use super::state::{RequestContext, SharedState};
use crate::auth::Caller;
use crate::limits::OTLP_TIMEOUT;
use crate::memory::{self, Use};
use crate::settings::Settings;
use crate::telemetry::client_log::Peer;

/// What is known of a request before it is routed. It travels in its extensions.
#[derive(Clone)]
pub(super) struct Received {
    pub(super) peer: Peer,
    pub(super) arrival: Arrival,
    /// Keeps the connection from counting as idle.
    pub(super) in_progress: InProgress,
    /// The URI as the client sent it, if routing needed a normalized one.
    pub(super) original_uri: Option<Uri>,
}

/// What the layers know about the route that they wrap.
struct RouteContext {
    state: SharedState,
    spec: RouteSpec,
    handler: SharedHandler,
}

impl RouteContext {
    /// The group in the path, if this route has one.
    fn group(&self, uri: &Uri) -> Option<GroupPath> {
        self.spec.has_group().then(|| self.state.options.group_path(uri.path())).flatten()
    }
}

/// Wraps a handler in the layers.
pub(super) fn wrap(
    state: &SharedState,
    handler: SharedHandler,
    spec: RouteSpec,
) -> impl Service<Request, Response = Reply, Error = Infallible, Future: Send>
+ Clone
+ Send
+ Sync
+ use<> {
    let route = Arc::new(RouteContext { state: Arc::clone(state), spec, handler });
    service_fn(move |request| serve(Arc::clone(&route), request))
}

/// Serves one request, and then drains what the handler did not read of its body.
async fn serve(route: Arc<RouteContext>, request: Request) -> Result<Reply, Infallible> {
    let state = &route.state;
    let in_flight = state.metrics.request_in_flight();
    let (mut head, body) = request.into_parts();
    let Received { peer, arrival, in_progress, original_uri } =
        head.extensions.remove().expect("`App::handle` adds it to every request");
    head.uri = original_uri.unwrap_or(head.uri);
    let Settings { route_prefix, limits, .. } = state.settings();
    let otlp =
        state.options.otlp.as_ref().and_then(|_| otlp::response_encoding(route_prefix, &head));
    let timeout = limits.request_timeout.min(otlp.map_or(Duration::MAX, |_| OTLP_TIMEOUT));
    let origin = cors::allow_origin(&route, &mut head, otlp.is_some());
    let mut ctx = RequestContext {
        content_length: body.size_hint().exact(),
        body: BodyReader::new(body, &head.headers, &state.bodies).waiting(timeout).into(),
        head,
        peer,
        caller: Caller::default(),
        timeout,
        waited: Duration::ZERO,
        arrival,
        admitted: None,
    };
    // A preflight has no credentials, so it must not reach authentication.
    let mut reply = if origin.is_some() && ctx.head.method == Method::OPTIONS {
        cors::preflight(&ctx.head.headers)
    } else {
        observe::observe(&route, &mut ctx, otlp).await
    };
    if let Some(origin) = origin {
        cors::grant(reply.headers_mut(), origin);
    }
    in_progress.set_compressed(reply.headers().contains_key(CONTENT_ENCODING));
    let body = ctx.body.into_inner();
    // While the replica shuts down, this makes keep-alive clients reconnect before it drops them.
    // While new connections wait for memory, it makes them take turns.
    if !body.has_ended() || state.replica.is_draining() || memory::is_waiting(Use::Connection) {
        reply.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    body.finish(&in_progress);
    Ok(reply::hold(reply, (in_flight, in_progress)))
}
