//! The Pushgateway's path rules, which axum does not have: paths are percent-decoded before they are
//! matched, unclean paths and near misses are redirected, and OPTIONS lists the allowed methods.

use http::{Method, StatusCode, Uri};

use super::group_path::PathKind;
use super::pattern::{Pattern, toggled_slash};
use super::url;

/// Only a wildcard route matches a longer path, so the rest cannot change the match.
const MATCHED_BYTES_MAX: usize = 32 << 10;

/// The URI that axum must match instead of one with this path; None if the path is fine as it is.
///
/// An unclean or malformed path becomes `*`, which matches no route.
pub(in crate::http) fn normalized(raw_path: &str) -> Option<Uri> {
    if url::is_canonical(raw_path) {
        return None;
    }
    let path = url::decode_path(raw_path).filter(|path| url::clean_path(path) == **path);
    let mut encoded = url::encode_path(&path.unwrap_or_default());
    encoded.truncate(MATCHED_BYTES_MAX);
    Some(Uri::try_from(encoded).unwrap_or_else(|_| Uri::from_static("*")))
}

/// Whether this is one of the methods with which routes change something.
pub(in crate::http) fn is_change(method: &Method) -> bool {
    matches!(*method, Method::PUT | Method::POST | Method::DELETE)
}

/// For a change sent to `PREFIX//metrics/...` or `PREFIX/add//metrics/...`, as from a base URL that
/// ends with a slash, the URI with one slash there. No other unclean path is served, because a proxy
/// may read it differently.
pub(in crate::http) fn without_doubled_slash(
    route_prefix: &str,
    method: &Method,
    uri: &Uri,
) -> Option<Uri> {
    let (head, rest) = uri.path_and_query()?.as_str().split_once("//")?;
    let base = url::decode_path(head)?;
    let after_prefix = base.strip_prefix(route_prefix.as_bytes())?;
    let path = [after_prefix, b"/", rest.split('?').next()?.as_bytes(), b"/"].concat();
    let (mode, after_mode) = PathKind::of(&path).split(&path)?;
    let is_after_base = after_prefix.is_empty() || after_prefix == mode;
    if !(is_change(method) && is_after_base && after_mode.starts_with(b"/metrics/")) {
        return None;
    }
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(format!("{head}/{rest}").try_into().ok()?);
    Uri::from_parts(parts).ok()
}

/// How to respond to a request that matches no route.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::http) enum Miss {
    /// An OPTIONS request, with the value of the `Allow` header.
    Options(String),
    /// The Pushgateway's redirect: a status (301, or 307 where the method must stay) and `Location`.
    Redirect(StatusCode, String),
    /// The path has other methods, which the `Allow` header lists.
    MethodNotAllowed(String),
    NotFound,
    /// The path is malformed.
    BadRequest,
}

/// The methods and paths of all routes.
#[derive(Debug)]
pub(in crate::http) struct Paths {
    routes: Vec<(Method, Pattern)>,
    /// `/api/v1/` with the route prefix. The Pushgateway has a separate router below it.
    api_root: String,
}

impl Paths {
    pub(in crate::http) fn new(route_prefix: &str, routes: Vec<(Method, Pattern)>) -> Paths {
        Paths { routes, api_root: format!("{route_prefix}/api/v1/") }
    }

    /// Whether the Pushgateway checks `Content-Encoding` before it routes a request with this path.
    pub(in crate::http) fn checks_encoding(&self, raw_path: &str) -> bool {
        self.clean(raw_path, None).is_ok_and(|path| !self.is_api(&path))
    }

    /// Why no route handles a request; None if one does.
    pub(in crate::http) fn miss(&self, method: &Method, uri: &Uri) -> Option<Miss> {
        if uri.path() == "*" && method == Method::OPTIONS {
            return Some(Miss::Options(String::new()));
        }
        let path = match self.clean(uri.path(), uri.query()) {
            Ok(path) => path,
            Err(miss) => return Some(miss),
        };
        let is_api = self.is_api(&path);
        let routes =
            self.routes.iter().filter(|(_, it)| self.is_api(it.root().as_bytes()) == is_api);
        let patterns = routes.clone().filter(|(other, _)| other == method).map(|(_, it)| it);
        if patterns.clone().any(|pattern| pattern.matches(&path)) {
            return None;
        }
        // The Pushgateway has no routes for these, so they are neither redirected nor listed.
        let is_listed = |method: &Method| ![Method::HEAD, Method::OPTIONS].contains(method);
        let near_miss = toggled_slash(&path)
            .filter(|toggled| patterns.clone().any(|it| it.redirects_to(&path, toggled)))
            .or_else(|| patterns.clone().find_map(|it| it.matches_folded(&path)));
        if let Some(target) = near_miss.filter(|_| path != b"/" && is_listed(method)) {
            let status = match *method {
                Method::GET => StatusCode::MOVED_PERMANENTLY,
                _ => StatusCode::TEMPORARY_REDIRECT,
            };
            return Some(redirect(status, &target, uri.query()));
        }
        let allowed = routes.filter(|(method, it)| is_listed(method) && it.matches(&path));
        let mut allowed: Vec<_> = allowed.map(|(method, _)| method.as_str()).collect();
        if allowed.is_empty() {
            return Some(Miss::NotFound);
        }
        allowed.push("OPTIONS");
        allowed.sort_unstable();
        allowed.dedup();
        let miss = if method == Method::OPTIONS { Miss::Options } else { Miss::MethodNotAllowed };
        Some(miss(allowed.join(", ")))
    }

    /// The decoded path if cleaning leaves it unchanged; otherwise a redirect or `BadRequest`.
    fn clean(&self, raw_path: &str, query: Option<&str>) -> Result<Vec<u8>, Miss> {
        let path = url::decode_path(raw_path).filter(|path| path.starts_with(b"/"));
        let path = path.ok_or(Miss::BadRequest)?;
        let mut clean = url::clean_path(&path);
        if self.api_root.as_bytes().strip_suffix(b"/") == Some(clean.as_slice()) {
            clean.push(b'/');
        }
        if clean != *path {
            return Err(redirect(StatusCode::MOVED_PERMANENTLY, &clean, query));
        }
        Ok(clean)
    }

    fn is_api(&self, path: &[u8]) -> bool {
        path.starts_with(self.api_root.as_bytes())
    }
}

fn redirect(status: StatusCode, path: &[u8], query: Option<&str>) -> Miss {
    let mut location = url::encode_path(path);
    if let Some(query) = query.filter(|query| !query.is_empty()) {
        location.push('?');
        location.push_str(&url::encode_query(query));
    }
    Miss::Redirect(status, location)
}
