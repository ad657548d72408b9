//! Endpoint URLs, and how to connect and authenticate to them.

use std::net::IpAddr;
use std::time::Duration;

use http::header::{AUTHORIZATION, HOST};
use http::{HeaderValue, Method, Request, StatusCode, request};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use super::credentials::Environment;
use crate::ctl::one_line;
use crate::tls::client::ClientTls;
use crate::tls::peers::PeerCredentials;
use crate::tls::{BoxedIo, client};

/// The endpoint if nothing else names one.
pub(crate) const DEFAULT_ENDPOINT: &str = "localhost:9091";
/// The environment variable that is used when `--endpoint` is not given.
const ENDPOINT_VARIABLE: &str = "QUORUMGATE_ENDPOINT";
/// How long to wait for the task of a failed connection to return its error.
const DRIVER_EXIT_TIMEOUT: Duration = Duration::from_secs(1);

/// The scheme of an endpoint URL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::ctl) enum Scheme {
    Http,
    Https,
    /// The URL has no scheme: HTTP, unless TLS is configured.
    Unspecified,
}

/// The credentials and TLS settings for an endpoint.
#[derive(Debug, Clone, Default)]
pub(in crate::ctl) struct Access {
    pub(in crate::ctl) tls: Option<ClientTls>,
    /// Marked as sensitive, which keeps it out of `Debug`.
    pub(super) authorization: Option<HeaderValue>,
    /// Credentials for the peer port. Their files are read only when that port is used.
    pub(super) peer_credentials: Option<PeerCredentials>,
}

/// The HTTP address of a replica, with the credentials to use there.
#[derive(Debug, Clone)]
pub(crate) struct Endpoint {
    /// The URL, for messages.
    pub(crate) url: String,
    /// `host:port`.
    pub(crate) authority: String,
    /// The route prefix, prepended to every request path.
    pub(crate) prefix: String,
    pub(in crate::ctl) scheme: Scheme,
    pub(in crate::ctl) access: Access,
}

impl Endpoint {
    /// Parses `https://host:port/prefix`. The scheme, port and prefix are optional.
    pub(crate) fn parse(url: &str) -> Result<Endpoint, String> {
        let (scheme, rest) = match url.split_once("://") {
            Some(("http", rest)) => (Scheme::Http, rest),
            Some(("https", rest)) => (Scheme::Https, rest),
            Some(_) => return Err("must begin with http:// or https://".to_owned()),
            None => (Scheme::Unspecified, url),
        };
        if rest.split('/').next().is_some_and(|authority| authority.contains('@')) {
            return Err("must not contain credentials: use --user and --password-file".to_owned());
        }
        let (name, port) = if scheme == Scheme::Https { ("https", 443) } else { ("http", 80) };
        let shown = format!("{name}://{rest}");
        let parsed: http::Uri = shown.parse().map_err(|err| format!("{err}"))?;
        let authority =
            parsed.authority().filter(|a| parsed.query().is_none() && !a.host().is_empty());
        let authority = authority.ok_or("must be a URL such as http://host:9091")?;
        Ok(Endpoint {
            url: shown,
            authority: format!("{}:{}", authority.host(), authority.port_u16().unwrap_or(port)),
            prefix: parsed.path().trim_end_matches('/').to_owned(),
            scheme,
            access: Access::default(),
        })
    }

    /// Parses a comma-separated list of URLs.
    pub(crate) fn parse_list(urls: &str) -> Result<Vec<Endpoint>, String> {
        urls.split(',').map(str::trim).filter(|url| !url.is_empty()).map(Endpoint::parse).collect()
    }

    /// The endpoints in `QUORUMGATE_ENDPOINT`; none if it is unset or empty. Any other value without a
    /// valid URL is an error, because the default endpoint may belong to another cluster.
    pub(crate) fn from_environment(environment: &Environment) -> Result<Vec<Endpoint>, String> {
        let Some(urls) = environment.get(ENDPOINT_VARIABLE)? else { return Ok(Vec::new()) };
        // The value is not shown: it may contain a password.
        match Endpoint::parse_list(urls) {
            Ok(endpoints) if endpoints.is_empty() => {
                Err(format!("{ENDPOINT_VARIABLE} contains no URL; set one, or unset it"))
            }
            parsed => parsed.map_err(|why| format!("invalid value for {ENDPOINT_VARIABLE}: {why}")),
        }
    }

    fn host(&self) -> &str {
        self.authority.rsplit_once(':').unwrap_or_default().0.trim_matches(['[', ']'])
    }

    pub(super) fn is_loopback(&self) -> bool {
        self.host() == "localhost" || self.host().parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    }

    /// Opens a TCP connection.
    pub(in crate::ctl) async fn dial(&self) -> Result<TcpStream, String> {
        let stream = TcpStream::connect(&self.authority).await.map_err(|err| err.to_string())?;
        stream.set_nodelay(true).map_err(|err| err.to_string())?;
        Ok(stream)
    }

    /// Performs the TLS handshake, if the scheme is `https`.
    pub(super) async fn handshake(&self, stream: TcpStream) -> Result<BoxedIo, String> {
        if self.scheme != Scheme::Https {
            return Ok(Box::new(stream));
        }
        self.access.tls.as_ref().ok_or("no CA is trusted")?.connect(stream, self.host()).await
    }

    /// Starts a request, with the route prefix and the `Host` and `Authorization` headers.
    pub(in crate::ctl) fn request(&self, method: &Method, path: &str) -> request::Builder {
        let uri = format!("{}{path}", self.prefix);
        let request = Request::builder().method(method).uri(uri).header(HOST, &self.authority);
        match &self.access.authorization {
            Some(value) => request.header(AUTHORIZATION, value),
            None => request,
        }
    }

    /// Advice for the user if `status` is 401.
    pub(super) fn auth_hint(&self, status: StatusCode) -> Option<&'static str> {
        (status == StatusCode::UNAUTHORIZED).then_some(match self.access.authorization {
            Some(_) => "the user, password or token is not accepted",
            None => "authentication required: use --user and --password-file, or --token-file",
        })
    }
}

/// Advice for the user if `body` is the response of a TLS port to plain HTTP.
pub(super) fn scheme_hint(body: &[u8]) -> Option<&'static str> {
    body.starts_with(b"Client sent an HTTP request to an HTTPS server")
        .then_some("use https:// in the endpoint")
}

/// Describes a connection error. TLS 1.3 rejects a client certificate only after the handshake, so
/// that error surfaces here.
pub(super) fn describe_connection_error(err: &hyper::Error) -> String {
    if err.is_parse() {
        return format!("{err}: the response is not HTTP/1; is this a replica's peer port?");
    }
    let source = std::error::Error::source(err);
    let mut causes = std::iter::successors(source, |cause| (*cause).source());
    causes.find_map(|cause| client::explain_with_hint(cause.downcast_ref()?)).unwrap_or_else(|| {
        let source = source.map(|source| format!(": {source}"));
        one_line(&format!("{err}{}", source.unwrap_or_default()))
    })
}

/// The task that drives a connection. Dropping it closes the connection.
pub(super) type Driver = AbortOnDropHandle<hyper::Result<()>>;

/// Describes why a request failed. If the connection had already closed, `driver` has the cause.
pub(super) async fn describe_request_error(err: &hyper::Error, driver: Driver) -> String {
    if err.is_canceled()
        && let Ok(Ok(Err(cause))) = timeout(DRIVER_EXIT_TIMEOUT, driver).await
    {
        return describe_connection_error(&cause);
    }
    describe_connection_error(err)
}
