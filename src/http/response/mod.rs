//! Building responses: bodies, errors, and the JSON of the API.

pub(super) mod denial;
pub(super) mod document;
pub(super) mod error;
pub(super) mod metric_json;
pub(super) mod native;
pub(super) mod otlp;
pub(super) mod ranking;
pub(super) mod reply;
