//! Where a replica serves, as operators write it, and the one way to get there.

use std::net::IpAddr;
use std::time::Duration;

use http::header::{AUTHORIZATION, HOST};
use http::{HeaderValue, Method, Request, StatusCode, request};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use super::credentials::Environment;
use super::one_line;
use crate::tls::client::ClientTls;
use crate::tls::peers::Proof;
use crate::tls::{Wire, client};

/// Stands for `--endpoint` when that flag is not given.
const VARIABLE: &str = "QUORUMGATE_ENDPOINT";
/// How long a connection that has failed may take to say why.
const ENDING: Duration = Duration::from_secs(1);

/// What a URL begins with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scheme {
    Http,
    Https,
    /// Plain, unless the flags speak of TLS.
    Unsaid,
}

/// What an endpoint is asked with.
#[derive(Debug, Clone, Default)]
pub(super) struct Access {
    pub(super) tls: Option<ClientTls>,
    /// Marked as sensitive, which keeps it out of `Debug`.
    pub(super) authorization: Option<HeaderValue>,
    /// For the port between replicas; read only by who goes there.
    pub(super) proof: Option<Proof>,
}

/// Where a replica serves.
#[derive(Debug, Clone)]
pub(crate) struct Endpoint {
    /// As it was given, for people.
    pub(crate) shown: String,
    /// `host:port`.
    pub(crate) authority: String,
    /// In front of every path.
    pub(crate) prefix: String,
    pub(super) scheme: Scheme,
    pub(super) access: Access,
}

impl Endpoint {
    /// Reads `https://host:port/prefix`; the scheme, the port and the prefix may be left out.
    pub(crate) fn parse(url: &str) -> Result<Endpoint, String> {
        let (scheme, rest) = match url.split_once("://") {
            Some(("http", rest)) => (Scheme::Http, rest),
            Some(("https", rest)) => (Scheme::Https, rest),
            Some(_) => return Err("must begin with http:// or https://".to_owned()),
            None => (Scheme::Unsaid, url),
        };
        if rest.split('/').next().is_some_and(|authority| authority.contains('@')) {
            return Err("must have no user in it: use --user and --password-file".to_owned());
        }
        let (name, port) = if scheme == Scheme::Https { ("https", 443) } else { ("http", 80) };
        let shown = format!("{name}://{rest}");
        let parsed: http::Uri = shown.parse().map_err(|err| format!("{err}"))?;
        let authority =
            parsed.authority().filter(|a| parsed.query().is_none() && !a.host().is_empty());
        let authority = authority.ok_or("must be like http://host:9091")?;
        Ok(Endpoint {
            shown,
            authority: format!("{}:{}", authority.host(), authority.port_u16().unwrap_or(port)),
            prefix: parsed.path().trim_end_matches('/').to_owned(),
            scheme,
            access: Access::default(),
        })
    }

    /// Reads URLs that are separated by commas.
    pub(crate) fn parse_list(urls: &str) -> Result<Vec<Endpoint>, String> {
        urls.split(',').map(str::trim).filter(|url| !url.is_empty()).map(Endpoint::parse).collect()
    }

    /// The endpoints in `QUORUMGATE_ENDPOINT`; none if it is unset or empty. Any other value without a
    /// valid URL is an error, because the default endpoint may belong to another cluster.
    pub(crate) fn from_environment(environment: &Environment) -> Result<Vec<Endpoint>, String> {
        let Some(urls) = environment.get(VARIABLE)? else { return Ok(Vec::new()) };
        // The value is not shown: it may contain a password.
        match Endpoint::parse_list(urls) {
            Ok(endpoints) if endpoints.is_empty() => Err(format!("{VARIABLE} contains no URL")),
            parsed => parsed.map_err(|why| format!("invalid value for {VARIABLE}: {why}")),
        }
    }

    fn host(&self) -> &str {
        self.authority.rsplit_once(':').unwrap_or_default().0.trim_matches(['[', ']'])
    }

    pub(super) fn is_loopback(&self) -> bool {
        self.host() == "localhost" || self.host().parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    }

    /// A new connection, on which nothing has been said.
    pub(super) async fn dial(&self) -> Result<TcpStream, String> {
        let stream = TcpStream::connect(&self.authority).await.map_err(|err| err.to_string())?;
        stream.set_nodelay(true).map_err(|err| err.to_string())?;
        Ok(stream)
    }

    /// Makes it ready for requests.
    pub(super) async fn secure(&self, stream: TcpStream) -> Result<Wire, String> {
        if self.scheme != Scheme::Https {
            return Ok(Box::new(stream));
        }
        self.access.tls.as_ref().ok_or("no CA is trusted")?.connect(stream, self.host()).await
    }

    /// The beginning of a request, which says who asks.
    pub(super) fn request(&self, method: &Method, path: &str) -> request::Builder {
        let request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.prefix))
            .header(HOST, &self.authority);
        match &self.access.authorization {
            Some(value) => request.header(AUTHORIZATION, value),
            None => request,
        }
    }

    /// What to do about an answer, if it turns away who asks.
    pub(super) fn turned_away(&self, status: StatusCode) -> Option<&'static str> {
        (status == StatusCode::UNAUTHORIZED).then_some(match self.access.authorization {
            Some(_) => "the user, password or token is not accepted",
            None => "say who asks, with --user and --password-file, or with --token-file",
        })
    }
}

/// Why a connection broke. TLS 1.3 refuses a client's certificate only after the handshake, so here.
pub(super) fn broken(err: &hyper::Error) -> String {
    let source = std::error::Error::source(err);
    let mut causes = std::iter::successors(source, |cause| (*cause).source());
    causes.find_map(|cause| client::refusal(cause.downcast_ref()?)).unwrap_or_else(|| {
        let source = source.map(|source| format!(": {source}"));
        one_line(&format!("{err}{}", source.unwrap_or_default()))
    })
}

/// What drives a connection, and ends it when it is dropped.
pub(super) type Driver = AbortOnDropHandle<hyper::Result<()>>;

/// Why a request has no answer. If the connection had ended before, only its driver knows.
pub(super) async fn lost(err: &hyper::Error, driver: Driver) -> String {
    if err.is_canceled()
        && let Ok(Ok(Err(cause))) = timeout(ENDING, driver).await
    {
        return broken(&cause);
    }
    broken(err)
}
