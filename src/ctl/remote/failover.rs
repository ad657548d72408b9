//! Sends an HTTP request to one endpoint after the other.

use std::time::Duration;

use bytes::Bytes;
use http::{Method, StatusCode};
use tokio::time::{Instant, sleep};

use super::flags::Remote;
use crate::client::{Endpoint, Headers, NoResponse, RequestError, Response, ResponseStream, open};
use crate::ctl::Failure;

/// The delay before retrying a request that was rejected temporarily.
pub(in crate::ctl) const RETRY_PAUSE: Duration = Duration::from_millis(200);

impl Remote {
    /// Sends a GET request to each endpoint until one responds. Skips a 503, except from the last one.
    pub(in crate::ctl) async fn get(
        &self,
        path: &str,
        headers: Headers<'_>,
    ) -> Result<ResponseStream, Failure> {
        let mut errors = Vec::new();
        for (index, endpoint) in self.endpoints.iter().enumerate() {
            let is_last = index + 1 == self.endpoints.len();
            match open(endpoint, &Method::GET, path, headers, Bytes::new(), self.timeout).await {
                Ok(stream) if !is_last && stream.status() == StatusCode::SERVICE_UNAVAILABLE => {
                    errors.push(match stream.read().await {
                        Ok(response) => format!("{}: {}", endpoint.url, response.first_line()),
                        Err(err) => err.to_string(),
                    });
                }
                Ok(stream) => return Ok(stream),
                Err(err) => errors.push(err.to_string()),
            }
        }
        Err(Failure::NoResponse(errors.join("; ")))
    }

    /// Repeats a read until it succeeds, or until `--timeout`.
    pub(in crate::ctl) async fn retry<T>(
        &self,
        mut read: impl AsyncFnMut() -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let deadline = Instant::now() + self.timeout;
        loop {
            match read().await {
                Err(_) if Instant::now() + RETRY_PAUSE < deadline => sleep(RETRY_PAUSE).await,
                result => return result,
            }
        }
    }

    /// Like [`Self::get`], but also reads the body.
    pub(in crate::ctl) async fn read(&self, path: &str) -> Result<Response, Failure> {
        Ok(self.get(path, &[]).await?.read().await?)
    }
}

/// Sends a change at most once: tries the next endpoint only if the request was not sent.
pub(in crate::ctl) async fn send_once(
    endpoints: &[Endpoint],
    method: Method,
    path: &str,
    wait: Duration,
) -> Result<ResponseStream, Failure> {
    let mut errors = Vec::new();
    for endpoint in endpoints {
        match open(endpoint, &method, path, &[], Bytes::new(), wait).await {
            Ok(stream) => return Ok(stream),
            Err(err @ NoResponse { cause: RequestError::NotSent(_), .. }) => {
                errors.push(err.to_string());
            }
            Err(err) => return Err(Failure::UnknownOutcome(err.to_string())),
        }
    }
    Err(Failure::NoResponse(errors.join("; ")))
}

/// Turns a response without a success status into a failure.
pub(in crate::ctl) async fn check_status(
    stream: ResponseStream,
) -> Result<ResponseStream, Failure> {
    if stream.status().is_success() {
        Ok(stream)
    } else {
        Err(stream.read().await?.to_rejection().into())
    }
}

/// Converts an error response of the admin API. `why` explains why the peer port was not used.
pub(in crate::ctl) fn admin_failure(response: &Response, why: &str) -> Failure {
    let text = match response.status {
        StatusCode::FORBIDDEN => {
            format!("{why}, and the admin API rejected the request: {}", response.first_line())
        }
        StatusCode::NOT_FOUND => format!(
            "{why}, and the admin API is disabled: run this command on a replica's host, or start the \
             replica with --web.enable-admin-api (or the URL lacks its route prefix)"
        ),
        _ => return response.to_rejection().into(),
    };
    response.rejection(text).into()
}
