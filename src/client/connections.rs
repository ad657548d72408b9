//! Sends a request once, either directly or through a proxy.

use std::error::Error as _;
use std::sync::Arc;

use bytes::Bytes;
use http::header::PROXY_AUTHORIZATION;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper_util::client::legacy::connect::capture_connection;
use parking_lot::Mutex;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::AbortOnDropHandle;

use super::endpoint::Endpoint;
use super::error::RequestError::{self, NotSent, Unanswered};
use super::proxy::Proxy;
use super::transport::{self, Pool, Route, Timeout, describe};

const INVALID_PROXY: &str = "not a valid http, https, socks5 or socks5h URL";

pub(super) type Request = http::Request<Full<Bytes>>;
pub(super) type Head = http::Response<Incoming>;
/// A response, and the connections that must stay open for its body.
pub(super) type Outcome = Result<(Head, Connections), RequestError>;

/// A pool whose connections close when it is dropped.
#[derive(Debug)]
pub(super) struct Connections {
    pool: Pool,
    /// The route of the current request, for the pool's connector.
    route: Arc<Mutex<Route>>,
    pub(super) guard: DropGuard,
}

impl Connections {
    fn new(endpoint: &Endpoint) -> Connections {
        let route = Arc::default();
        let close = CancellationToken::new();
        let tls = endpoint.access.tls.clone();
        let tls = move || tls.clone().ok_or_else(|| "no CA is trusted".into());
        let pool = transport::pool(false, close.clone(), Arc::clone(&route), tls);
        Connections { pool, route, guard: close.drop_guard() }
    }

    pub(super) fn is_forwarded(&self) -> bool {
        self.route.lock().is_forwarded
    }
}

/// Reuses `idle` if it has the same route.
pub(super) async fn send_via(
    proxy: Option<&Proxy>,
    endpoint: &Endpoint,
    idle: Option<Connections>,
    mut request: Request,
    timeout: Timeout,
) -> Outcome {
    let has_alternative = endpoint.access.proxy.is_some() || matches!(timeout, Timeout::PerStep(_));
    let mut route = Route {
        timeout,
        has_alternative,
        connects_once: endpoint.connects_once,
        ..Route::default()
    };
    if let Some(proxy) = proxy {
        let connector = proxy.connector(route.clone());
        route.proxy = Some(connector.ok_or_else(|| NotSent(INVALID_PROXY.to_owned()))?);
        route.is_forwarded = proxy.forwards;
        request.headers_mut().extend(proxy.authorization().map(|it| (PROXY_AUTHORIZATION, it)));
    }
    let idle = idle.filter(|idle| idle.route.lock().proxy.is_some() == proxy.is_some());
    let connections = idle.unwrap_or_else(|| Connections::new(endpoint));
    *connections.route.lock() = route;
    // As a task, the request runs right after the task of its new connection. From another thread,
    // it might find that closed by a TLS alert, and the pool would drop the cause.
    let task = tokio::spawn(dispatch(connections.pool.clone(), request, timeout));
    let head = AbortOnDropHandle::new(task).await.map_err(|err| Unanswered(err.to_string()))??;
    Ok((head, connections))
}

/// Waits for the response head. Its timeout begins once the request has a connection.
async fn dispatch(
    pool: Pool,
    mut request: Request,
    timeout: Timeout,
) -> Result<Head, RequestError> {
    let mut connection = capture_connection(&mut request);
    let mut response = pool.request(request);
    let result = tokio::select! {
        biased;
        result = &mut response => result,
        () = async { drop(connection.wait_for_connection_metadata().await) } => {
            timeout.run("answer", response).await.map_err(|err| Unanswered(err.to_string()))?
        }
    };
    result.map_err(|err| {
        // hyper cancels only a request that it has not begun to write.
        let cause = err.source().and_then(|cause| cause.downcast_ref());
        if err.connect_info().is_none() || cause.is_some_and(hyper::Error::is_canceled) {
            NotSent(describe(&err))
        } else {
            Unanswered(describe(&err))
        }
    })
}
