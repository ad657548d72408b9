//! The `--otlp.*` flags, and what the head of a request to the OTLP path says about its body.

use http::HeaderMap;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use http::request::Parts;

use super::body::ContentEncoding;
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::routing::url;
use crate::otlp::{Encoding, GroupBy};
use crate::settings::{Settings, list_items};

/// The path of the OTLP route, after the route prefix.
pub(in crate::http) const OTLP_PATH: &str = "/v1/metrics";

/// The settings of the OTLP route.
#[derive(Debug, Clone)]
pub(crate) struct OtlpRules {
    pub(in crate::http) group_by: GroupBy,
    /// `--otlp.cumulative=sum`; `None` if the flag is not set.
    pub(in crate::http) sum_cumulative: Option<bool>,
}

impl OtlpRules {
    /// Returns `None` without `--otlp.enable`.
    pub(crate) fn new(settings: &Settings) -> Result<Option<Self>, String> {
        let names = list_items(&settings.otlp_group_by);
        let group_by = GroupBy::new(&names.map(str::to_owned).collect::<Vec<_>>())
            .map_err(|why| format!("invalid value for --otlp.group-by: {why}"))?;
        if !settings.otlp_enable && !settings.otlp_group_by.is_empty() {
            tracing::warn!("--otlp.group-by has no effect without --otlp.enable");
        }
        let sum_cumulative = settings.is_cumulative_given.then_some(settings.sum_cumulative);
        if !settings.otlp_enable && sum_cumulative.is_some() {
            tracing::warn!("--otlp.cumulative has no effect without --otlp.enable");
        }
        Ok(settings.otlp_enable.then_some(OtlpRules { group_by, sum_cumulative }))
    }
}

/// The encoding of the response to a request for the OTLP path; `None` for any other path.
pub(in crate::http) fn response_encoding(prefix: &str, head: &Parts) -> Option<Encoding> {
    let path = url::decode_path(head.uri.path())?;
    (path.strip_prefix(prefix.as_bytes())? == OTLP_PATH.as_bytes())
        .then(|| media_type(&head.headers).unwrap_or(Encoding::Protobuf))
}

/// The encoding of the body of an export.
pub(in crate::http) fn body_encoding(headers: &HeaderMap) -> ApiResult<Encoding> {
    // Unlike a push, an export does not ignore an unknown compression.
    let compression = headers.get(CONTENT_ENCODING).map(|name| name.as_bytes().trim_ascii());
    if compression.is_some_and(|name| !name.is_empty() && !name.eq_ignore_ascii_case(b"identity"))
        && ContentEncoding::from_headers(headers) == ContentEncoding::Identity
    {
        return Err(ApiError::MediaType("unsupported Content-Encoding; use gzip or none"));
    }
    media_type(headers).ok_or(ApiError::MediaType(
        "unsupported Content-Type; send application/x-protobuf or application/json",
    ))
}

fn media_type(headers: &HeaderMap) -> Option<Encoding> {
    let name = headers.get(CONTENT_TYPE)?.as_bytes().split(|&byte| byte == b';').next()?;
    match name.trim_ascii().to_ascii_lowercase().as_slice() {
        b"application/x-protobuf" | b"application/protobuf" => Some(Encoding::Protobuf),
        b"application/json" => Some(Encoding::Json),
        _ => None,
    }
}
