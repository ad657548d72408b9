//! Sends requests to one endpoint.

use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderName, Method, Request};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper_util::client::legacy::connect::capture_connection;
use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::AbortOnDropHandle;

use super::endpoint::Endpoint;
use super::error::RequestError::{NotSent, Unanswered};
use super::error::{NoResponse, RequestError};
use super::response::{Response, ResponseStream};
use super::transport::{self, Pool, Timeout, describe};

pub(crate) type Headers<'a> = &'a [(HeaderName, &'a str)];

/// A client of one endpoint. Connects on demand and reuses its connection until a request fails.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) endpoint: Endpoint,
    idle: Option<Connections>,
}

impl Client {
    pub(crate) fn new(endpoint: Endpoint) -> Client {
        Client { endpoint, idle: None }
    }

    /// Sends a request and reads the entire response, whatever its size.
    pub(crate) async fn exchange(
        &mut self,
        method: Method,
        path: &str,
        headers: Headers<'_>,
        body: impl Into<Bytes>,
        deadline: Instant,
    ) -> Result<Response, RequestError> {
        let timeout = Timeout::Deadline(deadline);
        let connections = self.idle.take().unwrap_or_else(|| Connections::new(&self.endpoint));
        let request = self.endpoint.request(&method, path, headers, Full::new(body.into()));
        let head = connections.send(request, timeout).await?;
        let stream = ResponseStream::new(&self.endpoint, head, timeout, None);
        let response = stream.read_up_to(usize::MAX).await.map_err(|err| err.cause)?;
        self.idle = Some(connections);
        Ok(response)
    }
}

/// A pool whose connections close when it is dropped.
#[derive(Debug)]
struct Connections {
    pool: Pool,
    /// The timeout of the current request, for the pool's connector.
    timeout: Arc<Mutex<Timeout>>,
    guard: DropGuard,
}

impl Connections {
    fn new(endpoint: &Endpoint) -> Connections {
        let timeout = Arc::default();
        let close = CancellationToken::new();
        let tls = endpoint.access.tls.clone();
        let tls = move || tls.clone().ok_or_else(|| "no CA is trusted".into());
        let pool = transport::pool(false, close.clone(), Arc::clone(&timeout), tls);
        Connections { pool, timeout, guard: close.drop_guard() }
    }

    async fn send(
        &self,
        request: http::Result<Request<Full<Bytes>>>,
        timeout: Timeout,
    ) -> Result<http::Response<Incoming>, RequestError> {
        let request = request.map_err(|err| NotSent(err.to_string()))?;
        *self.timeout.lock() = timeout;
        // As a task, the request runs right after the task of its new connection. From another thread,
        // it might find that closed by a TLS alert, and the pool would drop the cause.
        let task = tokio::spawn(dispatch(self.pool.clone(), request, timeout));
        AbortOnDropHandle::new(task).await.map_err(|err| Unanswered(err.to_string()))?
    }
}

/// Waits for the response head. Its timeout begins once the request has a connection.
async fn dispatch(
    pool: Pool,
    mut request: Request<Full<Bytes>>,
    timeout: Timeout,
) -> Result<http::Response<Incoming>, RequestError> {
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

/// Sends one request on a new connection. `wait` applies to each step.
pub(crate) async fn open(
    endpoint: &Endpoint,
    method: &Method,
    path: &str,
    headers: Headers<'_>,
    body: Bytes,
    wait: Duration,
) -> Result<ResponseStream, NoResponse> {
    let timeout = Timeout::PerStep(wait);
    let connections = Connections::new(endpoint);
    let head = connections.send(endpoint.request(method, path, headers, Full::new(body)), timeout);
    let head = head.await.map_err(|cause| NoResponse { url: endpoint.url.clone(), cause })?;
    Ok(ResponseStream::new(endpoint, head, timeout, Some(connections.guard)))
}

/// Sends a GET request to one endpoint and reads the response. An error names the endpoint.
pub(crate) async fn fetch(
    endpoint: &Endpoint,
    path: &str,
    wait: Duration,
) -> Result<Response, String> {
    let read =
        async { open(endpoint, &Method::GET, path, &[], Bytes::new(), wait).await?.read().await };
    read.await.map_err(|err| err.to_string())
}
