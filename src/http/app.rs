//! The service behind the client port: the router, and the limits on connections.

use std::convert::Infallible;
use std::sync::Arc;

use axum::extract::Request;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

use super::capacity::concurrency::{ConnectionCounts, CountedConnection};
use super::connection::activity::InProgress;
use super::connection::arrival::Arrival;
use super::handlers::unmatched::unmatched;
use super::layers::{self, Received};
use super::options::Options;
use super::page::RenderPage;
use super::response::reply::Reply;
use super::routes;
use super::routing::{self, RouteSpec};
use super::state::AppState;
use crate::replica::Replica;
use crate::telemetry::Metrics;
use crate::telemetry::client_log::Peer;

/// Serves HTTP requests. Cheap to clone.
#[derive(Clone)]
pub(crate) struct App(Arc<Inner>);

struct Inner {
    state: Arc<AppState>,
    router: axum::Router,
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
        let unmatched = layers::wrap(&state, Arc::new(unmatched), RouteSpec::UNMATCHED);
        App(Arc::new(Inner {
            router: routing::router(
                &table,
                |it| layers::wrap(&state, Arc::clone(&it.handler), it.spec),
                &unmatched,
            ),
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

    /// Routes one request to the layers around its handler.
    pub(super) fn handle(
        &self,
        mut request: Request,
        peer: Peer,
        in_progress: InProgress,
        arrival: Arrival,
    ) -> impl Future<Output = Result<Reply, Infallible>> + use<> {
        let Inner { state, router, .. } = &*self.0;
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
        let original_uri = normalized.map(|uri| std::mem::replace(request.uri_mut(), uri));
        request.extensions_mut().insert(Received { peer, arrival, in_progress, original_uri });
        router.clone().oneshot(request)
    }
}
