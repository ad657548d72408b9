//! The tower layers around every handler, from the outside in: observation, audit, authentication
//! and admission.

mod admission;
mod audit;
mod auth;
mod context;
mod from_fn;
mod head;
mod observe;

use std::convert::Infallible;
use std::sync::Arc;

use futures_util::FutureExt as _;
use tower::ServiceBuilder;

use self::context::RouteContext;
use self::from_fn::{Next, from_fn};
use super::capacity::concurrency::ConcurrencyLimit;
use super::routing::{ErasedHandler, Paths, RouteSpec};
use super::state::AppState;

/// Wraps handlers in the layers.
pub(super) struct Layers {
    state: Arc<AppState>,
    paths: Arc<Paths>,
    slots: Arc<ConcurrencyLimit>,
}

impl Layers {
    pub(super) fn new(state: &Arc<AppState>, paths: &Arc<Paths>) -> Layers {
        let slots = Arc::new(ConcurrencyLimit::new(&state.settings().limits));
        Layers { state: Arc::clone(state), paths: Arc::clone(paths), slots }
    }

    /// Leaves out audit and authentication if they are not configured, so that they cost nothing.
    pub(super) fn wrap(
        &self,
        handler: &ErasedHandler<Arc<AppState>>,
        spec: RouteSpec,
    ) -> impl Next + use<> {
        let Layers { state, paths, slots } = self;
        let (paths, slots) = (Arc::clone(paths), Arc::clone(slots));
        let route = Arc::new(RouteContext { state: Arc::clone(state), spec, paths, slots });
        let audited = crate::telemetry::audit::is_enabled();
        let guarded = state.options.guard.is_some();
        let (handler, state) = (Arc::clone(handler), Arc::clone(state));
        ServiceBuilder::new()
            .layer(from_fn(&route, observe::observe))
            .option_layer(audited.then(|| from_fn(&route, audit::audit)))
            .option_layer(guarded.then(|| from_fn(&route, auth::authorize)))
            .layer(from_fn(&route, admission::admit))
            .service_fn(move |request| {
                handler(request, Arc::clone(&state)).map(Ok::<_, Infallible>)
            })
    }
}
