//! The state of one request that the layers and the handler share.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use http::{Extensions, Uri};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::connection::activity::InProgress;
use super::connection::arrival::Arrival;
use super::request::body::BodyReader;
use super::response::error::{ApiError, ApiResult};
use crate::otlp::Encoding;
use crate::telemetry::client_log::Peer;

/// One request, from its head until its response is sent.
pub(super) struct Exchange {
    pub(super) peer: Peer,
    /// The URI as the client sent it, if routing needed a normalized one.
    pub(super) original_uri: Option<Uri>,
    pub(super) content_length: Option<u64>,
    /// The encoding of the response, if the request is for the OTLP path.
    pub(super) otlp: Option<Encoding>,
    /// How long the request may wait: `--limits.request-timeout`, or less for OTLP.
    pub(super) timeout: Duration,
    /// Its delay counts against the timeout of a change.
    pub(super) arrival: Arrival,
    /// The request body. Kept here so that its unread part can be drained after the response.
    pub(super) body: Mutex<BodyReader>,
    /// When admission began. Unset if the request was rejected before it could wait for a slot.
    pub(super) admission_start: OnceLock<Instant>,
    /// Keeps the connection from counting as idle.
    pub(super) in_progress: InProgress,
}

impl Exchange {
    /// The exchange of a request, which travels in its extensions.
    pub(super) fn find(extensions: &Extensions) -> ApiResult<Arc<Exchange>> {
        let missing = || ApiError::Internal("the request lacks its state (a bug)".to_owned());
        extensions.get().cloned().ok_or_else(missing)
    }
}
