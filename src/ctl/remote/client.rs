//! The HTTP client of `ctl` and `drill`, and failover between endpoints.

use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use http::{HeaderMap, Method, StatusCode};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, timeout_at};

use super::endpoint::{
    Driver, Endpoint, describe_connection_error, describe_request_error, scheme_hint,
};
use super::flags::Remote;
use crate::api::SuccessBody;
use crate::ctl::Failure;

/// Caps a per-step timeout while connecting, so that the next endpoint is tried soon.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The default size limit of a buffered response body.
const BODY_BYTES_MAX: usize = 16 << 20;

type Headers<'a> = &'a [(HeaderName, &'a str)];

/// Why a request got no complete response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    /// The request was not sent, so it is safe to retry.
    #[error("{0}")]
    NotSent(String),
    /// The request may have been applied.
    #[error("{0}")]
    Unanswered(String),
}

#[derive(Clone, Copy)]
enum Timeout {
    /// For each step: connecting, the TLS handshake, the response head, and each piece of the body.
    PerStep(Duration),
    /// For the entire request.
    Deadline(Instant),
}

impl Timeout {
    /// Awaits `step` within the timeout. `what` names the awaited thing in the error.
    async fn run<T>(self, what: &str, step: impl Future<Output = T>) -> Result<T, String> {
        let deadline = match self {
            Timeout::PerStep(wait) => Instant::now() + wait,
            Timeout::Deadline(deadline) => deadline,
        };
        timeout_at(deadline, step).await.map_err(|_| match self {
            Timeout::PerStep(wait) => format!("no {what} within {wait:?}"),
            Timeout::Deadline(_) => format!("no {what} in time"),
        })
    }
}

#[derive(Debug)]
struct Connection {
    sender: SendRequest<Full<Bytes>>,
    driver: Driver,
}

impl Connection {
    async fn open(endpoint: &Endpoint, timeout: Timeout) -> Result<Connection, String> {
        let connect_timeout = match timeout {
            Timeout::PerStep(wait) => Timeout::Deadline(Instant::now() + wait.min(CONNECT_TIMEOUT)),
            Timeout::Deadline(_) => timeout,
        };
        let stream = connect_timeout.run("connection", endpoint.dial()).await??;
        let stream = timeout.run("TLS handshake", endpoint.handshake(stream)).await??;
        let (sender, connection) = http1::handshake(TokioIo::new(stream))
            .await
            .map_err(|err| describe_connection_error(&err))?;
        Ok(Connection { sender, driver: Driver::new(tokio::spawn(connection)) })
    }
}

/// A client of one endpoint. Connects on demand and reuses its connection until a request fails.
#[derive(Debug)]
pub(crate) struct Client {
    endpoint: Endpoint,
    idle: Option<Connection>,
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
        let mut stream = self.send(&method, path, headers, body.into(), timeout).await?;
        let response = stream.read_up_to(usize::MAX).await.map_err(RequestError::Unanswered)?;
        self.idle = Some(stream.connection);
        Ok(response)
    }

    async fn send(
        &mut self,
        method: &Method,
        path: &str,
        headers: Headers<'_>,
        body: Bytes,
        timeout: Timeout,
    ) -> Result<ResponseStream, RequestError> {
        use RequestError::{NotSent, Unanswered};
        loop {
            let (mut connection, is_reused) = if let Some(mut idle) = self.idle.take()
                && idle.sender.ready().await.is_ok()
            {
                (idle, true)
            } else {
                (Connection::open(&self.endpoint, timeout).await.map_err(NotSent)?, false)
            };
            let request = self.endpoint.request(method, path);
            let request = headers
                .iter()
                .fold(request, |request, (name, value)| request.header(name, *value))
                .body(Full::new(body.clone()))
                .map_err(|err| NotSent(err.to_string()))?;
            let sent = timeout.run("answer", connection.sender.try_send_request(request)).await;
            let mut err = match sent.map_err(Unanswered)? {
                Ok(response) => {
                    let url = self.endpoint.url.clone();
                    let auth_hint = self.endpoint.auth_hint(response.status());
                    return Ok(ResponseStream { url, response, auth_hint, timeout, connection });
                }
                Err(err) => err,
            };
            let is_unsent = err.take_message().is_some();
            match describe_request_error(err.error(), connection.driver).await {
                // The server closed the idle connection: retry on a new one.
                _ if is_unsent && is_reused => {}
                why if is_unsent => return Err(NotSent(why)),
                why => return Err(Unanswered(why)),
            }
        }
    }
}

