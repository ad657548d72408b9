//! Asking replicas over HTTP, one after the other until one answers.

use std::time::Duration;

use bytes::Bytes;
use http::{Method, Response, StatusCode};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::time::timeout;

use super::Failure;
use super::endpoint::{Driver, Endpoint, broken, lost};
use super::invocation::Invocation;
use super::kept::Headers;

/// How long a connection may take to be made, unless all may take less.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Bytes of an answer that is not a file.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// An answer with its body still to come.
pub(super) struct Opened {
    pub(super) endpoint: Endpoint,
    pub(super) response: Response<Incoming>,
    timeout: Duration,
    _driver: Driver,
}

/// A complete answer.
pub(crate) struct Told {
    pub(crate) endpoint: Endpoint,
    pub(crate) status: StatusCode,
    pub(crate) body: Vec<u8>,
}

impl Opened {
    /// The next bytes of the body; `None` after the last.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, String> {
        loop {
            let frame = timeout(self.timeout, self.response.body_mut().frame()).await;
            let frame = frame.map_err(|_| format!("nothing for {:?}", self.timeout))?;
            match frame.transpose().map_err(|err| broken(&err))? {
                None => return Ok(None),
                Some(frame) => {
                    if let Ok(data) = frame.into_data() {
                        return Ok(Some(data));
                    }
                }
            }
        }
    }

    async fn read(self) -> Result<Told, String> {
        self.read_up_to(ANSWER_BYTES_MAX).await
    }

    pub(super) async fn read_up_to(mut self, bytes: usize) -> Result<Told, String> {
        let mut body = Vec::new();
        while let Some(data) = self.next().await? {
            body.extend_from_slice(&data);
            if body.len() > bytes {
                return Err(format!("its answer has more than {bytes} bytes"));
            }
        }
        let status = self.response.status();
        if let Some(remedy) = self.endpoint.turned_away(status) {
            body = format!("{}: {remedy}", String::from_utf8_lossy(&body).trim_end()).into_bytes();
        }
        Ok(Told { endpoint: self.endpoint.clone(), status, body })
    }

    /// Whether a line of the body is the one that is looked for, however long the body is. What comes
    /// after it is not read.
    pub(super) async fn has_line(
        &mut self,
        mut is_it: impl FnMut(&[u8]) -> bool,
    ) -> Result<bool, String> {
        let mut rest = Vec::new();
        while let Some(data) = self.next().await? {
            rest.extend_from_slice(&data);
            let whole = rest.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
            let mut lines = rest.get(..whole).unwrap_or_default().split_inclusive(|b| *b == b'\n');
            if lines.any(|line| is_it(line.strip_suffix(b"\n").unwrap_or(line))) {
                return Ok(true);
            }
            rest.drain(..whole);
        }
        Ok(!rest.is_empty() && is_it(&rest))
    }

    /// Which replica it is, if it says so.
    pub(super) fn replica(&self) -> String {
        let replica = self.response.headers().get("x-quorumgate-replica");
        replica.and_then(|name| name.to_str().ok()).unwrap_or_default().to_owned()
    }
}

impl Told {
    /// The first line of the body.
    pub(crate) fn text(&self) -> String {
        let text = String::from_utf8_lossy(&self.body);
        text.lines().next().unwrap_or_default().to_owned()
    }

    /// All of the body.
    pub(super) fn whole_text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// The refusal that this answer is.
    pub(super) fn refused(&self) -> Failure {
        let text =
            if self.body.is_empty() { format!("answered {}", self.status) } else { self.text() };
        Failure::Refused { endpoint: self.endpoint.shown.clone(), text }
    }

    /// The refusal that this answer of the admin API is, which was asked for this reason.
    pub(super) fn refused_beside(&self, why: &str) -> Failure {
        if self.status == StatusCode::FORBIDDEN {
            let text = format!("{why}, and the admin API refuses: {}", self.text());
            return Failure::Refused { endpoint: self.endpoint.shown.clone(), text };
        }
        if self.status != StatusCode::NOT_FOUND {
            return self.refused();
        }
        let text = format!(
            "{why}, and the admin API is off there: run this beside a replica, or start the replica with \
             --web.enable-admin-api (or the URL lacks its route prefix)"
        );
        Failure::Refused { endpoint: self.endpoint.shown.clone(), text }
    }
}

/// Why an endpoint gave no answer.
enum Silent {
    /// It was not asked, even.
    Unconnected(String),
    /// It was asked.
    Unanswered(String),
}

async fn open(
    endpoint: &Endpoint,
    method: Method,
    path: &str,
    headers: Headers<'_>,
    body: String,
    wait: Duration,
) -> Result<Opened, Silent> {
    let unconnected = |why: String| Silent::Unconnected(format!("{}: {why}", endpoint.shown));
    let unanswered = |why: String| Silent::Unanswered(format!("{}: {why}", endpoint.shown));
    let connected = timeout(wait.min(CONNECT_TIMEOUT), endpoint.dial());
    let stream = connected.await.map_err(|_| unconnected("no connection in time".to_owned()))?;
    let secured = timeout(wait, endpoint.secure(stream.map_err(unconnected)?)).await;
    let stream = secured.map_err(|_| unconnected("no TLS handshake in time".to_owned()))?;
    let stream = stream.map_err(unconnected)?;
    let (mut sender, connection) =
        http1::handshake(TokioIo::new(stream)).await.map_err(|err| unconnected(broken(&err)))?;
    let driver = Driver::new(tokio::spawn(connection));
    let request = endpoint.request(&method, path);
    let request = headers
        .iter()
        .fold(request, |request, (name, value)| request.header(name, *value))
        .body(Full::new(Bytes::from(body)))
        .map_err(|err| unconnected(err.to_string()))?;
    let response = timeout(wait, sender.send_request(request)).await;
    let response = response.map_err(|_| unanswered(format!("no answer within {wait:?}")))?;
    let response = match response {
        Ok(response) => response,
        Err(err) => return Err(unanswered(lost(&err, driver).await)),
    };
    Ok(Opened { endpoint: endpoint.clone(), response, timeout: wait, _driver: driver })
}

