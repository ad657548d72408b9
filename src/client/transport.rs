//! Connections: hyper-util's pool and TCP connector, with TLS, timeouts and readable errors.

use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _, TryFutureExt as _};
use http::Uri;
use http::uri::Authority;
use http_body_util::Full;
use hyper_util::client::legacy;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rustls::pki_types::{InvalidDnsNameError, ServerName};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::error::Elapsed;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;
use tower::util::BoxCloneSyncService;
use tower::{BoxError, ServiceExt as _, service_fn};

use crate::tls::BoxedIo;
use crate::tls::client::{ClientTls, explain_with_hint};

/// Caps the time for connecting, after the DNS lookup, if there may be another endpoint.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// After this time, further attempts join. In each, all addresses share as much time again.
const SLOW_CONNECT: Duration = Duration::from_millis(500);
/// The time between overlapping attempts, each of which a Service may route to a dead node.
pub(super) const STAGGER: Duration = Duration::from_millis(200);
const OVERLAP_MAX: usize = 4;

pub(super) type Connector<Io = BoxedIo> = BoxCloneSyncService<Uri, TokioIo<Io>, BoxError>;

/// Sends requests, on an idle connection if there is one. If the server has closed that before a
/// request is sent, the request takes a new one.
pub(crate) type Pool = legacy::Client<Connector<Box<dyn Stream>>, Full<Bytes>>;

#[derive(Debug, Clone, Copy, Default)]
pub(crate) enum Timeout {
    #[default]
    Unlimited,
    /// For each step: connecting, the TLS handshake, the response head, and each piece of the body.
    PerStep(Duration),
    /// For the entire request.
    Deadline(Instant),
}

impl Timeout {
    /// The time that the next step may take.
    pub(super) fn left(self) -> Option<Duration> {
        match self {
            Timeout::Unlimited => None,
            Timeout::PerStep(wait) => Some(wait),
            Timeout::Deadline(deadline) => Some(deadline.saturating_duration_since(Instant::now())),
        }
    }

