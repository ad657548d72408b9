//! `--web.config.file`, in the format of Prometheus and its exporters.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use http::{HeaderName, HeaderValue};
use serde::Deserialize;

use super::bucket::Rate;
use super::hash::BcryptHash;
use crate::reload::{ReloadDecision, Sources};
use crate::time::go_duration::parse_duration;
use crate::tls::web::{TlsServerConfig, WebTls};

/// The configurable response headers, each with its allowed values (empty: any value).
const HEADERS: [(&str, &[&str]); 5] = [
    ("Content-Security-Policy", &[]),
    ("Strict-Transport-Security", &[]),
    ("X-Content-Type-Options", &["nosniff"]),
    ("X-Frame-Options", &["deny", "sameorigin"]),
    ("X-XSS-Protection", &[]),
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawWebFile {
    tls_server_config: Option<TlsServerConfig>,
    http_server_config: Option<HttpSection>,
    basic_auth_users: Option<BTreeMap<String, Option<String>>>,
    rate_limit: Option<RateLimitSection>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct HttpSection {
    http2: Option<bool>,
    headers: Option<BTreeMap<String, Option<String>>>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct RateLimitSection {
    interval: Option<String>,
    burst: Option<i64>,
}

/// The validated contents of `--web.config.file`.
#[derive(Default)]
pub(super) struct WebFile {
    pub(super) tls: Option<Arc<WebTls>>,
    pub(super) headers: Vec<(HeaderName, HeaderValue)>,
    pub(super) users: BTreeMap<String, BcryptHash>,
    pub(super) rate: Option<Rate>,
}

impl WebFile {
    pub(super) fn load(sources: &mut Sources, path: &Path) -> Result<WebFile, String> {
        let raw: RawWebFile = sources.first_yaml(path)?;
        let in_section = |section| move |why| format!("{}: {section}: {why}", path.display());
        let HttpSection { http2, headers } = raw.http_server_config.unwrap_or_default();
        let headers: Result<_, _> = headers.into_iter().flatten().map(parse_header).collect();
        let users: Result<_, _> =
            raw.basic_auth_users.into_iter().flatten().map(parse_user).collect();
        let tls = raw.tls_server_config.unwrap_or_default();
        let tls = tls.load(sources, path.parent().unwrap_or(path), http2.unwrap_or(true));
        Ok(WebFile {
            headers: headers.map_err(in_section("http_server_config"))?,
            users: users.map_err(in_section("basic_auth_users"))?,
            rate: parse_rate(raw.rate_limit.unwrap_or_default())
                .map_err(in_section("rate_limit"))?,
            tls: tls.map_err(in_section("tls_server_config"))?.map(Arc::new),
        })
    }

    /// Decides whether to reload. A truncated file is often valid YAML, but has fewer settings.
    pub(super) fn check_reload(&self, new: &WebFile) -> ReloadDecision {
        let settings = |file: &WebFile| file.tls.as_ref().map(|tls| tls.setting_count);
        if new.tls.is_some() != self.tls.is_some() {
            ReloadDecision::Reject("tls_server_config: switching TLS on or off requires a restart")
        } else if new.users.is_empty() && !self.users.is_empty() {
            ReloadDecision::WeakensAccess("it has no users")
        } else if settings(new) < settings(self) {
            ReloadDecision::WeakensAccess("it has fewer TLS settings")
        } else if new.users.len() < self.users.len() {
            ReloadDecision::Defer("it has fewer users")
        } else if new.headers.len() < self.headers.len() {
            ReloadDecision::Defer("it has fewer headers")
        } else {
            ReloadDecision::Accept
        }
    }
}

fn parse_header(
    (name, value): (String, Option<String>),
) -> Result<(HeaderName, HeaderValue), String> {
    let Some((_, values)) = HEADERS.iter().find(|(known, _)| *known == name) else {
        let known = HEADERS.map(|(name, _)| name).join(", ");
        return Err(format!("the header {name:?} cannot be set; supported headers: {known}"));
    };
    // Long policies are often written as YAML block scalars.
    let value = value.unwrap_or_default().replace(['\r', '\n'], " ");
    if !values.is_empty() && !values.contains(&value.as_str()) {
        return Err(format!("{name} must be {}", values.join(" or ")));
    }
    let header = name.parse().ok().zip(value.trim().parse().ok());
    header.ok_or_else(|| format!("{name} has a control character"))
}

fn parse_user((name, hash): (String, Option<String>)) -> Result<(String, BcryptHash), String> {
    match BcryptHash::parse(&hash.unwrap_or_default()) {
        Ok(hash) => Ok((name, hash)),
        Err(why) => {
            // In `name:hash` as htpasswd prints it, YAML reads the hash as part of the name. Omit it.
            let name = name.split([':', '$']).next().unwrap_or_default();
            Err(format!("the password of {name:?} {why}"))
        }
    }
}

fn parse_rate(section: RateLimitSection) -> Result<Option<Rate>, String> {
    let Some(interval) = section.interval else { return Ok(None) };
    let nanos = interval.parse().or_else(|_| parse_duration(&interval).map(|parsed| parsed.0));
    let nanos = nanos.map_err(|_| "interval must be a duration such as 10ms, 1s or 1h")?;
    let Ok(nanos @ 1..) = u64::try_from(nanos) else { return Ok(None) };
    let Some(burst @ 1..) = section.burst else {
        return Err("burst must be at least 1, or no request would ever pass".to_owned());
    };
    let burst = u32::try_from(burst).unwrap_or(u32::MAX);
    Ok(Some(Rate { interval: Duration::from_nanos(nanos), burst }))
}
