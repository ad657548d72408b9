//! The header that makes a PUT an import, as `ctl group import` sends for a stopped gateway's data.

use http::HeaderMap;
use http::header::HeaderName;

use crate::group::change::PushKind;
use crate::group::{AddMode, PushMode};
use crate::http::response::error::{ApiError, ApiResult};

/// The response echoes this header, so a client can detect an older version that ignores it.
pub(crate) const IMPORT: HeaderName = HeaderName::from_static("x-quorumgate-import");

/// Parses `if-absent` or `replace`, optionally followed by `;aggregated`. `None` without the header.
pub(crate) fn from_headers(
    headers: &HeaderMap,
    mode: PushMode,
    add_mode: Option<AddMode>,
) -> ApiResult<Option<PushKind>> {
    let mut values = headers.get_all(IMPORT).into_iter().map(http::HeaderValue::as_bytes);
    let first = values.next();
    let without_mark = first.and_then(|value| value.strip_suffix(b";aggregated"));
    let import =
        |replace| Ok(Some(PushKind::Import { replace, aggregated: without_mark.is_some() }));
    match (without_mark.or(first), values.next(), mode) {
        (None, ..) => Ok(None),
        _ if add_mode.is_some() => Err(ApiError::Query(
            "the header X-Quorumgate-Import needs the path /metrics/job/..., without /add, \
             /set or /sum: an import replaces its group"
                .to_owned(),
        )),
        (Some(b"if-absent"), None, PushMode::Replace) => import(false),
        (Some(b"replace"), None, PushMode::Replace) => import(true),
        _ => Err(ApiError::Query(
            "the header X-Quorumgate-Import needs a PUT and one value: if-absent or replace"
                .to_owned(),
        )),
    }
}