    /// Awaits `step` within the timeout. `what` names the awaited thing in the error.
    pub(super) async fn run<T>(
        self,
        what: &'static str,
        step: impl Future<Output = T>,
    ) -> Result<T, TransportError> {
        use TransportError::{Deadline, StepTimeout};
        match self {
            Timeout::Unlimited => Ok(step.await),
            Timeout::PerStep(wait) => timeout(wait, step).await.or(Err(StepTimeout(what, wait))),
            Timeout::Deadline(deadline) => timeout_at(deadline, step).await.or(Err(Deadline(what))),
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub(super) enum TransportError {
    #[error("no {0} within {1:?}")]
    StepTimeout(&'static str, Duration),
    #[error("no {0} in time")]
    Deadline(&'static str),
    #[error("{0:?} is not a valid TLS server name (--tls.server-name)")]
    ServerName(String, #[source] InvalidDnsNameError),
    #[error("TLS handshake failed: {0}")]
    Handshake(#[source] io::Error),
}

/// How a pool opens its next connection.
#[derive(Debug, Clone, Default)]
pub(crate) struct Route {
    pub(super) timeout: Timeout,
    pub(super) has_alternative: bool,
    pub(super) connects_once: bool,
    pub(super) proxy: Option<Connector>,
    /// Whether the proxy reads the requests, and so needs their entire URLs.
    pub(super) is_forwarded: bool,
}

/// A connection to the endpoint (`Left`), or to a proxy that forwards requests (`Right`).
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {
    fn is_forwarded(&self) -> bool;
}

impl Stream for Either<BoxedIo, BoxedIo> {
    fn is_forwarded(&self) -> bool {
        matches!(self, Either::Right(_))
    }
}

impl Connection for Box<dyn Stream> {
    fn connected(&self) -> Connected {
        Connected::new().proxy(self.is_forwarded())
    }
}

/// Runs the tasks of a pool until it is cancelled.
#[derive(Clone)]
struct Executor(CancellationToken);

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Executor {
    fn execute(&self, task: F) {
        tokio::spawn(self.0.clone().run_until_cancelled_owned(task));
    }
}

/// A pool for HTTP/1, or else only for HTTP/2. Each new connection uses the current `route` and,
/// for `https`, the result of `tls`. Only `close` stops hyper from sending the rest of an abandoned request.
pub(crate) fn pool(
    is_http2: bool,
    close: CancellationToken,
    route: Arc<Mutex<Route>>,
    tls: impl Fn() -> Result<ClientTls, BoxError> + Clone + Send + Sync + 'static,
) -> Pool {
    let connector = Connector::new(service_fn(move |uri| {
        let route = route.lock().clone();
        let side = if route.is_forwarded { Either::Right } else { Either::Left };
        connect(uri, route, tls.clone())
            .map_ok(move |io| TokioIo::new(Box::new(side(io)) as Box<dyn Stream>))
    }));
    legacy::Client::builder(Executor(close)).http2_only(is_http2).build(connector)
}

/// `host:port`; `None` if the port is invalid, which `http` would treat as missing.
pub(super) fn host_and_port(authority: &Authority, default_port: u16) -> Option<String> {
    let port = match authority.as_str().strip_prefix(authority.host())? {
        "" | ":" => default_port,
        rest => rest.strip_prefix(':')?.parse().ok()?,
    };
    Some(format!("{}:{port}", authority.host()))
}

/// Starts overlapping attempts until one has a result.
pub(crate) async fn first_of_repeated<T, F: Future<Output = Option<T>>>(
    attempt: impl Fn() -> F,
) -> T {
    let mut running = FuturesUnordered::new();
    let mut next = Instant::now();
    loop {
        tokio::select! {
            () = sleep_until(next), if running.len() < OVERLAP_MAX => {
                running.push(attempt());
                next = Instant::now() + STAGGER;
            }
            Some(result) = running.next() => if let Some(value) = result { return value },
        }
    }
}

/// Opens the connection below TLS. hyper-util tries a name's addresses in turn, and divides the time.
fn dial(uri: Uri, route: Route) -> BoxFuture<'static, Result<BoxedIo, BoxError>> {
    if let Some(proxy) = route.proxy {
        return proxy.oneshot(uri).map_ok(TokioIo::into_inner).boxed();
    }
    let cap = if route.has_alternative { CONNECT_TIMEOUT } else { Duration::MAX };
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    tcp.set_connect_timeout(Some(SLOW_CONNECT));
    let quick = (tcp.clone(), uri.clone());
    let quick = move || quick.0.clone().oneshot(quick.1.clone()).map(Result::ok);
    tcp.set_connect_timeout(route.timeout.left().map(|left| left.min(cap)));
    let first = async move {
        tokio::select! {
            result = tcp.oneshot(uri) => result,
            io = sleep(SLOW_CONNECT).then(|()| first_of_repeated(quick)), if !route.connects_once => Ok(io),
        }
    };
    first.map_ok(|io| Box::new(io.into_inner()) as BoxedIo).err_into().boxed()
}

pub(super) async fn connect(
    uri: Uri,
    route: Route,
    tls: impl Fn() -> Result<ClientTls, BoxError>,
) -> Result<BoxedIo, BoxError> {
    let timeout = route.timeout;
    let stream = timeout.run("connection", dial(uri.clone(), route)).await;
    let stream = stream.or(Err(TransportError::Deadline("connection")))??;
    let (Some("https"), Some(host)) = (uri.scheme_str(), uri.host()) else { return Ok(stream) };
    let ClientTls { config, server_name } = tls()?;
    let name = if server_name.is_empty() { host.trim_matches(['[', ']']) } else { &server_name };
    let name = ServerName::try_from(name.to_owned())
        .map_err(|err| TransportError::ServerName(name.to_owned(), err))?;
    let handshake = TlsConnector::from(config).connect(name, stream);
    let stream = timeout.run("TLS handshake", handshake).await?;
    Ok(Box::new(stream.map_err(TransportError::Handshake)?))
}

/// Describes a failed request to the user of a tool. Any step may have a TLS error, because TLS 1.3
/// rejects a client certificate only after the handshake.
pub(super) fn describe(err: &(dyn Error + 'static)) -> String {
    let mut causes = std::iter::successors(Some(err), |&cause| cause.source());
    if let Some(text) = causes.find_map(|cause| explain_with_hint(cause.downcast_ref()?)) {
        return text;
    }
    if err
        .downcast_ref()
        .and_then(io::Error::get_ref)
        .is_some_and(<dyn Error + Send + Sync>::is::<Elapsed>)
    {
        return TransportError::Deadline("connection").to_string();
    }
    match (err.downcast_ref::<hyper::Error>(), err.source()) {
        (Some(err), _) if err.is_parse() => {
            format!("{err}: the response is not HTTP/1; is this a replica's peer port?")
        }
        (Some(err), Some(source)) => format!("{err}: {source}"),
        // The errors of hyper-util only name the step that failed.
        (None, Some(source)) if !err.is::<TransportError>() => describe(source),
        _ => err.to_string(),
    }
}
