//! The CORS layer: lets pages of the allowed origins push, and read the response.

use axum::extract::Request;
use http::header::{self, HeaderName, HeaderValue};
use http::{Method, StatusCode};

use super::context::RouteContext;
use crate::auth::AllowedOrigin;
use crate::http::exchange::Exchange;
use crate::http::response::reply::{self, Reply};
use crate::http::state::AppState;

pub(super) async fn grant<F: Future<Output = Reply>>(
    route: &RouteContext,
    exchange: &Exchange,
    mut request: Request,
    next: impl FnOnce(Request) -> F,
) -> Reply {
    let Some(origin) = origin_of_allowed_push(&route.state, exchange, &request) else {
        return next(request).await;
    };
    // A preflight has no credentials, so it must not reach authentication.
    let mut reply = if request.method() == Method::OPTIONS {
        preflight(&request)
    } else {
        request.extensions_mut().insert(AllowedOrigin);
        next(request).await
    };
    let headers = reply.headers_mut();
    // Browsers ignore `*` for a request with credentials, which includes every beacon.
    let names = headers.keys().map(HeaderName::as_str).collect::<Vec<_>>().join(", ");
    reply::set_text(headers, header::ACCESS_CONTROL_EXPOSE_HEADERS, &names);
    reply::set_text(headers, header::ACCESS_CONTROL_ALLOW_CREDENTIALS, "true");
    reply::set_text(headers, header::VARY, "Origin");
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    reply
}

/// The request's origin, if that is allowed and the request is a push or its preflight.
fn origin_of_allowed_push(
    state: &AppState,
    exchange: &Exchange,
    request: &Request,
) -> Option<HeaderValue> {
    let headers = request.headers();
    let origin = headers.get(header::ORIGIN)?;
    let mut method = request.method().clone();
    if method == Method::OPTIONS {
        method = headers.get(header::ACCESS_CONTROL_REQUEST_METHOD)?.as_bytes().try_into().ok()?;
    }
    let uri = exchange.original_uri.as_ref().unwrap_or_else(|| request.uri());
    // The page may also read why a misspelled push matches no route.
    let is_push_path = exchange.otlp.is_some()
        || state.options.group_path(uri.path()).is_some()
        || (uri.path().contains("/metrics") && state.paths.miss(&method, uri).is_some());
    let is_push = is_push_path && matches!(method, Method::PUT | Method::POST);
    (is_push && state.options.origins.as_ref()?.allows(origin)).then(|| origin.clone())
}

fn preflight(request: &Request) -> Reply {
    let mut reply = reply::empty(StatusCode::OK);
    let headers = reply.headers_mut();
    reply::set_text(headers, header::ACCESS_CONTROL_ALLOW_METHODS, "POST, PUT");
    reply::set_text(headers, header::ACCESS_CONTROL_MAX_AGE, "600");
    if let Some(names) = request.headers().get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
        headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
    }
    reply
}
