//! The service behind the client port: the router with its layers, and the lifetime of a request.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::extract::Request;
use http::header::{CONNECTION, CONTENT_ENCODING, HeaderValue};
use http_body::Body as _;
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

use super::capacity::concurrency::{ConnectionCounts, CountedConnection};
use super::connection::activity::InProgress;
use super::connection::arrival::Arrival;
use super::exchange::Exchange;
use super::handlers::unmatched::unmatched;
use super::options::Options;
use super::page::RenderPage;
use super::request::body::{BodyReader, BodyResources};
use super::request::otlp;
use super::response::reply::{self, Reply};
use super::routing::{self, RouteSpec};
use super::state::AppState;
use super::{layers, routes};
use crate::limits::OTLP_TIMEOUT;
use crate::memory::{self, Use};
use crate::replica::Replica;
use crate::settings::Settings;
use crate::telemetry::Metrics;
use crate::telemetry::client_log::Peer;

/// Serves HTTP requests. Cheap to clone.
#[derive(Clone)]
pub(crate) struct App(Arc<Inner>);

struct Inner {
    state: Arc<AppState>,
    router: axum::Router,
    bodies: Arc<BodyResources>,
    addresses: ConnectionCounts,
    connections: Arc<Semaphore>,
}

impl App {
    /// The audit log must be open by now. `quit` is cancelled when a client asks the process to stop.
    pub(crate) fn new(
        options: Options,
        render_page: RenderPage,
        replica: Replica,
        metrics: Metrics,
        quit: CancellationToken,
    ) -> App {
        let connections = options.settings.limits.connections.min(Semaphore::MAX_PERMITS);
        if options.otlp.is_some() {
            // Export each counter at 0, or `increase()` would miss its first increment.
            metrics.count_otlp_points(0, 0, 0);
        }
        let table = routes::table(&options.settings);
        let paths = routing::paths(&options.settings.route_prefix, &table);
        let state = Arc::new(AppState::new(options, render_page, paths, replica, metrics, quit));
        let unmatched = layers::wrap(&state, &routing::erase(unmatched), RouteSpec::UNMATCHED);
        App(Arc::new(Inner {
            router: routing::router(
                &table,
                |it| layers::wrap(&state, &it.handler, it.spec),
                &unmatched,
            ),
            bodies: Arc::new(BodyResources::new(&state.settings().limits)),
            addresses: ConnectionCounts::default(),
            connections: Arc::new(Semaphore::new(connections)),
            state,
        }))
    }

    /// Reserves a slot for a new connection, if one is free. All listeners share the slots.
    pub(super) fn connection_slot(
        &self,
        peer: Peer,
    ) -> Option<(OwnedSemaphorePermit, CountedConnection)> {
        let Inner { state, addresses, connections, .. } = &*self.0;
        let counted = addresses.admit(peer, state.settings().limits.connections_per_address)?;
        Some((Arc::clone(connections).try_acquire_owned().ok()?, counted))
    }

    /// What [`crate::memory::Monitor::run`] calls to free memory.
    pub(crate) fn cache_dropper(&self) -> impl Fn(bool) + Clone + use<> {
        let state = Arc::clone(self.state());
        move |has_cached| {
            state.subsets.clear();
            state.replica.forget_deletions();
            if has_cached {
                state.replica.view().drop_caches();
            }
        }
    }

    pub(super) fn state(&self) -> &Arc<AppState> {
        &self.0.state
    }

    /// Routes one request, and then drains what the handler did not read of its body.
    pub(super) async fn handle(
        self,
        mut request: Request,
        peer: Peer,
        guard: InProgress,
        arrival: Arrival,
    ) -> Reply {
        let Inner { state, router, bodies, .. } = &*self.0;
        let in_flight = state.metrics.request_in_flight();
        let body = std::mem::take(request.body_mut());
        let mut normalized = routing::normalized(request.uri().path());
        if normalized.is_some()
            && let Some(uri) = routing::without_doubled_slash(
                &state.settings().route_prefix,
                request.method(),
                request.uri(),
            )
        {
            normalized = routing::normalized(uri.path());
            *request.uri_mut() = uri;
        }
        let Settings { route_prefix, limits, .. } = state.settings();
        let otlp = state
            .options
            .otlp
            .as_ref()
            .and_then(|_| otlp::response_encoding(route_prefix, &request));
        let timeout = limits.request_timeout.min(otlp.map_or(Duration::MAX, |_| OTLP_TIMEOUT));
        let exchange = Arc::new(Exchange {
            peer,
            original_uri: normalized.map(|uri| std::mem::replace(request.uri_mut(), uri)),
            content_length: body.size_hint().exact(),
            otlp,
            timeout,
            arrival,
            body: Mutex::new(BodyReader::new(body, request.headers(), bodies).waiting(timeout)),
            admission_start: OnceLock::new(),
            in_progress: guard,
        });
        request.extensions_mut().insert(Arc::clone(&exchange));
        let Ok(mut reply) = router.clone().oneshot(request).await;
        exchange.in_progress.set_compressed(reply.headers().contains_key(CONTENT_ENCODING));

        let mut body = exchange.body.lock().await;
        // While the replica shuts down, this makes keep-alive clients reconnect before it drops them.
        // While new connections wait for memory, it makes them take turns.
        if !body.has_ended() || state.replica.is_draining() || memory::is_waiting(Use::Connection) {
            reply.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        body.finish(Arc::clone(&exchange));
        drop(body);
        reply::hold(reply, (in_flight, exchange))
    }
}
