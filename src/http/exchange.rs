//! The state of one request that the layers and the handler share.

use std::sync::{Arc, OnceLock};

use axum::extract::FromRequestParts;
use http::Uri;
use http::request::Parts;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::connection::InProgress;
use super::listener::Peer;
use super::request::body::BodyReader;
use super::response::error::{ApiError, ApiResult};

/// One request, from its head until its response is sent.
pub(super) struct Exchange {
    pub(super) peer: Peer,
    /// The URI as the client sent it, if routing needed a normalized one.
    pub(super) original_uri: Option<Uri>,
    pub(super) content_length: Option<u64>,
    /// The request body. Kept here so that its unread part can be drained after the response.
    pub(super) body: Mutex<BodyReader>,
    /// When admission began. Unset if the request was rejected before it could wait for a slot.
    pub(super) admission_start: OnceLock<Instant>,
    /// Keeps the connection from counting as idle.
    pub(super) _in_progress: InProgress,
}

/// The request extension, and extractor, that holds the [`Exchange`].
#[derive(Clone)]
pub(super) struct SharedExchange(pub(super) Arc<Exchange>);

impl SharedExchange {
    pub(super) fn from_head(head: &Parts) -> ApiResult<SharedExchange> {
        let missing = || ApiError::Internal("the request lacks its state (a bug)".to_owned());
        head.extensions.get().cloned().ok_or_else(missing)
    }
}

impl<S: Sync> FromRequestParts<S> for SharedExchange {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, _: &S) -> ApiResult<SharedExchange> {
        SharedExchange::from_head(head)
    }
}
