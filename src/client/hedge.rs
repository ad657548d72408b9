//! Avoids connections that hang, as a load balancer's connections to a frozen replica do.
//!
//! Small probes find a connection that responds. The request itself is repeated at most once, because
//! the silence may also be that of an overloaded cluster.

use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::select;
use http::Method;
use tokio::time::{Instant, sleep, timeout};

use super::endpoint::Endpoint;
use super::error::{NoResponse, RequestError};
use super::request::{Client, Headers};
use super::response::{Response, ResponseStream};
use super::transport::{STAGGER, first_of_repeated};

/// How long a request may be silent before the probes begin; at most ¼ of its timeout.
const HEAD_START: Duration = Duration::from_secs(2);
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// The time for all probes: about 15.
const SEARCH_MAX: Duration = Duration::from_secs(4);

/// The client of the first probe that does not hang. Takes at most half of a request's time `wait`.
async fn responsive(endpoint: &Endpoint, wait: Duration) -> Option<Client> {
    let probe = || async move {
        let mut client = Client::new(endpoint.clone());
        let deadline = Instant::now() + 2 * SEARCH_MAX;
        drop(client.exchange(Method::GET, "/-/healthy", &[], "", deadline).await);
        // A forward proxy has its own connections, and tinyproxy closes this one without notice.
        client.idle.take_if(|it| it.is_forwarded());
        client
    };
    let quick = || timeout(PROBE_TIMEOUT, probe()).map(Result::ok);
    // The first probe is not cancelled, because all connections may be slow.
    tokio::select! {
        client = probe() => Some(client),
        client = sleep(STAGGER).then(|()| first_of_repeated(quick)) => Some(client),
        () = sleep(SEARCH_MAX.min(wait / 2)) => None,
    }
}

impl Client {
    /// Looks for a connection that responds, unless the client has one.
    pub(crate) async fn connect(&mut self, wait: Duration) {
        if self.idle.is_none() {
            self.idle = Box::pin(responsive(&self.endpoint, wait)).await.and_then(|it| it.idle);
        }
    }
}

/// Runs an `attempt` that is safe to repeat and takes up to `wait`. While it is silent, a second one
/// joins on a connection that responds. A response that `is_final` cancels the other attempt.
pub(crate) async fn hedged<T, F: Future<Output = Result<T, RequestError>>>(
    endpoint: &Endpoint,
    wait: Duration,
    attempt: impl Fn(Client) -> F,
    is_final: impl Fn(&T) -> bool,
) -> Result<T, RequestError> {
    let mut first = pin!(attempt(Client::new(endpoint.clone())));
    let search = async {
        sleep(HEAD_START.min(wait / 4)).await;
        responsive(endpoint, wait).await
    };
    let second = tokio::select! {
        result = &mut first => return result,
        Some(client) = search => attempt(client),
    };
    match select(first, pin!(second)).await.factor_first() {
        (Ok(response), _) if is_final(&response) => Ok(response),
        (Err(RequestError::NotSent(_)), other) => other.await,
        (earlier, other) => other.await.or(earlier),
    }
}

/// Sends a request to a gateway: a read at most twice, and a change once. `wait` applies to each step.
pub(crate) async fn open(
    endpoint: &Endpoint,
    method: &Method,
    path: &str,
    headers: Headers<'_>,
    body: Bytes,
    wait: Duration,
) -> Result<ResponseStream, NoResponse> {
    let attempt = |client: Client| client.stream(method, path, headers, body.clone(), wait);
    let result = if method.is_safe() {
        Box::pin(hedged(endpoint, wait, attempt, |it| it.status().is_success())).await
    } else {
        let mut client = Client::new(endpoint.clone());
        client.connect(wait).await;
        attempt(client).await
    };
    result.map_err(|cause| NoResponse { url: endpoint.url.clone(), cause })
}

/// Sends a GET request to a gateway and reads the response. An error names the endpoint.
pub(crate) async fn fetch(
    endpoint: &Endpoint,
    path: &str,
    wait: Duration,
) -> Result<Response, String> {
    let read =
        async { open(endpoint, &Method::GET, path, &[], Bytes::new(), wait).await?.read().await };
    read.await.map_err(|err| err.to_string())
}