/// Begins to read what one endpoint answers.
pub(super) async fn begin(
    endpoint: &Endpoint,
    path: &str,
    wait: Duration,
) -> Result<Opened, String> {
    let opened = open(endpoint, Method::GET, path, &[], String::new(), wait).await;
    opened.map_err(|(Silent::Unconnected(why) | Silent::Unanswered(why))| why)
}

/// Asks one endpoint.
pub(crate) async fn ask(endpoint: &Endpoint, path: &str, wait: Duration) -> Result<Told, String> {
    send(endpoint, Method::GET, path, String::new(), wait).await
}

/// Sends one endpoint a request.
pub(super) async fn send(
    endpoint: &Endpoint,
    method: Method,
    path: &str,
    body: String,
    wait: Duration,
) -> Result<Told, String> {
    match open(endpoint, method, path, &[], body, wait).await {
        Ok(opened) => opened.read().await.map_err(|err| format!("{}: {err}", endpoint.shown)),
        Err(Silent::Unconnected(why) | Silent::Unanswered(why)) => Err(why),
    }
}

/// Asks one endpoint after the other until one answers, with whatever it has to say; one that cannot
/// serve now is passed over as long as there are others.
pub(super) async fn get(asked: &Invocation, path: &str) -> Result<Opened, Failure> {
    get_with(asked, path, &[]).await
}

/// The same with more headers.
pub(super) async fn get_with(
    asked: &Invocation,
    path: &str,
    headers: Headers<'_>,
) -> Result<Opened, Failure> {
    let mut silent = Vec::new();
    for (at, endpoint) in asked.endpoints.iter().enumerate() {
        match open(endpoint, Method::GET, path, headers, String::new(), asked.timeout).await {
            Ok(opened)
                if opened.response.status() == StatusCode::SERVICE_UNAVAILABLE
                    && at + 1 < asked.endpoints.len() =>
            {
                match opened.read().await {
                    Ok(told) => silent.push(format!("{}: {}", endpoint.shown, told.text())),
                    Err(why) => silent.push(format!("{}: {why}", endpoint.shown)),
                }
            }
            Ok(opened) => return Ok(opened),
            Err(Silent::Unconnected(why) | Silent::Unanswered(why)) => silent.push(why),
        }
    }
    Err(Failure::NoAnswer(silent.join("; ")))
}

/// The rest of an answer.
pub(super) async fn complete(opened: Opened) -> Result<Told, Failure> {
    let shown = opened.endpoint.shown.clone();
    opened.read().await.map_err(|why| Failure::NoAnswer(format!("{shown}: {why}")))
}

/// The same, complete.
pub(super) async fn read(asked: &Invocation, path: &str) -> Result<Told, Failure> {
    complete(get(asked, path).await?).await
}

/// Has the first endpoint that can be reached do something.
pub(super) async fn put(
    endpoints: &[Endpoint],
    path: &str,
    wait: Duration,
) -> Result<Told, Failure> {
    let opened = once(endpoints, Method::PUT, path, wait).await?;
    let shown = opened.endpoint.shown.clone();
    opened.read().await.map_err(|why| Failure::Unknown(format!("{shown}: {why}")))
}

/// The same with any method, and the answer still to come.
pub(super) async fn once(
    endpoints: &[Endpoint],
    method: Method,
    path: &str,
    wait: Duration,
) -> Result<Opened, Failure> {
    let mut silent = Vec::new();
    for endpoint in endpoints {
        match open(endpoint, method.clone(), path, &[], String::new(), wait).await {
            Ok(opened) => return Ok(opened),
            Err(Silent::Unconnected(why)) => silent.push(why),
            Err(Silent::Unanswered(why)) => return Err(Failure::Unknown(why)),
        }
    }
    Err(Failure::NoAnswer(silent.join("; ")))
}

/// The `data` of an answer of the API.
pub(crate) fn data(told: &Told) -> Result<Value, Failure> {
    let strange = |text: String| Failure::Refused { endpoint: told.endpoint.shown.clone(), text };
    if [StatusCode::NOT_FOUND, StatusCode::METHOD_NOT_ALLOWED].contains(&told.status) {
        return Err(strange(format!(
            "answered {}: the URL lacks its route prefix, or this is no quorumgate or only its \
             internal listener; what an original Pushgateway has stored is in its \
             --persistence.file, which `ctl snapshot restore` takes",
            told.status
        )));
    }
    if told.status != StatusCode::OK {
        return Err(strange(format!("answered {}: {}", told.status, told.text())));
    }
    let mut document: Value = serde_json::from_slice(&told.body)
        .map_err(|err| strange(format!("its answer is not quorumgate's: {err}")))?;
    Ok(document.get_mut("data").map(Value::take).unwrap_or_default())
}
