//! From a request to its answer, in four steps: guard, admit, dispatch, observe.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use http::header::{CONNECTION, HeaderValue};
use http::{Request, StatusCode};
use http_body::Body as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::access::Caller;
use super::admission::{Admission, Admitted};
use super::answer::error::ApiError;
use super::answer::reply::{self, Reply};
use super::audit;
use super::connection::InProgress;
use super::edge::{Call, Edge};
use super::handlers::{
    admin, api_v1, cluster, delete, groups, lifecycle, push, scrape, status_page, usage,
};
use super::listener::Peer;
use super::observe;
use super::options::Options;
use super::places::{Addresses, Visit};
use super::request::body::{Bodies, BodyReader, RequestBody};
use super::router::{GroupVerb, Route};
use super::spans;
use crate::raft::Replica;
use crate::telemetry::Metrics;
use crate::telemetry::trace::Span;

/// Answers requests. Cheap to clone.
#[derive(Clone)]
pub(crate) struct App {
    inner: Arc<Inner>,
}

struct Inner {
    edge: Edge,
    admission: Admission,
    bodies: Bodies,
    addresses: Addresses,
    connections: Arc<Semaphore>,
}

/// How a request came in; travels with it as an extension.
#[derive(Clone)]
pub(super) struct Arrival {
    pub(super) peer: Peer,
    /// Keeps the connection counted as busy until the answer is sent and the body has come.
    pub(super) in_progress: Arc<InProgress>,
}

impl App {
    /// `quit` is cancelled when a client asks the process to stop.
    pub(crate) fn new(
        options: Options,
        replica: Replica,
        metrics: Metrics,
        quit: CancellationToken,
    ) -> App {
        let connections = options.limits.connections.min(Semaphore::MAX_PERMITS);
        let inner = Inner {
            admission: Admission::new(&options),
            bodies: Bodies::new(&options.limits),
            addresses: Addresses::default(),
            connections: Arc::new(Semaphore::new(connections)),
            edge: Edge::new(options, replica, metrics, quit),
        };
        App { inner: Arc::new(inner) }
    }

    /// A place for one more connection, if there is one; all listeners share them.
    pub(super) fn connection_slot(&self, peer: Peer) -> Option<(OwnedSemaphorePermit, Visit)> {
        let Inner { edge, addresses, connections, .. } = &*self.inner;
        let visit = addresses.admit(peer, edge.options.limits.connections_per_address)?;
        Some((Arc::clone(connections).try_acquire_owned().ok()?, visit))
    }

    /// The app as a service. All routes are one fallback: upstream's routes have rules of their own
    /// for redirects, methods and encoded separators, which `router` decides.
    pub(super) fn routes(&self) -> axum::Router {
        axum::Router::new().fallback(answer).with_state(self.clone())
    }

    pub(super) fn edge(&self) -> &Edge {
        &self.inner.edge
    }

    pub(super) fn metrics(&self) -> &Metrics {
        &self.inner.edge.metrics
    }

