//! `--web.internal-listen-address`: probes and self-metrics, without TLS or authentication.
//!
//! It has its own routes and connection limit, so it exposes no pushed data and keeps responding
//! when clients use every connection of the client port.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn};
use axum::routing::any;
use http::header::ALLOW;
use http::{HeaderMap, Method, StatusCode, Uri};
use hyper::server::conn::http1::Builder;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use tokio::task::{AbortHandle, JoinSet};
use tokio_util::sync::CancellationToken;

use super::app::App;
use super::connection::listener::{Listener, Socket};
use super::handlers::{cluster, lifecycle, scrape};
use super::response::reply::{self, Reply};
use super::routing::url;
use super::state::AppState;
use crate::api::cluster::HEARTBEATS_PATH;
use crate::api::error::ErrorHeader;
use crate::limits::{INTERNAL_CONNECTIONS_MAX, INTERNAL_HEADER_BYTES_MAX};

/// Serves the internal listener until `shutdown` is cancelled.
pub(crate) async fn serve_internal(listener: Listener, app: App, shutdown: CancellationToken) {
    let limits = &app.state().options.settings.limits;
    let timeout = limits.header_timeout.saturating_add(limits.request_timeout);
    let router = router(app.state());
    let mut connections = JoinSet::new();
    let mut oldest_first = VecDeque::<AbortHandle>::new();
    while let Some((socket, _)) = shutdown.run_until_cancelled(listener.next()).await {
        while connections.try_join_next().is_some() {}
        oldest_first.retain(|connection| !connection.is_finished());
        // Evict the oldest: if new connections were rejected, idle ones could make probes fail.
        if oldest_first.len() >= INTERNAL_CONNECTIONS_MAX
            && let Some(oldest) = oldest_first.pop_front()
        {
            oldest.abort();
            connections.join_next().await;
        }
        let connection = serve_connection(socket, router.clone(), timeout);
        oldest_first.push_back(connections.spawn(connection));
    }
}

/// Serves a single request, then closes the connection.
async fn serve_connection(socket: Socket, router: Router, timeout: Duration) {
    let service = TowerToHyperService::new(router);
    let connection = Builder::new()
        .keep_alive(false)
        .half_close(true)
        .header_read_timeout(None)
        .max_buf_size(INTERNAL_HEADER_BYTES_MAX)
        .serve_connection(TokioIo::new(socket), service);
    if let Ok(Err(error)) = tokio::time::timeout(timeout, connection).await {
        tracing::debug!(err = %error, "internal connection ended");
    }
}

/// The internal routes. They also exist with the route prefix, so that a probe needs only a new port.
fn router(state: &Arc<AppState>) -> Router {
    type Shared = State<Arc<AppState>>;
    let healthy = async |State(state): Shared| lifecycle::healthy(&state.replica.health());
    let ready = async |State(state): Shared, uri: Uri| lifecycle::readiness(&state, uri.query());
    let heartbeats = async |State(state): Shared| cluster::heartbeats(&state);
    let metrics = async |State(state): Shared, headers: HeaderMap| {
        scrape::render_self_metrics(&state, &headers).await
    };
    let prefix = &state.settings().route_prefix;
    let mut router = Router::new().route(HEARTBEATS_PATH, any(heartbeats));
    for prefix in BTreeSet::from(["", prefix, &url::encode_path(prefix.as_bytes())]) {
        router = router
            .route(&format!("{prefix}/-/healthy"), any(healthy))
            .route(&format!("{prefix}/-/ready"), any(ready))
            .route(&format!("{prefix}/-/metrics"), any(metrics));
    }
    router.fallback(not_found).layer(from_fn(read_only)).with_state(Arc::clone(state))
}

async fn not_found() -> Reply {
    let text = "404: this is the internal listener, with /-/healthy, /-/ready, /-/heartbeats and /-/metrics only";
    reply::text_line(StatusCode::NOT_FOUND, text)
}

/// Allows only GET, HEAD and OPTIONS, and adds the error header.
async fn read_only(request: Request, next: Next) -> Reply {
    let mut reply = if [Method::GET, Method::HEAD, Method::OPTIONS].contains(request.method()) {
        next.run(request).await
    } else {
        let mut reply = reply::text_line(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
        reply::set_text(reply.headers_mut(), ALLOW, "GET, HEAD, OPTIONS");
        reply
    };
    if let Some(header) = ErrorHeader::for_status(reply.status()) {
        header.write(reply.headers_mut());
    }
    reply
}
