//! Sends a request once: through the endpoint's proxy if it has one, and otherwise directly.

use std::error::Error as _;
use std::sync::Arc;

use bytes::Bytes;
use http::header::PROXY_AUTHORIZATION;
use http_body_util::Full;
use hyper::body::{Body as _, Incoming};
use hyper_util::client::legacy::connect::capture_connection;
use parking_lot::Mutex;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::AbortOnDropHandle;

use super::endpoint::Endpoint;
use super::error::RequestError::{self, NotSent, Unanswered};
use super::response::is_html;
use super::transport::{self, Pool, Route, Timeout, describe};

const INVALID_PROXY: &str = "not a valid http, https, socks5 or socks5h URL";

type Request = http::Request<Full<Bytes>>;
type Head = http::Response<Incoming>;
/// A response, and the connections that must stay open for its body.
type Outcome = Result<(Head, Connections), RequestError>;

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

/// Sends a request, on `idle` if possible. A failure of the proxy is an error that names it.
pub(super) async fn send(
    endpoint: &Endpoint,
    idle: Option<Connections>,
    request: http::Result<Request>,
    timeout: Timeout,
) -> Outcome {
    let request = request.map_err(|err| NotSent(err.to_string()))?;
    let is_read = request.method().is_safe();
    let outcome = route_and_send(endpoint, idle, request, timeout).await;
    let Some(proxy) = &endpoint.access.proxy else { return outcome };
    match outcome {
        Ok((head, _)) if proxy.forwards && is_proxy_error(&head, is_read) => {
            let status = head.status();
            let error =
                if status.is_success() || status.is_server_error() { Unanswered } else { NotSent };
            Err(error(proxy.explain(&format!("returned {status}"))))
        }
        Err(NotSent(why)) => Err(NotSent(proxy.explain(&why))),
        Err(Unanswered(why)) => Err(Unanswered(proxy.explain(&why))),
        response => response,
    }
}

/// Whether a forwarded response is the proxy's error or login page. A Pushgateway does not mark its
/// responses, but accepts a change with an empty body.
fn is_proxy_error(head: &Head, is_read: bool) -> bool {
    let is_marked = head.headers().keys().any(|name| name.as_str().starts_with("x-quorumgate-"));
    !is_marked
        && match head.status().as_u16() {
            200..=299 => is_html(head.headers()) || !(is_read || head.body().is_end_stream()),
            403 | 407 | 502 | 504 => true,
            // tinyproxy rejects a wrong password with 401.
            300..=399 | 401 | 500.. => is_html(head.headers()),
            _ => false,
        }
}

async fn route_and_send(
    endpoint: &Endpoint,
    idle: Option<Connections>,
    mut request: Request,
    timeout: Timeout,
) -> Outcome {
    let mut route = Route {
        timeout,
        has_alternative: matches!(timeout, Timeout::PerStep(_)),
        connects_once: endpoint.connects_once,
        ..Route::default()
    };
    if let Some(proxy) = &endpoint.access.proxy {
        let connector = proxy.connector(route.clone());
        route.proxy = Some(connector.ok_or_else(|| NotSent(INVALID_PROXY.to_owned()))?);
        route.is_forwarded = proxy.forwards;
        request.headers_mut().extend(proxy.authorization().map(|it| (PROXY_AUTHORIZATION, it)));
    }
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