    /// Answers one request.
    async fn answer(&self, request: Request<RequestBody>, arrival: Arrival) -> Reply {
        let Arrival { peer, in_progress } = arrival;
        let Inner { edge, bodies, admission, .. } = &*self.inner;
        let in_flight = edge.metrics.request_in_flight();
        let (head, body) = request.into_parts();
        let announced = body.size_hint().exact();
        let mut body = BodyReader::new(body, &head.headers, &edge.options.limits, bodies);
        let call = Call { head: &head, peer, caller: &Caller::default(), waited: Duration::ZERO };

        let span = spans::request(edge, admission, call, announced).or_fail("the client went away");
        let mut reply = {
            let steps = pin!(self.take_steps(call, &mut body, announced));
            span.around(pin!(audit::around(edge, admission, call, announced, steps))).await
        };
        spans::answer(span.done(), &mut reply);
        let is_unread = !body.has_ended();
        body.dismiss(Arc::clone(&in_progress));
        // Whoever keeps the connection would be cut off in the end; told so, it goes elsewhere in time.
        if is_unread || edge.replica.is_retiring() {
            reply.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        reply.body_mut().hold(Box::new(in_flight));
        reply.body_mut().hold(Box::new(in_progress));
        reply
    }

    async fn take_steps(
        &self,
        call: Call<'_>,
        body: &mut BodyReader<'_>,
        announced_body: Option<u64>,
    ) -> Reply {
        let Inner { edge, admission, .. } = &*self.inner;
        let Some(guard) = &edge.options.guard else {
            return self.serve(call, body, announced_body).await;
        };
        let (caller, verdict) = Box::pin(guard.check(call, admission, &edge.options)).await;
        audit::asked_by(&caller.principal);
        let mut reply = match verdict {
            Ok(()) => self.serve(Call { caller: &caller, ..call }, body, announced_body).await,
            Err(denial) => edge.refuse(call, &ApiError::Denied(denial)),
        };
        guard.finish(call.head, &mut reply);
        reply
    }

    /// The steps of a request that is let in.
    async fn serve(
        &self,
        mut call: Call<'_>,
        body: &mut BodyReader<'_>,
        announced_body: Option<u64>,
    ) -> Reply {
        let Inner { edge, admission, .. } = &*self.inner;
        let begun = Instant::now();
        let admitting = Span::step("admission");
        let admitted = admission.admit(edge, call, body).await;
        if let Admitted::No { reply, .. } = &admitted
            && !reply.status().is_success()
        {
            admitting.fail(reply.status());
        }
        drop(admitting);
        let (route, reply) = match admitted {
            Admitted::No { route: None, reply } => return reply,
            Admitted::No { route: Some(route), reply } => (route, reply),
            Admitted::Yes { route, place, waited } => {
                call.waited = waited;
                let answered = dispatch(edge, call, body, &route).await;
                let mut reply =
                    answered.unwrap_or_else(|error| edge.refuse_on(&route, call, &error));
                // Any other answer is made by now, and who reads it slowly keeps nobody out.
                if route == Route::ApiSnapshot {
                    reply.body_mut().hold(Box::new(place));
                }
                (route, reply)
            }
        };
        observe::answered(edge, call.head, &route, reply.status(), announced_body, begun);
        reply
    }
}

async fn answer(State(app): State<App>, mut request: Request<RequestBody>) -> Response {
    let Some(arrival) = request.extensions_mut().remove::<Arrival>() else {
        return StatusCode::INTERNAL_SERVER_ERROR.into_response();
    };
    app.answer(request, arrival).await.map(axum::body::Body::new)
}

/// Gives a request to the handler of its route. All but pushes and scrapes are boxed, since every request
/// pays for copying the largest future.
async fn dispatch(
    edge: &Edge,
    call: Call<'_>,
    body: &mut BodyReader<'_>,
    route: &Route,
) -> Result<Reply, ApiError> {
    audit::check(route)?;
    match route {
        Route::Scrape => scrape::scrape(edge, call).await,
        Route::OwnMetrics => Box::pin(scrape::own_metrics(edge, call.head)).await,
        Route::Group(group) if group.verb == GroupVerb::Delete => {
            Box::pin(delete::delete(edge, call, group)).await
        }
        Route::Group(group) => push::push(edge, call, body, group).await,
        Route::Healthy => Ok(lifecycle::probed(call, lifecycle::healthy(&edge.replica.health()))),
        Route::Ready => Ok(lifecycle::probed(call, lifecycle::readiness(edge, call.query()))),
        Route::Quit => Ok(lifecycle::quit(edge, call)),
        Route::QuitHelp => Ok(lifecycle::quit_help()),
        Route::StatusPage => Box::pin(status_page::status_page(edge, call)).await,
        Route::StaticFile => Ok(reply::not_found()),
        Route::Pprof => Ok(lifecycle::pprof()),
        Route::ApiStatus => Ok(api_v1::status(&edge.options)),
        Route::ApiMetrics => Box::pin(api_v1::metrics(edge, call)).await,
        Route::ApiUsage => Box::pin(usage::usage(edge, call)).await,
        Route::ApiGroups => Box::pin(groups::list(edge, call)).await,
        Route::ApiDeleteGroups => Box::pin(groups::delete(edge, call)).await,
        Route::ApiGroupsOptions => Ok(reply::empty(StatusCode::OK)),
        Route::ApiCluster => Ok(cluster::status(edge)),
        Route::ApiSnapshot => Box::pin(admin::snapshot(edge, call)).await,
        Route::ApiMember(verb) => Box::pin(cluster::change(edge, call, *verb)).await,
        Route::ApiOptions => Ok(api_v1::options()),
        Route::ApiWipe => Box::pin(admin::wipe(edge, call)).await,
    }
}
