//! The header that makes a PUT an import, as `ctl group import` sends for a stopped gateway's data.

use http::HeaderMap;
use http::header::HeaderName;

use crate::group::{AddMode, Change, Import, PushMode};
use crate::http::response::error::{ApiError, ApiResult};

/// The response echoes this header, so a client can detect an older version that ignores it.
pub(crate) const IMPORT: HeaderName = HeaderName::from_static("x-quorumgate-import");

/// The value of the header: `if-absent` or `replace`, optionally followed by `;aggregated`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ImportMode {
    replace: bool,
    aggregated: bool,
}

impl ImportMode {
    /// Parses the import header. Returns `None` for an ordinary push.
    pub(crate) fn from_headers(
        headers: &HeaderMap,
        mode: PushMode,
        add_mode: Option<AddMode>,
    ) -> ApiResult<Option<Self>> {
        let mut values = headers.get_all(IMPORT).into_iter().map(http::HeaderValue::as_bytes);
        let first = values.next();
        let without_mark = first.and_then(|value| value.strip_suffix(b";aggregated"));
        let import = |replace| Ok(Some(ImportMode { replace, aggregated: without_mark.is_some() }));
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

    /// Converts a push into an import. An invalid one is rejected without marking its group as failed.
    pub(crate) fn import(self, push: Change) -> ApiResult<Change> {
        let ImportMode { replace, aggregated } = self;
        let schedule = push.schedule().copied().unwrap_or_default();
        match push {
            Change::Push { key, families, .. } => Ok(Change::Import(Box::new(Import {
                key,
                families,
                schedule,
                replace,
                aggregated,
            }))),
            Change::FailedPush { reason, .. } => Err(ApiError::Rejected(reason)),
            other => Ok(other),
        }
    }
}