/// A response whose body has not been read yet.
pub(in crate::ctl) struct ResponseStream {
    /// The endpoint's URL, for messages.
    pub(in crate::ctl) url: String,
    pub(in crate::ctl) response: http::Response<Incoming>,
    auth_hint: Option<&'static str>,
    timeout: Timeout,
    connection: Connection,
}

impl ResponseStream {
    /// The next bytes of the body; `None` at its end.
    pub(in crate::ctl) async fn next(&mut self) -> Result<Option<Bytes>, String> {
        while let Some(frame) = self.timeout.run("more data", self.response.frame()).await? {
            if let Ok(data) = frame.map_err(|err| describe_connection_error(&err))?.into_data() {
                return Ok(Some(data));
            }
        }
        Ok(None)
    }

    /// Turns a response without a success status into a failure.
    pub(in crate::ctl) async fn error_for_status(self) -> Result<ResponseStream, Failure> {
        if self.response.status().is_success() {
            return Ok(self);
        }
        Err(self.read().await.map_err(Failure::NoResponse)?.to_failure())
    }

    /// Reads the rest of the body. An error names the endpoint.
    pub(in crate::ctl) async fn read(mut self) -> Result<Response, String> {
        self.read_up_to(BODY_BYTES_MAX).await.map_err(|why| format!("{}: {why}", self.url))
    }

    pub(in crate::ctl) async fn read_up_to(&mut self, bytes: usize) -> Result<Response, String> {
        let mut body = Vec::new();
        while let Some(data) = self.next().await? {
            body.extend_from_slice(&data);
            if body.len() > bytes {
                return Err(format!(
                    "the response exceeds this tool's limit of {bytes} bytes; check the URL, or \
                     select fewer groups"
                ));
            }
        }
        if let Some(hint) = self.auth_hint.or_else(|| scheme_hint(&body)) {
            let text = String::from_utf8_lossy(&body);
            body = format!("{}: {hint}", text.trim_end().trim_end_matches('.')).into_bytes();
        }
        let headers = std::mem::take(self.response.headers_mut());
        Ok(Response { endpoint: self.url.clone(), status: self.response.status(), headers, body })
    }

    /// Reads the body line by line, without buffering all of it, until a line matches.
    pub(in crate::ctl) async fn has_line(
        &mut self,
        mut matches: impl FnMut(&[u8]) -> bool,
    ) -> Result<bool, String> {
        let mut rest = Vec::new();
        while let Some(data) = self.next().await? {
            rest.extend_from_slice(&data);
            let complete = rest.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
            let mut lines =
                rest.get(..complete).unwrap_or_default().split_inclusive(|b| *b == b'\n');
            if lines.any(|line| matches(line.strip_suffix(b"\n").unwrap_or(line))) {
                return Ok(true);
            }
            rest.drain(..complete);
        }
        Ok(!rest.is_empty() && matches(&rest))
    }

    /// The name of the replica that responded; empty if the header is missing.
    pub(in crate::ctl) fn replica(&self) -> String {
        let replica = self.response.headers().get("x-quorumgate-replica");
        replica.and_then(|name| name.to_str().ok()).unwrap_or_default().to_owned()
    }
}

/// A response with its entire body.
pub(crate) struct Response {
    /// The endpoint's URL, for messages.
    pub(crate) endpoint: String,
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Vec<u8>,
}

impl Response {
    /// The first line of the body, or the title of a web page such as a proxy's.
    pub(crate) fn first_line(&self) -> String {
        let text = String::from_utf8_lossy(&self.body);
        let title = || Some(text.split_once("<title>")?.1.split_once("</title>")?.0.trim());
        let shown = self.is_web_page().then(title).flatten().unwrap_or(&text);
        shown.lines().next().unwrap_or_default().to_owned()
    }

    /// Whether the body is HTML.
    pub(crate) fn is_web_page(&self) -> bool {
        let is_html = |media: &HeaderValue| media.as_bytes().starts_with(b"text/html");
        self.headers.get(CONTENT_TYPE).is_some_and(is_html) && !self.body.is_empty()
    }

    /// The status code and the first line of the body, for an error message.
    pub(crate) fn summary(&self) -> String {
        format!("returned {}: {}", self.status.as_u16(), self.first_line())
    }

