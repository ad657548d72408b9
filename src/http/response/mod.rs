//! Building responses: bodies, errors, and the JSON of the API.

pub(super) mod document;
pub(crate) mod error;
pub(super) mod metric_json;
pub(crate) mod native;
pub(super) mod otlp;
pub(crate) mod ranking;
pub(super) mod reply;
