//! Connections: hyper-util's pool and TCP connector, with TLS, timeouts and readable errors.

use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::Uri;
use http_body_util::Full;
use hyper_util::client::legacy;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rustls::pki_types::{InvalidDnsNameError, ServerName};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_util::sync::CancellationToken;
use tower::util::BoxCloneSyncService;
use tower::{BoxError, ServiceExt as _, service_fn};

use crate::tls::BoxedIo;
use crate::tls::client::{ClientTls, explain_with_hint};

/// Caps a per-step timeout while connecting, so that the next endpoint is tried soon.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

type Connector = BoxCloneSyncService<Uri, TokioIo<BoxedIo>, BoxError>;

/// Sends requests, on an idle connection if there is one. If the server has closed that before a
/// request is sent, the request takes a new one.
pub(crate) type Pool = legacy::Client<Connector, Full<Bytes>>;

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

impl Connection for BoxedIo {
    fn connected(&self) -> Connected {
        Connected::new()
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

/// A pool for HTTP/1, or else only for HTTP/2. Each new connection uses the current `timeout` and,
/// for `https`, the result of `tls`. Only `close` stops hyper from sending the rest of an abandoned request.
pub(crate) fn pool(
    is_http2: bool,
    close: CancellationToken,
    timeout: Arc<Mutex<Timeout>>,
    tls: impl Fn() -> Result<ClientTls, BoxError> + Clone + Send + Sync + 'static,
) -> Pool {
    let connector = service_fn(move |uri| connect(uri, *timeout.lock(), tls.clone()));
    let connector = Connector::new(connector.map_response(TokioIo::new));
    legacy::Client::builder(Executor(close)).http2_only(is_http2).build(connector)
}

async fn connect(
    uri: Uri,
    timeout: Timeout,
    tls: impl Fn() -> Result<ClientTls, BoxError>,
) -> Result<BoxedIo, BoxError> {
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    let tcp_timeout = match timeout {
        Timeout::PerStep(wait) => Timeout::Deadline(Instant::now() + wait.min(CONNECT_TIMEOUT)),
        Timeout::Unlimited | Timeout::Deadline(_) => timeout,
    };
    let stream = tcp_timeout.run("connection", tcp.oneshot(uri.clone())).await??.into_inner();
    let (Some("https"), Some(host)) = (uri.scheme_str(), uri.host()) else {
        return Ok(Box::new(stream));
    };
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
