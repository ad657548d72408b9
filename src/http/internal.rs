//! The internal listener: probes and the replica's own metrics, without TLS and without a password.
//!
//! It has routes and places of its own, so that nothing stored is reached through it, and so that it
//! answers when clients have taken every connection.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::time::Duration;

use http::header::ALLOW;
use http::{Method, Request, StatusCode};
use hyper::body::Incoming;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::task::{AbortHandle, JoinSet};
use tokio_util::sync::CancellationToken;

use super::App;
use super::answer::reply::{self, Reply};
use super::edge::Edge;
use super::handlers::{lifecycle, scrape};
use super::listener::{Listener, Socket};
use crate::limits::{INTERNAL_CONNECTIONS_MAX, INTERNAL_HEADER_BYTES_MAX};

/// Serves until `shutdown`.
pub(crate) async fn serve_internal(listener: Listener, app: App, shutdown: CancellationToken) {
    let limits = &app.edge().options.limits;
    let patience = limits.header_timeout.saturating_add(limits.request_timeout);
    let mut connections = JoinSet::new();
    let mut oldest_first = VecDeque::<AbortHandle>::new();
    while let Some((socket, _)) = shutdown.run_until_cancelled(listener.next()).await {
        while connections.try_join_next().is_some() {}
        oldest_first.retain(|connection| !connection.is_finished());
        // The oldest gives way: were the newest refused, silent connections would fail the probes.
        if oldest_first.len() >= INTERNAL_CONNECTIONS_MAX
            && let Some(oldest) = oldest_first.pop_front()
        {
            oldest.abort();
            connections.join_next().await;
        }
        oldest_first.push_back(connections.spawn(converse(socket, app.clone(), patience)));
    }
}

/// One request and its answer.
async fn converse(socket: Socket, app: App, patience: Duration) {
    let service = service_fn(|request| {
        let app = app.clone();
        async move { Ok::<_, Infallible>(answer(app.edge(), request).await) }
    });
    let connection = Builder::new()
        .keep_alive(false)
        .half_close(true)
        .header_read_timeout(None)
        .max_buf_size(INTERNAL_HEADER_BYTES_MAX)
        .serve_connection(TokioIo::new(socket), service);
    if let Ok(Err(error)) = tokio::time::timeout(patience, connection).await {
        tracing::debug!(err = %error, "internal connection ended");
    }
}

async fn answer(edge: &Edge, request: Request<Incoming>) -> Reply {
    let (head, _) = request.into_parts();
    if ![Method::GET, Method::HEAD, Method::OPTIONS].contains(&head.method) {
        let mut reply = reply::line(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
        reply::set_text(reply.headers_mut(), ALLOW, "GET, HEAD, OPTIONS");
        return reply;
    }
    let path = head.uri.path();
    // With the prefix too, so that a probe moves here by its port alone.
    let is = |route| path == route || path.strip_prefix(&edge.options.route_prefix) == Some(route);
    if is("/-/healthy") {
        lifecycle::healthy(&edge.replica.health())
    } else if is("/-/ready") {
        lifecycle::readiness(edge, head.uri.query())
    } else if is("/-/metrics") {
        scrape::own_metrics(edge, &head).await.unwrap_or_else(|error| error.reply())
    } else {
        let text =
            "404: this is the internal listener, with /-/healthy, /-/ready and /-/metrics only";
        reply::line(StatusCode::NOT_FOUND, text)
    }
}
