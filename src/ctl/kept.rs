//! A client with a connection that it keeps, which can tell whether a request was sent at all.

use bytes::Bytes;
use http::header::HeaderName;
use http::{HeaderMap, Method, Request, StatusCode};
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use tokio::time::{Instant, timeout_at};

use super::endpoint::{Driver, Endpoint, broken, lost};

/// The log index that an answer stands at.
const INDEX: &str = "x-quorumgate-index";

/// Headers of one request.
pub(crate) type Headers<'a> = &'a [(HeaderName, &'a str)];

/// An answer.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: StatusCode,
    pub(crate) index: Option<String>,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

impl Answer {
    /// The first line of the body.
    pub(crate) fn line(&self) -> String {
        let text = String::from_utf8_lossy(&self.body);
        text.lines().next().unwrap_or_default().to_owned()
    }

    /// The refusal that this is, in words.
    pub(crate) fn said(&self) -> String {
        format!("answered {}: {}", self.status.as_u16(), self.line())
    }
}

/// Why there is no answer.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Lost {
    /// Nothing was sent.
    NotSent(String),
    /// Something was sent.
    Unanswered(String),
}

impl Lost {
    pub(crate) fn why(self) -> String {
        match self {
            Lost::NotSent(why) | Lost::Unanswered(why) => why,
        }
    }
}

/// A client of one endpoint. Connects when first needed, and again after a failure.
#[derive(Debug)]
pub(crate) struct Client {
    endpoint: Endpoint,
    kept: Option<Connection>,
}

#[derive(Debug)]
struct Connection {
    sender: SendRequest<Full<Bytes>>,
    driver: Driver,
}

impl Connection {
    async fn open(endpoint: &Endpoint) -> Result<Connection, String> {
        let stream = endpoint.secure(endpoint.dial().await?).await?;
        let (sender, connection) =
            http1::handshake(TokioIo::new(stream)).await.map_err(|err| err.to_string())?;
        Ok(Connection { sender, driver: Driver::new(tokio::spawn(connection)) })
    }
}

impl Client {
    pub(crate) fn new(endpoint: Endpoint) -> Client {
        Client { endpoint, kept: None }
    }

    /// Sends a request, and reads the whole answer.
    pub(crate) async fn exchange(
        &mut self,
        method: Method,
        path: &str,
        headers: Headers<'_>,
        body: impl Into<Bytes>,
        deadline: Instant,
    ) -> Result<Answer, Lost> {
        let body = body.into();
        loop {
            let (mut connection, fresh) = self.connection(deadline).await?;
            let request =
                self.request(&method, path, headers, body.clone()).map_err(Lost::NotSent)?;
            let sent = timeout_at(deadline, connection.sender.try_send_request(request)).await;
            let sent = sent.map_err(|_| Lost::Unanswered("no answer in time".to_owned()))?;
            let response = match sent {
                Ok(response) => response,
                Err(mut err) => {
                    let unsent = err.take_message().is_some();
                    match lost(err.error(), connection.driver).await {
                        // The connection was closed while nobody used it.
                        _ if unsent && !fresh => continue,
                        why if unsent => return Err(Lost::NotSent(why)),
                        why => return Err(Lost::Unanswered(why)),
                    }
                }
            };
            let (head, body) = response.into_parts();
            let body = timeout_at(deadline, body.collect()).await;
            let body = body.map_err(|_| Lost::Unanswered("half an answer in time".to_owned()))?;
            let body = body.map_err(|err| Lost::Unanswered(broken(&err)))?.to_bytes();
            let index = head.headers.get(INDEX).and_then(|value| value.to_str().ok());
            let index = index.map(str::to_owned);
            let answer = Answer { status: head.status, index, headers: head.headers, body };
            self.kept = Some(connection);
            return Ok(answer);
        }
    }

    /// The connection that is there and works, or a fresh one.
    async fn connection(&mut self, deadline: Instant) -> Result<(Connection, bool), Lost> {
        if let Some(mut kept) = self.kept.take()
            && kept.sender.ready().await.is_ok()
        {
            return Ok((kept, false));
        }
        let opened = timeout_at(deadline, Connection::open(&self.endpoint)).await;
        let opened = opened.map_err(|_| Lost::NotSent("no connection in time".to_owned()))?;
        opened.map(|connection| (connection, true)).map_err(Lost::NotSent)
    }

    fn request(
        &self,
        method: &Method,
        path: &str,
        headers: Headers<'_>,
        body: Bytes,
    ) -> Result<Request<Full<Bytes>>, String> {
        let request = self.endpoint.request(method, path);
        headers
            .iter()
            .fold(request, |request, (name, value)| request.header(name, *value))
            .body(Full::new(body))
            .map_err(|err| err.to_string())
    }
}
