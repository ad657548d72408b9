//! The Prometheus exposition formats: converts between bytes and metric families.
//!
//! Contains the parsers for pushes (text, `OpenMetrics`, protobuf), the renderers for scrapes (text
//! and three protobuf encodings), content negotiation, and a zero-copy reader for stored families.
//!
//! Parsing never panics, and its memory is bounded by the body size and the limits. The same
//! families always render to the same bytes. Parse errors have the Pushgateway's texts.
//!
//! This module is pure: it must not read a clock, a file, a random number or the environment, spawn
//! or log, and its output must not depend on the order of a hash map.

pub(crate) mod alterations;
mod builder;
pub(crate) mod flat;
pub mod float;
pub mod goquote;
mod lenient;
pub mod media;
mod meter;
pub mod name;
pub mod negotiate;
pub mod protobuf;
pub mod prototext;
mod rules;
pub mod text;
pub mod wire;

pub(crate) use lenient::cause::confusable_name;
pub(crate) use lenient::normalize::{ends_within_sample, normalize};
pub(crate) use lenient::parse_push;
pub(crate) use lenient::protocol::unsupported_protocol;
pub use lenient::{ParsedBody, parse_lenient};
pub(crate) use meter::Meter;
pub use meter::ReserveMemory;
pub use protobuf::parse_protobuf;
pub use prototext::FamilyHeader;
pub(crate) use rules::ParseOptions;
pub use rules::{ParseError, ParseRules};
pub use text::parse::parse_text;

#[doc(hidden)]
#[deprecated(note = "a former name")]
pub use self::{ParsedBody as Understood, ReserveMemory as Room, parse_lenient as understand};

use crate::pb::client::MetricFamily;
use media::BodyFormat;

/// Parses a body strictly. [`parse_lenient`] also accepts common deviations.
pub fn parse_body(
    format: BodyFormat,
    body: &[u8],
    rules: &ParseRules,
) -> Result<Vec<MetricFamily>, ParseError> {
    match format {
        BodyFormat::Text => parse_text(body, rules),
        BodyFormat::Protobuf => parse_protobuf(body, rules),
    }
}

#[cfg(test)]
pub(crate) mod testing;
