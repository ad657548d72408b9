//! Sends requests to one endpoint.

use std::time::Duration;

use bytes::Bytes;
use http::{HeaderName, Method};
use http_body_util::Full;
use tokio::time::Instant;

use super::connections::{Connections, send};
use super::endpoint::Endpoint;
use super::error::RequestError;
use super::response::{Response, ResponseStream};
use super::transport::Timeout;

pub(crate) type Headers<'a> = &'a [(HeaderName, &'a str)];

/// A client of one endpoint. Connects on demand and reuses its connection until a request fails.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) endpoint: Endpoint,
    pub(super) idle: Option<Connections>,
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
        let request = self.endpoint.request(&method, path, headers, Full::new(body.into()));
        let (head, connections) = send(&self.endpoint, self.idle.take(), request, timeout).await?;
        let stream = ResponseStream::new(&self.endpoint, head, timeout, None);
        let response = stream.read_up_to(usize::MAX).await.map_err(|err| err.cause)?;
        self.idle = Some(connections);
        Ok(response)
    }

    /// Sends a last request. `wait` applies to each step.
    pub(crate) async fn stream(
        self,
        method: &Method,
        path: &str,
        headers: Headers<'_>,
        body: Bytes,
        wait: Duration,
    ) -> Result<ResponseStream, RequestError> {
        let timeout = Timeout::PerStep(wait);
        let request = self.endpoint.request(method, path, headers, Full::new(body));
        let (head, connections) = send(&self.endpoint, self.idle, request, timeout).await?;
        Ok(ResponseStream::new(&self.endpoint, head, timeout, Some(connections.guard)))
    }
}
