//! Decodes a request within the limits.
//!
//! An empty message of two bytes decodes to a struct of about a hundred, so a first pass counts all
//! elements by `schema`. For JSON, that pass also rewrites the body as protobuf.

mod json;
mod protobuf;
mod schema;

use opentelemetry_proto::tonic::collector::metrics::v1::ExportMetricsServiceRequest;
use opentelemetry_proto::tonic::metrics::v1::ResourceMetrics;
use prost::Message as _;

use super::Encoding;
use super::budget::Budget;
use crate::exposition::ParseError;
pub(super) use json::point_error;

/// Decodes the resources of a request.
pub(super) fn request(
    body: &[u8],
    encoding: Encoding,
    budget: &mut Budget<'_>,
) -> Result<Vec<ResourceMetrics>, ParseError> {
    let decoded = match encoding {
        Encoding::Protobuf => {
            protobuf::count(body, budget)?;
            ExportMetricsServiceRequest::decode(body)
        }
        Encoding::Json => ExportMetricsServiceRequest::decode(&*json::to_protobuf(body, budget)?),
    };
    let request = decoded.map_err(|error| ParseError::Syntax(error.to_string()))?;
    Ok(request.resource_metrics)
}
