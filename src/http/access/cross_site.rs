//! CSRF protection: a browser attaches saved credentials to requests that any site triggers.

use http::header::{HOST, ORIGIN};
use http::request::Parts;

/// A request extension that exempts a push from this check, because of `--web.cors.origin`.
#[derive(Clone)]
pub(crate) struct AllowedOrigin;

/// Whether browser headers show a mutating request from another origin. False for other clients.
pub(super) fn is_cross_site_write(head: &Parts, external_url: Option<&str>) -> bool {
    if head.method.is_safe() || head.extensions.get::<AllowedOrigin>().is_some() {
        return false;
    }
    if let Some(site) = head.headers.get("sec-fetch-site") {
        return site != "same-origin" && site != "none";
    }
    // Over plain HTTP, browsers send only `Origin`.
    let Some(origin) = head.headers.get(ORIGIN) else { return false };
    let Some(origin) = origin.to_str().ok().and_then(host_of) else { return true };
    let host = head.headers.get(HOST).and_then(|host| host.to_str().ok());
    let hosts = [host, external_url.and_then(host_of)];
    !hosts.iter().flatten().any(|host| host.eq_ignore_ascii_case(origin))
}

fn host_of(url: &str) -> Option<&str> {
    url.split_once("://")?.1.split('/').next()
}
