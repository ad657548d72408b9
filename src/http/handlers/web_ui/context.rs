//! The input and the output of rendering a page.

use crate::group::View;
use crate::http::options::Options;
use crate::http::request::parameters::Parameters;
use crate::http::response::error::{ApiError, ApiResult};
use crate::time::clock::UnixNanos;

/// Everything that a page is rendered from.
pub(super) struct PageContext<'a> {
    pub(super) view: &'a View,
    /// False if the client may read only some groups, and nothing about the whole gateway.
    pub(super) shows_all: bool,
    pub(super) options: &'a Options,
    pub(super) parameters: Parameters,
    /// The gateway's base URL, for the example commands.
    pub(super) base: String,
    /// The cluster's agreed time, or the local time if `clock_error` is set.
    pub(super) now: UnixNanos,
    pub(super) clock_error: Option<ApiError>,
}

/// A rendered page without the shared frame.
pub(super) struct Content {
    /// The navigation tab to highlight.
    pub(super) tab: &'static str,
    pub(super) title: String,
    pub(super) html: String,
    /// False if the page is sent with status 404.
    pub(super) found: bool,
}

impl Content {
    pub(super) fn render(tab: &'static str, view: &impl askama::Template) -> ApiResult<Content> {
        let html = view.render().map_err(|error| ApiError::Internal(error.to_string()))?;
        Ok(Content { tab, title: tab.to_owned(), html, found: true })
    }
}
