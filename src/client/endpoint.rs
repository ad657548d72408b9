//! Endpoint URLs, and the requests to them.

use std::net::IpAddr;
use std::sync::Arc;

use http::{HeaderMap, HeaderName, Method, Request, Uri};

use super::credentials::Environment;
use super::proxy::Proxy;
use super::transport::host_and_port;
use crate::tls::client::ClientTls;
use crate::tls::peers::PeerCredentials;

/// The endpoint if nothing else names one.
pub(crate) const DEFAULT_ENDPOINT: &str = "localhost:9091";
/// The environment variable that is used when `--endpoint` is not given.
const ENDPOINT_VARIABLE: &str = "QUORUMGATE_ENDPOINT";

/// The value of one `--endpoint`. The alias keeps clap from treating the list as repeated flags.
pub(crate) type EndpointList = Vec<Endpoint>;

/// The scheme of an endpoint URL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scheme {
    Http,
    Https,
    /// The URL has no scheme: HTTP, unless TLS is configured.
    Unspecified,
}

/// The credentials, TLS settings and proxy for an endpoint.
#[derive(Debug, Clone, Default)]
pub(crate) struct Access {
    pub(super) tls: Option<ClientTls>,
    /// `Authorization` and `--header`. Marked as sensitive, which keeps them out of `Debug`.
    pub(super) headers: HeaderMap,
    /// `--token-file`, if `Authorization` comes from it.
    pub(super) token_file: Option<String>,
    pub(super) proxy: Option<Arc<Proxy>>,
    /// Credentials for the peer port. Their files are read only when that port is used.
    pub(crate) peer_credentials: Option<PeerCredentials>,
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
    pub(super) scheme: Scheme,
    pub(crate) access: Access,
    /// Whether to wait for a slow connection, as most clients do, instead of trying others beside it.
    pub(crate) connects_once: bool,
}

impl Endpoint {
    /// Parses `https://host:port/prefix`. The scheme, port and prefix are optional.
    pub(crate) fn parse(url: &str) -> Result<Endpoint, String> {
        let (scheme, rest) = match url.split_once("://") {
            Some((name, rest)) if name.eq_ignore_ascii_case("http") => (Scheme::Http, rest),
            Some((name, rest)) if name.eq_ignore_ascii_case("https") => (Scheme::Https, rest),
            Some(_) => return Err("must begin with http:// or https://".to_owned()),
            None => (Scheme::Unspecified, url),
        };
        if rest.split('/').next().is_some_and(|authority| authority.contains('@')) {
            return Err("must not contain credentials: use --user and --password-file".to_owned());
        }
        let (name, port) = if scheme == Scheme::Https { ("https", 443) } else { ("http", 80) };
        let shown = format!("{name}://{rest}");
        let parsed: Uri = shown.parse().map_err(|err| format!("{err}"))?;
        let authority =
            parsed.authority().filter(|a| parsed.query().is_none() && !a.host().is_empty());
        let authority = authority.ok_or("must be a URL such as http://host:9091")?;
        Ok(Endpoint {
            url: shown,
            authority: host_and_port(authority, port)
                .ok_or("the port must be a number up to 65535")?,
            prefix: parsed.path().trim_end_matches('/').to_owned(),
            scheme,
            access: Access::default(),
            connects_once: false,
        })
    }

    /// Parses a comma-separated list of URLs.
    pub(crate) fn parse_list(urls: &str) -> Result<Vec<Endpoint>, String> {
        urls.split(',').map(str::trim).filter(|url| !url.is_empty()).map(Endpoint::parse).collect()
    }

    /// The endpoints in `QUORUMGATE_ENDPOINT`; none if it is unset or empty. Any other value without a
    /// valid URL is an error, because the default endpoint may belong to another cluster.
    pub(crate) fn from_environment(environment: &Environment) -> Result<Vec<Endpoint>, String> {
        let urls = environment.get(ENDPOINT_VARIABLE).map_err(|err| err.to_string())?;
        let Some(urls) = urls else { return Ok(Vec::new()) };
        // The value is not shown: it may contain a password.
        match Endpoint::parse_list(urls) {
            Ok(endpoints) if endpoints.is_empty() => {
                Err(format!("{ENDPOINT_VARIABLE} contains no URL; set one, or unset it"))
            }
            parsed => parsed.map_err(|why| format!("invalid value for {ENDPOINT_VARIABLE}: {why}")),
        }
    }

    pub(super) fn is_loopback(&self) -> bool {
        let (host, _) = self.authority.rsplit_once(':').expect("the authority has a port");
        let host = host.trim_matches(['[', ']']);
        host.eq_ignore_ascii_case("localhost")
            || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    }

    /// Built from parts, so that a path that a server has reported cannot change the host.
    pub(super) fn uri(&self, path: &str) -> http::Result<Uri> {
        Uri::builder()
            .scheme(if self.scheme == Scheme::Https { "https" } else { "http" })
            .authority(self.authority.as_str())
            .path_and_query(format!("{}{path}", self.prefix))
            .build()
    }

    /// Builds a request. The user's headers replace `headers`, and the `Host` that the pool adds.
    pub(super) fn request<B>(
        &self,
        method: &Method,
        path: &str,
        headers: &[(HeaderName, &str)],
        body: B,
    ) -> http::Result<Request<B>> {
        let mut request = Request::builder().method(method).uri(self.uri(path)?).body(body)?;
        for (name, value) in headers {
            request.headers_mut().append(name, value.parse()?);
        }
        request.headers_mut().extend(self.access.headers.clone());
        Ok(request)
    }
}
