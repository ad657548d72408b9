//! Decodes a request within the limits.
//!
//! An empty message of two bytes decodes to a struct of about a hundred, so a first pass counts all
//! elements by `schema`. For JSON, that pass also rewrites the body as protobuf.

mod json;
mod protobuf;
mod schema;
mod utf8;

use std::borrow::Cow;

use opentelemetry_proto::tonic::collector::metrics::v1::ExportMetricsServiceRequest;
use opentelemetry_proto::tonic::metrics::v1::ResourceMetrics;
use prost::Message as _;

use super::Encoding;
use super::budget::Budget;
use crate::exposition::ParseError;
pub(super) use json::point_error;

const NOT_UTF8: &str = "the export has text that is not UTF-8; its invalid characters were replaced, \
                        so series that differ only in those may have merged and lost counts";

/// Decodes the resources of a request. Also returns a warning if it had to change them.
pub(super) fn request(
    body: &[u8],
    encoding: Encoding,
    budget: &mut Budget<'_>,
) -> Result<(Vec<ResourceMetrics>, Option<&'static str>), ParseError> {
    match encoding {
        Encoding::Protobuf => {
            protobuf::count(body, budget)?;
            if let Ok(resources) = decode(body) {
                return Ok((resources, None));
            }
            budget.reserve(body.len())?;
            Ok((decode(&utf8::repaired(body, encoding))?, Some(NOT_UTF8)))
        }
        Encoding::Json => {
            let mut text = utf8::without_lone_surrogates(body, budget)?;
            if str::from_utf8(&text).is_err() {
                budget.reserve(text.len())?;
                text = utf8::repaired(&text, encoding).into();
            }
            let warning = matches!(text, Cow::Owned(_)).then_some(NOT_UTF8);
            Ok((decode(&json::to_protobuf(&text, budget)?)?, warning))
        }
    }
}

fn decode(body: &[u8]) -> Result<Vec<ResourceMetrics>, ParseError> {
    let request = ExportMetricsServiceRequest::decode(body);
    Ok(request.map_err(|error| ParseError::Syntax(error.to_string()))?.resource_metrics)
}
