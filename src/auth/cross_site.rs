//! CSRF protection: any site's page can make a browser send a request, from inside the visitor's network
//! and with the visitor's saved credentials.

use http::header::{HOST, HeaderName, ORIGIN};
use http::request::Parts;

const FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
const FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
/// The web UI sends this with every change.
const WEB_UI: HeaderName = HeaderName::from_static("x-quorumgate-web-ui");

/// A request extension that exempts a push from this check, because of `--web.cors.origin`.
#[derive(Clone)]
pub(crate) struct AllowedOrigin;

/// Whether browser headers show a mutating request from another origin. False for other clients.
pub(crate) fn is_cross_site_write(head: &Parts, external_url: Option<&str>) -> bool {
    if head.method.is_safe() || head.extensions.get::<AllowedOrigin>().is_some() {
        return false;
    }
    let headers = &head.headers;
    if let Some(site) = headers.get(FETCH_SITE) {
        return site != "same-origin" && site != "none";
    }
    // Over plain HTTP, browsers send only `Origin`, and a proxy may have rewritten `Host`. Another
    // origin needs a preflight to set `WEB_UI` or `FORWARDED_HOST`, which only an allowed push passes.
    let Some(origin) = headers.get(ORIGIN) else { return false };
    if headers.contains_key(WEB_UI) {
        return false;
    }
    let Some(origin) = origin.to_str().ok().and_then(host_of) else { return true };
    let values = headers.get_all(HOST).into_iter().chain(headers.get_all(FORWARDED_HOST));
    let hosts = values.filter_map(|it| it.to_str().ok()).flat_map(|it| it.split(','));
    !hosts.chain(external_url.and_then(host_of)).any(|it| it.trim().eq_ignore_ascii_case(origin))
}

fn host_of(url: &str) -> Option<&str> {
    url.split_once("://")?.1.split('/').next()
}