    /// The log index of the state that the response shows.
    pub(crate) fn index(&self) -> Option<&str> {
        self.headers.get("x-quorumgate-index")?.to_str().ok()
    }

    /// Parses the `data` of a successful API response. A `serde_json::Value` keeps unknown fields.
    pub(crate) fn data<T: DeserializeOwned + Default>(&self) -> Result<T, Failure> {
        let status = self.status;
        Err(self.failure(match status {
            StatusCode::OK => match serde_json::from_slice(&self.body) {
                Ok(SuccessBody { data }) => return Ok(data),
                Err(err) => format!("not a quorumgate API response: {err}; check --endpoint"),
            },
            StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED => format!(
                "HTTP {status}: the URL lacks its route prefix, or points to the internal listener or a \
                 server other than quorumgate; to migrate from a Pushgateway, pass its \
                 --persistence.file to `ctl snapshot restore`"
            ),
            _ => format!("returned {status}: {}", self.first_line()),
        }))
    }

    /// A rejection by this response's endpoint, with the given text.
    pub(in crate::ctl) fn failure(&self, text: String) -> Failure {
        Failure::Rejected { endpoint: self.endpoint.clone(), text }
    }

    /// Converts an error response.
    pub(in crate::ctl) fn to_failure(&self) -> Failure {
        let has_body = !self.body.is_empty();
        self.failure(if has_body { self.first_line() } else { format!("returned {}", self.status) })
    }

    /// Converts an error response of the admin API. `why` explains why the peer port was not used.
    pub(in crate::ctl) fn to_admin_failure(&self, why: &str) -> Failure {
        self.failure(match self.status {
            StatusCode::FORBIDDEN => format!("{why}, and the admin API rejected the request: {}", self.first_line()),
            StatusCode::NOT_FOUND => format!(
                "{why}, and the admin API is disabled: run this command on a replica's host, or start the \
                 replica with --web.enable-admin-api (or the URL lacks its route prefix)"
            ),
            _ => return self.to_failure(),
        })
    }
}

/// Sends one request on a new connection. An error names the endpoint.
pub(in crate::ctl) async fn open(
    endpoint: &Endpoint,
    method: &Method,
    path: &str,
    headers: Headers<'_>,
    body: Bytes,
    wait: Duration,
) -> Result<ResponseStream, RequestError> {
    let mut client = Client::new(endpoint.clone());
    let mut result = client.send(method, path, headers, body, Timeout::PerStep(wait)).await;
    if let Err(RequestError::NotSent(why) | RequestError::Unanswered(why)) = &mut result {
        *why = format!("{}: {why}", endpoint.url);
    }
    result
}

/// Sends a GET request to one endpoint and reads the response.
pub(crate) async fn fetch(
    endpoint: &Endpoint,
    path: &str,
    wait: Duration,
) -> Result<Response, String> {
    let stream = open(endpoint, &Method::GET, path, &[], Bytes::new(), wait).await;
    stream.map_err(|err| err.to_string())?.read().await
}

/// Sends a GET request to each endpoint until one responds. Skips a 503, except from the last one.
pub(in crate::ctl) async fn get(
    remote: &Remote,
    path: &str,
    headers: Headers<'_>,
) -> Result<ResponseStream, Failure> {
    let mut errors = Vec::new();
    for (index, endpoint) in remote.endpoints.iter().enumerate() {
        let is_last = index + 1 == remote.endpoints.len();
        match open(endpoint, &Method::GET, path, headers, Bytes::new(), remote.timeout).await {
            Ok(stream)
                if !is_last && stream.response.status() == StatusCode::SERVICE_UNAVAILABLE =>
            {
                let describe =
                    |response: Response| format!("{}: {}", endpoint.url, response.first_line());
                errors.push(stream.read().await.map_or_else(|why| why, describe));
            }
            Ok(stream) => return Ok(stream),
            Err(err) => errors.push(err.to_string()),
        }
    }
    Err(Failure::NoResponse(errors.join("; ")))
}

/// Like [`get`], but also reads the body.
pub(in crate::ctl) async fn read(remote: &Remote, path: &str) -> Result<Response, Failure> {
    get(remote, path, &[]).await?.read().await.map_err(Failure::NoResponse)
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
            Err(RequestError::NotSent(why)) => errors.push(why),
            Err(RequestError::Unanswered(why)) => return Err(Failure::UnknownOutcome(why)),
        }
    }
    Err(Failure::NoResponse(errors.join("; ")))
}
