//! Accepts client connections, serves HTTP/1 on them, and shuts them down gracefully.

use std::sync::Arc;

use futures_util::future::ready;
use futures_util::{FutureExt as _, TryFutureExt as _};
use hyper::body::Incoming;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use hyper_util::server::graceful::{GracefulShutdown, Watcher};
use tokio::sync::OwnedSemaphorePermit;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::app::App;
use super::connection::activity::Activity;
use super::connection::arrival::{DatedIo, DatedListener};
use super::connection::buffers::Buffers;
use super::connection::listener::{Listener, Socket};
use super::connection::pauses::Pauses;
use super::connection::quotes::QuoteEscaper;
use super::connection::tasks::Tasks;
use super::connection::timeouts::TimeoutIo;
use crate::limits::Limits;
use crate::telemetry::RejectReason;
use crate::telemetry::client_log::Peer;
use crate::telemetry::client_log::{self, warn_about_client};

/// The smallest read buffer that hyper accepts.
const HEADER_BYTES_MIN: usize = 8 << 10;
const NOT_HTTP: &str = "the URL has a space or another unescaped character, or the client speaks \
                        another protocol, such as TLS, StatsD or Graphite";
const HTTP_2: &str = "the client speaks HTTP/2, as for OTLP over gRPC; for an OpenTelemetry SDK, set \
                      OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf";

/// Serves all connections of one listener until `shutdown`, then finishes the accepted requests
/// within the shutdown timeout. Returns when no connection is left.
pub(crate) async fn serve(listener: Listener, app: App, shutdown: CancellationToken) {
    let limits = &app.state().settings().limits;
    let pauses = Pauses::new();
    let _measuring = AbortOnDropHandle::new(tokio::spawn(Arc::clone(&pauses).measure()));
    let mut listener = DatedListener::new(listener, pauses);
    let graceful = GracefulShutdown::new();
    // Dropping it aborts the connections that outlast the shutdown timeout.
    let mut tasks = Tasks::default();
    loop {
        let (io, peer) = tokio::select! {
            biased;
            () = shutdown.cancelled() => break,
            accepted = tasks.supervise(listener.next()) => accepted,
        };
        let Some((slot, counted)) = app.connection_slot(peer) else {
            app.state().metrics.observe_rejection(RejectReason::Connections);
            tracing::debug!(source = %peer, "connection limit reached; closed a new connection");
            continue;
        };
        let buffers = Buffers::new(app.state().options.tls().is_some());
        let Some(buffers) = shutdown.run_until_cancelled(tasks.supervise(buffers)).await else {
            break;
        };
        let app = app.clone();
        let watcher = graceful.watcher();
        let shutdown = shutdown.clone();
        let activity = Arc::new(Activity::default());
        tasks.spawn(peer, Arc::clone(&activity), async move {
            let _counted = counted;
            serve_connection(app, (io, peer), (slot, buffers), activity, watcher, &shutdown).await;
        });
    }
    // Release the port now, so that a new process can bind it.
    drop(listener);
    let connections = graceful.count();
    let finished = tasks.supervise(graceful.shutdown());
    if tokio::time::timeout(limits.shutdown_timeout, finished).await.is_err() {
        tracing::warn!(
            connections,
            "some requests were not finished before the shutdown timeout; stopping anyway (--limits.shutdown-timeout)"
        );
    }
    client_log::report_suppressed();
}

async fn serve_connection(
    app: App,
    (io, peer): (DatedIo, Peer),
    slot: (OwnedSemaphorePermit, Buffers),
    activity: Arc<Activity>,
    watcher: Watcher,
    shutdown: &CancellationToken,
) {
    let state = Arc::clone(app.state());
    let limits = &state.settings().limits;
    if let Err(error) = set_socket_options(&io.socket) {
        tracing::debug!(source = %peer, err = %error, "cannot set socket options");
    }
    let last_read = Arc::clone(&io.last_read);
    let io = TimeoutIo::new(io, slot, Arc::clone(&activity), limits);
    let (io, tls_client) = match state.options.tls() {
        None => (Either::Left(io), None),
        Some(guard) => {
            let handshake = Box::pin(guard.handshake(&state.metrics, limits, io, peer));
            let ended = shutdown.run_until_cancelled(handshake).await;
            let Some((io, client)) = ended.flatten() else { return };
            // Unless a request has begun, switch to the idle timeout: load balancers connect early.
            if io.get_ref().1.wants_read() {
                drop(activity.begin());
            }
            (Either::Right(io), Some(client))
        }
    };
    let shared = Arc::clone(&activity);
    let service = service_fn(move |request: http::Request<Incoming>| {
        let mut request = request.map(axum::body::Body::new);
        if let Some((guard, client)) = app.state().options.tls().zip(tls_client.as_ref()) {
            match guard.reverify(&app.state().metrics, client, peer) {
                Ok(tls_info) => request.extensions_mut().insert(tls_info),
                // This closes the connection, so a client with a new certificate reconnects.
                Err(revoked) => return ready(Err(revoked)).left_future(),
            };
        }
        let response = app.handle(request, peer, activity.begin(), last_read.arrival());
        response.map_err(|never| match never {}).right_future()
    });
    let io = TokioIo::new(QuoteEscaper::new(io, &shared));
    let connection = connection_builder(limits).serve_connection(io, service);
    if let Err(error) = watcher.watch(connection).await {
        if error.is_parse_too_large() || shared.header_was_too_slow() {
            state.metrics.observe_rejection(RejectReason::Header);
        } else if error.is_parse() {
            let cause = if error.is_parse_version_h2() { HTTP_2 } else { NOT_HTTP };
            let err = format!("{error}\ncause: {cause}");
            warn_about_client!(peer, "", "request is not valid HTTP/1", source = %peer, err);
        }
        tracing::debug!(source = %peer, err = %error, "connection ended");
    }
}

/// Disables Nagle's algorithm, and limits unsent kernel data so that a slow reader is detected.
fn set_socket_options(socket: &Socket) -> std::io::Result<()> {
    let Socket::Left(socket) = socket else { return Ok(()) };
    socket.set_nodelay(true)?;
    #[cfg(target_os = "linux")]
    socket2::SockRef::from(socket).set_tcp_notsent_lowat(crate::limits::ANSWER_BYTES_UNSENT_MAX)?;
    Ok(())
}

fn connection_builder(limits: &Limits) -> Builder {
    let mut builder = Builder::new();
    builder
        // Title case as Go sends it: some scripts compare header names byte by byte.
        .title_case_headers(true)
        // `TimeoutIo` does this, and can distinguish an idle connection from a slow request head.
        .header_read_timeout(None)
        .max_buf_size(limits.header_bytes.max(HEADER_BYTES_MIN))
        // A client that has closed its sending side still expects the response.
        .half_close(true);
    builder
}
