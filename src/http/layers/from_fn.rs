//! Makes a tower layer from an async function.
//!
//! axum's `middleware::from_fn` allocates three times per layer and request; this does not allocate.

use std::convert::Infallible;
use std::sync::Arc;

use axum::extract::Request;
use axum::response::IntoResponse as _;
use futures_util::FutureExt as _;
use tower::{Layer, Service, layer::layer_fn, service_fn};

use super::context::RouteContext;
use crate::http::exchange::Exchange;
use crate::http::response::reply::Reply;

/// The remaining layers and the handler. These services are always ready.
pub(in crate::http) trait Next:
    Service<Request, Response = Reply, Error = Infallible, Future: Send> + Clone + Send + Sync + 'static
{
    /// Passes the request on, and returns the response.
    fn run(mut self, request: Request) -> impl Future<Output = Reply> + Send {
        self.call(request).map(|Ok(reply)| reply)
    }
}

impl<S> Next for S where
    S: Service<Request, Response = Reply, Error = Infallible, Future: Send>
        + Clone
        + Send
        + Sync
        + 'static
{
}

/// A layer that calls `function` for each request of this route.
pub(super) fn from_fn<S: Next, F, R>(
    route: &Arc<RouteContext>,
    function: F,
) -> impl Layer<S, Service: Next> + use<S, F, R>
where
    F: Fn(Arc<RouteContext>, Arc<Exchange>, Request, S) -> R + Copy + Send + Sync + 'static,
    R: Future<Output = Reply> + Send,
{
    let route = Arc::clone(route);
    layer_fn(move |next: S| {
        let route = Arc::clone(&route);
        service_fn(move |request: Request| match Exchange::find(request.extensions()) {
            Ok(exchange) => {
                function(Arc::clone(&route), exchange, request, next.clone()).map(Ok).left_future()
            }
            Err(error) => std::future::ready(Ok(error.into_response())).right_future(),
        })
    })
}
