//! The CORS layer: lets pages of the allowed origins push, and read the response.

use http::header::{self, HeaderName, HeaderValue};
use http::request::Parts;
use http::{HeaderMap, Method, StatusCode};

use super::RouteContext;
use crate::auth::AllowedOrigin;
use crate::http::response::reply::{self, Reply};
use crate::http::routing::{Permission, RouteSpec};

/// Marks a push or its preflight if its origin is allowed, and returns that origin.
pub(super) fn allow_origin(
    RouteContext { state, spec, .. }: &RouteContext,
    Parts { method, uri, headers, extensions, .. }: &mut Parts,
    is_otlp: bool,
) -> Option<HeaderValue> {
    let (origins, origin) = (state.options.origins.as_ref()?, headers.get(header::ORIGIN)?);
    let mut method = method.clone();
    if method == Method::OPTIONS {
        method = headers.get(header::ACCESS_CONTROL_REQUEST_METHOD)?.as_bytes().try_into().ok()?;
    }
    // The preflight of a push matches no route.
    let may_push = matches!(spec.permission, Permission::PushJob | Permission::PushNamed)
        || *spec == RouteSpec::UNMATCHED;
    // The page may also read why a misspelled push matches no route.
    let is_push_path = is_otlp
        || state.options.group_path(uri.path()).is_some()
        || (uri.path().contains("/metrics") && state.paths.miss(&method, uri).is_some());
    let is_push = may_push && is_push_path && matches!(method, Method::PUT | Method::POST);
    (is_push && origins.allows(origin)).then(|| {
        extensions.insert(AllowedOrigin);
        origin.clone()
    })
}

pub(super) fn preflight(request: &HeaderMap) -> Reply {
    let mut reply = reply::empty(StatusCode::OK);
    let headers = reply.headers_mut();
    reply::set_text(headers, header::ACCESS_CONTROL_ALLOW_METHODS, "POST, PUT");
    reply::set_text(headers, header::ACCESS_CONTROL_MAX_AGE, "600");
    if let Some(names) = request.get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
        headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
    }
    reply
}

/// Lets the page read the response that has these headers.
pub(super) fn grant(headers: &mut HeaderMap, origin: HeaderValue) {
    // Browsers ignore `*` for a request with credentials, which includes every beacon.
    let names = headers.keys().map(HeaderName::as_str).collect::<Vec<_>>().join(", ");
    reply::set_text(headers, header::ACCESS_CONTROL_EXPOSE_HEADERS, &names);
    reply::set_text(headers, header::ACCESS_CONTROL_ALLOW_CREDENTIALS, "true");
    reply::set_text(headers, header::VARY, "Origin");
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
}
