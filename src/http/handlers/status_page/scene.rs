//! What every view is made from, and what it comes to.

use crate::group::{BatchFormat, View};
use crate::http::answer::error::ApiError;
use crate::http::options::Options;
use crate::http::request::parameters::Parameters;
use crate::time::clock::UnixNanos;

pub(super) struct Scene<'a> {
    pub(super) view: &'a View,
    pub(super) options: &'a Options,
    pub(super) parameters: Parameters,
    /// Where clients reach the gateway, for commands.
    pub(super) base: String,
    /// The agreed time, or this replica's if `clock_error` is set.
    pub(super) now: UnixNanos,
    /// Why there is no agreed time.
    pub(super) clock_error: Option<ApiError>,
    pub(super) log_format: BatchFormat,
}

/// A view without the frame that all have.
pub(super) struct Content {
    /// Under which link of the frame it stands.
    pub(super) tab: &'static str,
    pub(super) title: String,
    pub(super) html: String,
    pub(super) found: bool,
}

impl Content {
    pub(super) fn of(tab: &'static str, view: &impl askama::Template) -> Result<Content, ApiError> {
        let html = view.render().map_err(|error| ApiError::Internal(error.to_string()))?;
        Ok(Content { tab, title: tab.to_owned(), html, found: true })
    }
}
