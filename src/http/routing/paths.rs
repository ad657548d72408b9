//! The Pushgateway's path rules, which axum does not have: paths are percent-decoded before they are
//! matched, unclean paths and near misses are redirected, and OPTIONS lists the allowed methods.

use http::{Method, StatusCode, Uri};

use super::group_path::{GroupPath, PathKind};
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

/// For a change whose path names one group despite extra slashes, the URI without them.
///
/// No other unclean path is served, because a proxy may read it differently.
pub(in crate::http) fn without_doubled_slash(
    route_prefix: &str,
    method: &Method,
    uri: &Uri,
) -> Option<Uri> {
    if !is_change(method) || !uri.path().contains("//") {
        return None;
    }
    let mut target = merged_group_path(route_prefix, uri.path())
        .or_else(|| merged_after_base(route_prefix, uri.path()))?;
    if let Some(query) = uri.query() {
        target.extend(["?", query]);
    }
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(target.try_into().ok()?);
    Uri::from_parts(parts).ok()
}

/// The path to which the Pushgateway redirects, if it has a job and every label keeps its value.
fn merged_group_path(route_prefix: &str, raw_path: &str) -> Option<String> {
    let is_plain = |segment| {
        url::decode_path(segment)
            .is_some_and(|it| !matches!(&*it, b"." | b"..") && !it.contains(&b'/'))
    };
    if !raw_path.split('/').all(is_plain) {
        return None;
    }
    let merged = String::from_utf8(url::clean_path(raw_path.as_bytes())).ok()?;
    let group = GroupPath::split(route_prefix, None, &merged)?;
    let label_segments = memchr::memchr_iter(b'/', &group.labels).count();
    if group.job.is_empty() || (label_segments % 2 == 1 && group.labels != b"/") {
        return None;
    }
    // A name cannot be empty, but a value can be, or can start with a slash. So `a//b` is ambiguous
    // if `a` is a name, unless only slashes follow it.
    let before_job = merged.matches('/').count() - label_segments - 2;
    let segments = raw_path.trim_end_matches('/').split('/');
    let with_next = segments.clone().zip(segments.skip(1)).filter(|(it, _)| !it.is_empty());
    let mut pairs = with_next.skip(before_job).step_by(2);
    pairs.all(|(_, value)| !value.is_empty()).then_some(merged)
}

/// For `PREFIX//metrics/...` or `PREFIX/add//metrics/...`, as from a base URL that ends with a slash,
/// the path with one slash there. The rest may be invalid, or rely on the default job.
fn merged_after_base(route_prefix: &str, raw_path: &str) -> Option<String> {
    let (head, rest) = raw_path.split_once("//")?;
    let base = url::decode_path(head)?;
    let after_prefix = base.strip_prefix(route_prefix.as_bytes())?;
    let path = [after_prefix, b"/", rest.as_bytes(), b"/"].concat();
    let (mode, after_mode) = PathKind::of(&path).split(&path)?;
    let is_after_base = after_prefix.is_empty() || after_prefix == mode;
    (is_after_base && after_mode.starts_with(b"/metrics/")).then(|| format!("{head}/{rest}"))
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
