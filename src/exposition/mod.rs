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
pub(crate) mod float;
pub(crate) mod goquote;
mod lenient;
pub(crate) mod media;
mod meter;
pub(crate) mod name;
pub(crate) mod negotiate;
pub(crate) mod protobuf;
pub(crate) mod prototext;
mod rules;
pub(crate) mod text;
pub(crate) mod wire;

pub(crate) use lenient::cause::confusable_name;
pub(crate) use lenient::normalize::{ends_within_sample, normalize};
pub(crate) use lenient::parse_push;
pub(crate) use lenient::protocol::unsupported_protocol;
pub(crate) use meter::Meter;
pub(crate) use meter::ReserveMemory;
pub(crate) use protobuf::parse_protobuf;
pub(crate) use prototext::FamilyHeader;
pub(crate) use rules::ParseOptions;
pub(crate) use rules::{ParseError, ParseRules};
pub(crate) use text::parse::parse_text;

#[cfg(test)]
pub(crate) mod testing;
