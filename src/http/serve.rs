//! Connections: accepting them, speaking HTTP/1 over them, and ending them in time.

use std::convert::Infallible;
use std::sync::Arc;

use futures_util::FutureExt as _;
use hyper::body::Incoming;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use hyper_util::server::graceful::{GracefulShutdown, Watcher};
use tokio::sync::OwnedSemaphorePermit;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;

use super::app::App;
use super::connection::{Activity, BoundedIo};
use super::listener::{Listener, Peer, Socket};
use super::quotes::Quotes;
use crate::limits::Limits;
use crate::telemetry::Refusal;

/// hyper accepts no smaller buffer for a header block.
const HEADER_BYTES_MIN: usize = 8 << 10;

/// Serves all connections of one listener until `shutdown`, then finishes the accepted requests
/// within the shutdown timeout. Returns when no connection is left.
pub(crate) async fn serve(
    listener: Listener,
    app: App,
    limits: &Limits,
    shutdown: CancellationToken,
) {
    let builder = Arc::new(connection_builder(limits));
    let graceful = GracefulShutdown::new();
    let abandon = CancellationToken::new();
    let _abandon_rest = abandon.clone().drop_guard();
    loop {
        let (socket, peer) = tokio::select! {
            biased;
            () = shutdown.cancelled() => break,
            accepted = listener.next() => accepted,
        };
        let Some((slot, visit)) = app.connection_slot(peer) else {
            app.metrics().observe_refusal(Refusal::Connections);
            tracing::debug!(source = %peer, "too many connections, closed a new one");
            continue;
        };
        let connection = Connection {
            socket,
            peer,
            app: app.clone(),
            builder: Arc::clone(&builder),
            watcher: graceful.watcher(),
            slot,
        };
        let limits = limits.clone();
        let (abandoned, shutdown) = (abandon.clone(), shutdown.clone());
        drop(tokio::spawn(async move {
            let _until_it_ends = visit;
            tokio::select! {
                () = connection.run(&limits, &shutdown) => {}
                () = abandoned.cancelled() => {}
            }
        }));
    }
    // The port is free from here on, so that a successor can take it.
    drop(listener);
    let connections = graceful.count();
    if tokio::time::timeout(limits.shutdown_timeout, graceful.shutdown()).await.is_err() {
        tracing::warn!(connections, "some requests were not finished before the shutdown timeout");
    }
}

struct Connection {
    socket: Socket,
    peer: Peer,
    app: App,
    builder: Arc<Builder>,
    watcher: Watcher,
    slot: OwnedSemaphorePermit,
}

impl Connection {
    async fn run(self, limits: &Limits, shutdown: &CancellationToken) {
        let Connection { socket, peer, app, builder, watcher, slot } = self;
        if let Err(error) = tune(&socket) {
            tracing::debug!(source = %peer, err = %error, "cannot set the options of a socket");
        }
        let activity = Arc::new(Activity::default());
        let io = BoundedIo::new(socket, slot, Arc::clone(&activity), limits);
        let (io, secured) = match app.edge().options.tls() {
            None => (Either::Left(io), None),
            Some(guard) => {
                let handshake = Box::pin(guard.handshake(app.metrics(), limits, io, peer));
                let ended = shutdown.run_until_cancelled(handshake).await;
                let Some((io, secured)) = ended.flatten() else { return };
                // Unless a request has begun, it rests as after one: balancers connect ahead.
                if io.get_ref().1.wants_read() {
                    drop(activity.begin());
                }
                (Either::Right(io), Some(secured))
            }
        };
        let (metrics, shared) = (app.metrics().clone(), Arc::clone(&activity));
        let service = service_fn(move |request: http::Request<Incoming>| {
            let mut request = request.map(axum::body::Body::new);
            if let Some(secured) = &secured {
                request.extensions_mut().insert(secured.clone());
            }
            app.clone().handle(request, peer, activity.begin()).map(Ok::<_, Infallible>)
        });
        let connection = builder.serve_connection(TokioIo::new(Quotes::new(io, &shared)), service);
        if let Err(error) = watcher.watch(connection).await {
            if error.is_parse_too_large() || shared.header_was_too_slow() {
                metrics.observe_refusal(Refusal::Header);
            }
            tracing::debug!(source = %peer, err = %error, "connection ended");
        }
    }
}

/// Answers leave at once, and no more of them waits in the kernel than the reader's pace allows for.
fn tune(socket: &Socket) -> std::io::Result<()> {
    let Socket::Left(socket) = socket else { return Ok(()) };
    socket.set_nodelay(true)?;
    #[cfg(target_os = "linux")]
    socket2::SockRef::from(socket).set_tcp_notsent_lowat(crate::limits::ANSWER_BYTES_UNSENT_MAX)?;
    Ok(())
}

fn connection_builder(limits: &Limits) -> Builder {
    let mut builder = Builder::new();
    builder
        // HTTP header names in the spelling that Go sends: some scripts compare them byte by byte.
        .title_case_headers(true)
        // BoundedIo does this, and can tell an idle connection from a slow header block.
        .header_read_timeout(None)
        .max_buf_size(limits.header_bytes.max(HEADER_BYTES_MIN))
        // A client that has closed its sending side still wants its answer.
        .half_close(true);
    builder
}
