//! The tower layers around every handler, from the outside in: CORS, observation, audit,
//! authentication and admission.

mod admission;
mod audit;
mod auth;
mod context;
mod cors;
mod from_fn;
mod head;
mod losses;
mod observe;

use std::convert::Infallible;
use std::sync::Arc;

use futures_util::FutureExt as _;
use tower::ServiceBuilder;

use self::context::RouteContext;
use self::from_fn::{Next, from_fn};
use super::routing::{ErasedHandler, Permission, RouteSpec};
use super::state::AppState;

/// Wraps a handler in the layers. Leaves out CORS, audit and authentication if they are not
/// configured, so that they cost nothing.
pub(super) fn wrap(
    state: &Arc<AppState>,
    handler: &ErasedHandler<Arc<AppState>>,
    spec: RouteSpec,
) -> impl Next + use<> {
    let route = Arc::new(RouteContext { state: Arc::clone(state), spec });
    let audited = crate::telemetry::audit::is_enabled();
    let guarded = state.options.guard.is_some();
    // The preflight of a push matches no route.
    let has_cors = state.options.origins.is_some()
        && (matches!(spec.permission, Permission::PushJob | Permission::PushNamed)
            || spec == RouteSpec::UNMATCHED);
    let handler = Arc::clone(handler);
    let state = Arc::clone(state);
    // Unless these are boxed, they enlarge the future of every request, also where they are left out.
    let cors =
        |route, exchange, request, next| Box::pin(cors::grant(route, exchange, request, next));
    let audit =
        |route, exchange, request, next| Box::pin(audit::audit(route, exchange, request, next));
    let authorize =
        |route, exchange, request, next| Box::pin(auth::authorize(route, exchange, request, next));
    ServiceBuilder::new()
        .option_layer(has_cors.then(|| from_fn(&route, cors)))
        .layer(from_fn(&route, observe::observe))
        .option_layer(audited.then(|| from_fn(&route, audit)))
        .option_layer(guarded.then(|| from_fn(&route, authorize)))
        .layer(from_fn(&route, admission::admit))
        .service_fn(move |request| handler(request, Arc::clone(&state)).map(Ok::<_, Infallible>))
}
