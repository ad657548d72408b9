//! The proxy of an endpoint: curl's variables, and hyper-util's rules and connectors.

use std::sync::Arc;

use futures_util::TryFutureExt as _;
use http::{HeaderValue, Uri};
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use tower::{BoxError, ServiceExt as _, service_fn};

use super::credentials::Environment;
use super::transport::{Connector, Route, connect, host_and_port};
use crate::tls::client::{ClientFlags, ClientTls};

/// Never proxied, because a proxy would connect to its own host.
const THIS_HOST: &str = "localhost,127.0.0.0/8,::1,::ffff:127.0.0.0/104,0.0.0.0,::";

#[derive(Debug)]
pub(super) struct Proxy {
    /// The variable that has the URL, and the one that has the exempt hosts.
    variables: [&'static str; 2],
    /// `None` if the URL is invalid, which fails every request.
    intercept: Option<Intercept>,
    /// Whether the proxy reads and forwards the requests. Otherwise it opens a tunnel.
    pub(super) forwards: bool,
}

impl Proxy {
    /// The proxy for `target`. Like curl, ignores `HTTP_PROXY`, which a CGI request can set.
    pub(super) fn select(target: &Uri, environment: &Environment) -> Option<Arc<Proxy>> {
        let get = |name: &&'static str| Some((*name, environment.get(name).ok()??));
        let is_tls = target.scheme_str() == Some("https");
        let names: &[_] = if is_tls { &["https_proxy", "HTTPS_PROXY"] } else { &["http_proxy"] };
        let (variable, url) = names.iter().chain(&["all_proxy", "ALL_PROXY"]).find_map(get)?;
        let (no_proxy, exempt) =
            ["no_proxy", "NO_PROXY"].iter().find_map(get).unwrap_or(("NO_PROXY", ""));
        let exempt = exempt.split([',', ' ']).map(|entry| match entry {
            // The matcher applies `*` only to names.
            "*" => "*,0.0.0.0/0,::/0",
            entry => entry.trim_start_matches('*').trim_end_matches('.'),
        });
        let exempt = exempt.chain([THIS_HOST]).collect::<Vec<_>>().join(",");
        let host = target.host()?.trim_end_matches('.');
        // The resolver accepts short addresses such as 127.1, but the matcher does not.
        if host.starts_with("127.") && host.split('.').all(|part| part.parse::<u32>().is_ok()) {
            return None;
        }
        let target: Uri = format!("http://{host}").parse().ok()?;
        let find = |url: &str| Matcher::builder().all(url).no(&exempt).build().intercept(&target);
        // Only a valid URL tells an exempt host from a mistyped variable.
        find("http://valid")?;
        let intercept = find(url.trim().trim_end_matches('/'));
        let is_http = |it: &Intercept| matches!(it.uri().scheme_str(), Some("http" | "https"));
        let forwards = !is_tls && intercept.as_ref().is_some_and(is_http);
        Some(Arc::new(Proxy { variables: [variable, no_proxy], intercept, forwards }))
    }

    /// The error of a request that failed with `why`. It omits the URL, which may contain a password.
    pub(super) fn explain(&self, why: &str) -> String {
        let [variable, no_proxy] = self.variables;
        format!(
            "through the proxy in {variable}: {why}; to connect directly, add the host to {no_proxy}"
        )
    }

    /// The `Proxy-Authorization` of a request. Inside a tunnel, it would reach the endpoint.
    pub(super) fn authorization(&self) -> Option<HeaderValue> {
        self.intercept.as_ref()?.basic_auth().filter(|_| self.forwards).cloned()
    }

    /// Connects through the proxy, which it reaches by `route`. `None` if its URL is not supported.
    pub(super) fn connector(&self, route: Route) -> Option<Connector> {
        let intercept = self.intercept.as_ref()?;
        let uri = intercept.uri().clone();
        let scheme = intercept.uri().scheme_str()?;
        let address = host_and_port(uri.authority()?, if scheme == "https" { 443 } else { 1080 })?;
        let address: Uri = format!("{scheme}://{address}").parse().ok()?;
        // The `--tls.*` flags, with their client certificate, are only for the endpoint.
        let tls = || ClientTls::load(&ClientFlags::default(), None).map_err(BoxError::from);
        let to_proxy = Connector::new(service_fn(move |_| {
            connect(address.clone(), route.clone(), tls).map_ok(TokioIo::new)
        }));
        match scheme {
            "http" | "https" if self.forwards => Some(to_proxy),
            "http" | "https" => {
                let mut tunnel = Tunnel::new(uri, to_proxy);
                if let Some(login) = intercept.basic_auth() {
                    tunnel = tunnel.with_auth(login.clone());
                }
                Some(Connector::new(tunnel.map_err(BoxError::from)))
            }
            "socks5" | "socks5h" => {
                let mut socks = SocksV5::new(uri, to_proxy).local_dns(scheme == "socks5");
                if let Some((user, password)) = intercept.raw_auth() {
                    socks = socks.with_auth(user.to_owned(), password.to_owned());
                }
                Some(Connector::new(socks.map_err(|err| BoxError::from(err.to_string()))))
            }
            _ => None,
        }
    }
}
