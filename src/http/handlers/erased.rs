//! The signature of a handler, with its type erased for the route table.

use std::sync::Arc;

use axum::response::{IntoResponse, Response};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;

use crate::http::state::{RequestContext, SharedState};

/// An async function that responds to a request.
pub(in crate::http) trait Handler<'r>: Send + Sync + 'static {
    fn call(&self, state: &'r SharedState, ctx: &'r mut RequestContext) -> BoxFuture<'r, Response>;
}

impl<'r, H, F> Handler<'r> for H
where
    H: Fn(&'r SharedState, &'r mut RequestContext) -> F + Send + Sync + 'static,
    F: Future<Output: IntoResponse> + Send + 'r,
{
    fn call(&self, state: &'r SharedState, ctx: &'r mut RequestContext) -> BoxFuture<'r, Response> {
        self(state, ctx).map(IntoResponse::into_response).boxed()
    }
}

pub(in crate::http) type SharedHandler = Arc<dyn for<'r> Handler<'r>>;
