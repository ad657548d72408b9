//! What the web port gives to `ui`, which renders the pages.

use http::StatusCode;

use super::options::Options;
use super::request::parameters::Parameters;
use super::response::error::{ApiError, ApiResult};
use crate::group::View;
use crate::replica::ClusterStatus;
use crate::time::clock::UnixNanos;

/// Renders a page, and returns it with its status.
pub(crate) type RenderPage = fn(&PageContext<'_>) -> ApiResult<(StatusCode, String)>;

/// Everything that a page is rendered from.
pub(crate) struct PageContext<'a> {
    pub(crate) view: &'a View,
    /// False if the client may read only some groups, and nothing about the whole gateway.
    pub(crate) shows_all: bool,
    pub(crate) options: &'a Options,
    pub(crate) parameters: Parameters,
    /// The gateway's base URL, for the example commands.
    pub(crate) base: String,
    /// The CSP nonce of the inline style and script.
    pub(crate) nonce: String,
    /// Whether a quorum confirmed that the state is current.
    pub(crate) confirmed: bool,
    pub(crate) status: ClusterStatus,
    /// The cluster's agreed time, or the local time if `clock_error` is set.
    pub(crate) now: UnixNanos,
    pub(crate) clock_error: Option<ApiError>,
}

/// The gateway's base URL with a trailing slash, safe to use inside single quotes in a shell.
pub(crate) fn base_url(options: &Options, host: Option<&str>) -> String {
    let host = host.unwrap_or("localhost:9091");
    let from_request = || format!("{}://{host}{}", options.scheme(), options.settings.route_prefix);
    let url = options.settings.external_url.clone().unwrap_or_else(from_request);
    format!("{}/", url.trim_end_matches('/').replace('\'', "%27"))
}
