//! The tower layers around every handler, from the outside in: observation, audit, authentication
//! and admission.

mod admission;
mod audit;
mod auth;
mod context;
mod head;
mod observe;

use std::convert::Infallible;
use std::sync::Arc;

use axum::extract::Request;
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use futures_util::FutureExt as _;
use tower::{Service, ServiceBuilder};

use self::context::RouteContext;
use super::concurrency::ConcurrencyLimit;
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
        let slots = Arc::new(ConcurrencyLimit::new(&state.options.limits));
        Layers { state: Arc::clone(state), paths: Arc::clone(paths), slots }
    }

    /// Leaves out audit and authentication if they are not configured, so that they cost nothing.
    pub(super) fn wrap(
        &self,
        handler: &ErasedHandler<Arc<AppState>>,
        spec: RouteSpec,
    ) -> impl Service<Request, Response = Response, Error = Infallible, Future: Send> + Clone + use<>
    {
        let Layers { state, paths, slots } = self;
        let (paths, slots) = (Arc::clone(paths), Arc::clone(slots));
        let route = Arc::new(RouteContext { state: Arc::clone(state), spec, paths, slots });
        let route = || Arc::clone(&route);
        let audited = crate::telemetry::audit::is_enabled();
        let guard = state.options.guard.clone();
        let (handler, state) = (Arc::clone(handler), Arc::clone(state));
        ServiceBuilder::new()
            .layer(from_fn_with_state(route(), observe::observe))
            .option_layer(audited.then(|| from_fn_with_state(route(), audit::audit)))
            .option_layer(guard.map(|guard| from_fn_with_state((route(), guard), auth::authorize)))
            .layer(from_fn_with_state(route(), admission::admit))
            .service_fn(move |request| {
                handler(request, Arc::clone(&state)).map(Ok::<_, Infallible>)
            })
    }
}
