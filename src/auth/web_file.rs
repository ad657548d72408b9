//! `--web.config.file`, in the format of Prometheus and its exporters.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use http::{HeaderName, HeaderValue};
use serde::Deserialize;

use super::bucket::Rate;
use super::hash::BcryptHash;
use crate::reload::{FileError, Sources, with_path};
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

/// The user that keeps passwords required when no other is left. No client can log in as it,
/// because a user name ends at the first colon.
const LOCKED_USER: &str = ":";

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
    /// Loads the file. With `has_rules`, the auth file protects the port even without users.
    pub(super) fn load(
        sources: &mut Sources,
        path: &Path,
        has_rules: bool,
        active: Option<&WebFile>,
    ) -> Result<WebFile, FileError> {
        let raw: RawWebFile = sources.first_yaml(path)?;
        let HttpSection { http2, headers } = raw.http_server_config.unwrap_or_default();
        let headers: Result<_, _> = headers.into_iter().flatten().map(parse_header).collect();
        let headers = headers.map_err(in_section(path, "http_server_config"));
        let headers = sources.recover(headers, active.map(|file| file.headers.clone()))?;
        let mut users = BTreeMap::new();
        for (name, hash) in raw.basic_auth_users.into_iter().flatten() {
            if hash.as_deref().is_some_and(BcryptHash::has_suffix) {
                sources.warn(in_section(path, "basic_auth_users")(format!(
                    "the text after the hash of {name:?} is ignored, so the password still works; \
                     to disable the user, remove the line"
                )));
            }
            let user = parse_user((name, hash)).map_err(in_section(path, "basic_auth_users"));
            // A reload leaves an invalid user out.
            users.extend(sources.recover(user.map(Some), Some(None))?);
        }
        let rate =
            parse_rate(raw.rate_limit.unwrap_or_default()).map_err(in_section(path, "rate_limit"));
        let rate = sources.recover(rate, active.map(|file| file.rate))?;

        let mut tls = raw.tls_server_config.unwrap_or_default();
        if let Some(active) = active
            && active.tls.is_some() == tls.is_empty()
        {
            sources.report("tls_server_config: switching TLS on or off requires a restart");
            // Clients switch to passwords together with TLS, at the restart.
            users.retain(|_, _| !active.users.is_empty());
        }
        let dir = path.parent().unwrap_or(path);
        let alpn = http2.unwrap_or(true);
        let tls = match active.map(|file| file.tls.as_deref()) {
            None => tls.load(sources, dir, alpn),
            Some(active) => active.map(|active| tls.reload(sources, dir, alpn, active)).transpose(),
        };
        let tls = tls.map_err(in_section(path, "tls_server_config"))?.map(Arc::new);

        let mut file = WebFile { tls, headers, users, rate };
        if file.users.is_empty() {
            file.handle_no_users(sources, path, has_rules, active);
        }
        Ok(file)
    }

    pub(super) fn user_count(&self) -> usize {
        self.users.keys().filter(|name| *name != LOCKED_USER).count()
    }

    /// Keeps the port closed if it required a password, and otherwise warns if it is open.
    fn handle_no_users(
        &mut self,
        sources: &mut Sources,
        path: &Path,
        has_rules: bool,
        active: Option<&WebFile>,
    ) {
        if has_rules {
            return;
        }
        let path = path.display();
        if let Some(hash) = active.and_then(|file| file.users.values().next()) {
            self.users.insert(LOCKED_USER.to_owned(), hash.clone());
            sources.report(format!(
                "{path}: no user is left, so every request is denied, but after a restart no \
                 password would be required; add a user, or restart to open the port"
            ));
        } else if !self.tls.as_ref().is_some_and(|tls| tls.authenticates_clients()) {
            sources.warn(format!(
                "{path}: requires neither a password nor a verified client certificate, so any \
                 client can push and delete; to prevent that, add basic_auth_users"
            ));
        }
    }
}

/// Returns a function that attributes an error to a section of the file, for `map_err`.
fn in_section<E: Display>(path: &Path, section: &str) -> impl Fn(E) -> FileError {
    move |why| with_path(path)(format!("{section}: {why}"))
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
            let hint = if name.contains(':') { "; put a space after the colon" } else { "" };
            let name = name.split([':', '$']).next().unwrap_or_default();
            Err(format!("the password of {name:?} {why}{hint}"))
        }
    }
}

fn parse_rate(section: RateLimitSection) -> Result<Option<Rate>, &'static str> {
    let Some(interval) = section.interval else { return Ok(None) };
    let nanos = interval.parse().or_else(|_| parse_duration(&interval).map(|parsed| parsed.0));
    let nanos = nanos.map_err(|_| "interval must be a duration such as 10ms, 1s or 1h")?;
    let Ok(nanos @ 1..) = u64::try_from(nanos) else { return Ok(None) };
    let Some(burst @ 1..) = section.burst else {
        return Err("burst must be at least 1, or no request would ever pass");
    };
    let burst = u32::try_from(burst).unwrap_or(u32::MAX);
    Ok(Some(Rate { interval: Duration::from_nanos(nanos), burst }))
}
