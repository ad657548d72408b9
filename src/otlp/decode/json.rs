//! Rewrites a JSON body as protobuf, and counts its elements.
//!
//! The serde implementation of `opentelemetry-proto` is not used: it flattens its `oneof` fields, so
//! a metric that it cannot read loses all its points without an error, and it has no limits.
//!
//! Accepts OTLP's JSON and protobuf's standard mapping: numbers as strings, `null` for a missing field,
//! names of enum values, and field names in snake case. Errors name the field, and never quote input.
//! A data point with a field of the wrong type is replaced by one that carries the error.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use opentelemetry_proto::tonic::common::v1::KeyValue;
use opentelemetry_proto::tonic::metrics::v1::AggregationTemporality;
use prost::encoding::{WireType, encode_key, encode_varint};
use serde::de::value::MapDeserializer;
use serde::de::{self, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::json;

use super::schema::{BODY, Field, Kind, Message, REQUEST, START};
use crate::exposition::ParseError;
use crate::exposition::float::parse_float;
use crate::exposition::wire::{VARINT_BYTES_MAX, put_delimited};
use crate::otlp::budget::Budget;

/// The length of a message is written afterwards, as a varint that is padded to this size.
const LENGTH_BYTES: usize = 5;
/// The key of a field, and a number or a length.
const FIELD_BYTES_MAX: usize = 1 + VARINT_BYTES_MAX;
/// The flags of a point that stands for an unreadable one. The key of its attribute is the error.
const UNREADABLE: u32 = u32::MAX - 1;
/// A client can set these flags too, so a longer key is not such an error.
const POINT_ERROR_BYTES_MAX: usize = 100;

/// Why the point with these flags and attributes could not be read, if that is so.
pub(in crate::otlp) fn point_error(flags: u32, attributes: &[KeyValue]) -> Option<&str> {
    let key = &*attributes.first()?.key;
    (flags == UNREADABLE && key.len() <= POINT_ERROR_BYTES_MAX).then_some(key)
}

/// Returns the same request in protobuf. Fails if it would exceed a limit when it is decoded.
pub(super) fn to_protobuf(body: &[u8], budget: &mut Budget<'_>) -> Result<Vec<u8>, ParseError> {
    if body.is_empty() {
        return Ok(Vec::new());
    }
    let mut output = Output { bytes: Vec::new(), budget, error: None, point: None };
    let mut reader = serde_json::Deserializer::from_slice(body);
    let value =
        Value { output: &mut output, parent: &REQUEST, field: &BODY, position: None, depth: 0 };
    let result = value.deserialize(&mut reader).and_then(|_| reader.end());
    let malformed = |error| ParseError::Syntax(format!("the body is not OTLP in JSON: {error}"));
    result.map(|()| output.bytes).map_err(|error| output.error.unwrap_or_else(|| malformed(error)))
}

struct Output<'a, 'b> {
    bytes: Vec<u8>,
    budget: &'a mut Budget<'b>,
    /// The limit that ended the reading. Serde can carry only a text.
    error: Option<ParseError>,
    /// Within a data point or an exemplar: its first error so far.
    point: Option<Result<(), String>>,
}

impl Output<'_, '_> {
    fn check<T, E: de::Error>(&mut self, result: Result<T, ParseError>) -> Result<T, E> {
        result.map_err(|error| {
            self.error = Some(error);
            E::custom("over a limit")
        })
    }

    fn grow(&mut self, more: usize) -> Result<(), ParseError> {
        let (len, capacity) = (self.bytes.len(), self.bytes.capacity());
        if len + more > capacity {
            let wanted = (len + more).max(2 * capacity);
            self.budget.reserve_decoded(wanted - capacity)?;
            self.bytes.reserve_exact(wanted - len);
        }
        Ok(())
    }
}

/// Reads the value of a field, or one element of its list. The result is false for `null`.
struct Value<'o, 'a, 'b> {
    output: &'o mut Output<'a, 'b>,
    parent: &'static Message,
    field: &'static Field,
    /// The position of an element in its list.
    position: Option<usize>,
    depth: usize,
}

impl Value<'_, '_, '_> {
    fn is_list(&self) -> bool {
        self.field.is_repeated() && self.position.is_none()
    }

    /// Fails the data point, or outside of one the request.
    #[cold]
    fn fail<E: de::Error>(&mut self, error: fmt::Arguments<'_>) -> Result<bool, E> {
        match &mut self.output.point {
            None => return Err(E::custom(error)),
            // Only a summed point needs its start time, and is rejected without one.
            Some(point @ Ok(())) if self.field.name != START.name => {
                *point = Err(error.to_string());
            }
            Some(_) => {}
        }
        Ok(false)
    }

    #[cold]
    fn mismatch<E: de::Error>(mut self) -> Result<bool, E> {
        let expected = match self.field.kind {
            _ if self.is_list() => "an array",
            Kind::Message(_) => "an object",
            Kind::Text => "a string",
            Kind::Bytes => "a string in base64",
            Kind::Id => "a hexadecimal string",
            Kind::Bool => "true or false",
            Kind::Double => "a number",
            Kind::Fixed64 | Kind::Uint64 => "an unsigned 64-bit integer",
            Kind::Sfixed64 | Kind::Int64 => "a 64-bit integer",
            Kind::Uint32 => "an unsigned 32-bit integer",
            Kind::Sint32 | Kind::Temporality => "a 32-bit integer",
        };
        let name = self.field.name;
        self.fail(format_args!("expected {expected} for {name}"))
    }

    /// Counts one value, makes room for it, and writes its key.
    fn begin<E: de::Error>(&mut self, wire_type: WireType, text_bytes: usize) -> Result<(), E> {
        let elements = (self.position.unwrap_or_default(), 1);
        let counted = self.field.count(elements, text_bytes, self.output.budget);
        let grown = counted.and_then(|()| self.output.grow(FIELD_BYTES_MAX + text_bytes));
        self.output.check::<_, E>(grown)?;
        encode_key(self.field.number, wire_type, &mut self.output.bytes);
        Ok(())
    }

    fn put_bytes<E: de::Error>(mut self, bytes: &[u8]) -> Result<bool, E> {
        if self.is_list() {
            return self.mismatch();
        }
        self.begin::<E>(WireType::LengthDelimited, bytes.len())?;
        put_delimited(&mut self.output.bytes, bytes);
        Ok(true)
    }

    /// Writes a number in the wire type of its field.
    fn put_bits<E: de::Error>(mut self, bits: u64) -> Result<bool, E> {
        if self.is_list() {
            return self.mismatch();
        }
        if matches!(self.field.kind, Kind::Double | Kind::Fixed64 | Kind::Sfixed64) {
            self.begin::<E>(WireType::SixtyFourBit, 0)?;
            self.output.bytes.extend_from_slice(&bits.to_le_bytes());
        } else {
            self.begin::<E>(WireType::Varint, 0)?;
            encode_varint(bits, &mut self.output.bytes);
        }
        Ok(true)
    }

    #[expect(clippy::cast_precision_loss, reason = "rounds as parsing a double does")]
    fn put_integer<E: de::Error>(self, number: i128) -> Result<bool, E> {
        self.put_whole(number, number as f64)
    }

    /// Writes a whole number, which is given in both forms.
    fn put_whole<E: de::Error>(self, number: i128, double: f64) -> Result<bool, E> {
        let small = || i32::try_from(number).ok().map(i64::from);
        let bits = match self.field.kind {
            Kind::Double => Some(double.to_bits()),
            Kind::Fixed64 | Kind::Uint64 => u64::try_from(number).ok(),
            Kind::Sfixed64 | Kind::Int64 => i64::try_from(number).ok().map(i64::cast_unsigned),
            Kind::Uint32 => u32::try_from(number).ok().map(u64::from),
            Kind::Temporality => small().map(i64::cast_unsigned),
            Kind::Sint32 => small().map(|it| ((it << 1) ^ (it >> 63)).cast_unsigned()),
            Kind::Message(_) | Kind::Text | Kind::Bytes | Kind::Id | Kind::Bool => None,
        };
        if let Some(bits) = bits {
            return self.put_bits(bits);
        }
        // JavaScript sends every whole number as an integer, however large it is.
        let double_field = self.parent.0.iter().find(|it| matches!(it.kind, Kind::Double));
        match (self.field.kind, double_field) {
            (Kind::Sfixed64 | Kind::Int64, Some(field)) => {
                Value { field, ..self }.put_bits(double.to_bits())
            }
            _ => self.mismatch(),
        }
    }

    fn put_fields<'de, A: MapAccess<'de>>(
        &mut self,
        message: &'static Message,
        mut map: A,
    ) -> Result<(), A::Error> {
        let depth = self.output.check::<_, A::Error>(self.field.depth_within(self.depth))?;
        let mut chosen = None;
        while let Some(field) = map.next_key_seed(Name(message))? {
            let Some(field) = field else {
                map.next_value::<IgnoredAny>()?;
                continue;
            };
            let value =
                Value { output: &mut *self.output, parent: message, field, position: None, depth };
            if map.next_value_seed(value)?
                && field.is_choice
                && let Some(other) = chosen.replace(field.name)
            {
                let name = field.name;
                self.fail::<A::Error>(format_args!("{name} cannot follow {other}"))?;
            }
        }
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for Value<'_, '_, '_> {
    type Value = bool;

    fn deserialize<D: Deserializer<'de>>(self, reader: D) -> Result<bool, D::Error> {
        reader.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Value<'_, '_, '_> {
    type Value = bool;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.field.name)
    }

    fn visit_unit<E: de::Error>(self) -> Result<bool, E> {
        match self.field.kind {
            _ if self.position.is_none() => Ok(false),
            // JavaScript writes NaN and the infinities as null. Only that point is invalid.
            Kind::Double => self.put_bits(f64::NAN.to_bits()),
            Kind::Message(_) => self.put_bytes(&[]),
            _ => self.mismatch(),
        }
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<bool, E> {
        match self.field.kind {
            Kind::Bool => self.put_bits(value.into()),
            _ => self.mismatch(),
        }
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<bool, E> {
        self.put_integer(number.into())
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<bool, E> {
        self.put_integer(number.into())
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<bool, E> {
        match self.field.kind {
            Kind::Double => self.put_bits(number.to_bits()),
            #[expect(clippy::cast_possible_truncation, reason = "saturates beyond every range")]
            _ if number.fract() == 0.0 => self.put_whole(number as i128, number),
            _ => self.mismatch(),
        }
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<bool, E> {
        let bytes = match self.field.kind {
            Kind::Text => return self.put_bytes(text.as_bytes()),
            Kind::Bytes => from_base64(text),
            Kind::Id => from_hex(text).or_else(|| from_base64(text)),
            kind => {
                let named = AggregationTemporality::from_str_name(text);
                let named = named.filter(|_| matches!(kind, Kind::Temporality));
                let integer = named.map(|it| i32::from(it).into()).or_else(|| text.parse().ok());
                if let Some(integer) = integer {
                    return self.put_integer(integer);
                }
                return match parse_float(text) {
                    Some(number) => self.visit_f64(number),
                    // Like an unknown number, an unknown name rejects only its metric.
                    None if matches!(kind, Kind::Temporality) => Ok(false),
                    None => self.mismatch(),
                };
            }
        };
        let Some(bytes) = bytes else { return self.mismatch() };
        self.put_bytes(&bytes)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<bool, A::Error> {
        if !self.is_list() {
            IgnoredAny.visit_seq(list)?;
            return self.mismatch();
        }
        let Value { output, parent, field, depth, .. } = self;
        for position in (0..).map(Some) {
            let element = Value { output: &mut *output, parent, field, position, depth };
            if list.next_element_seed(element)?.is_none() {
                break;
            }
        }
        Ok(true)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, map: A) -> Result<bool, A::Error> {
        let (Kind::Message(message), false) = (self.field.kind, self.is_list()) else {
            IgnoredAny.visit_map(map)?;
            return self.mismatch();
        };
        if std::ptr::eq(self.field, &raw const BODY) {
            return self.put_fields(message, map).map(|()| true);
        }
        self.begin::<A::Error>(WireType::LengthDelimited, 0)?;
        let start = self.output.bytes.len();
        self.output.bytes.extend_from_slice(&[0; LENGTH_BYTES]);
        let fails_alone = self.field.is_point() || self.field.is_exemplar();
        let outer = fails_alone.then(|| self.output.point.replace(Ok(())));
        self.put_fields(message, map)?;
        if let Some(Err(error)) = outer.and_then(|it| std::mem::replace(&mut self.output.point, it))
        {
            // An exemplar has neither of these fields, so it stays empty and is dropped.
            self.output.bytes.truncate(start + LENGTH_BYTES);
            let fields = [("flags", json!(UNREADABLE)), ("attributes", json!([{ "key": error }]))];
            let fields = MapDeserializer::<_, serde_json::Error>::new(fields.into_iter());
            self.put_fields(message, fields).map_err(de::Error::custom)?;
        }
        let len = self.output.bytes.len() - start - LENGTH_BYTES;
        for (at, byte) in self.output.bytes.iter_mut().skip(start).take(LENGTH_BYTES).enumerate() {
            let [bits, ..] = (len >> (7 * at)).to_le_bytes();
            *byte = if at + 1 < LENGTH_BYTES { bits | 0x80 } else { bits };
        }
        Ok(true)
    }
}

/// Reads the name of a field of this message. The result is `None` for an unknown one.
struct Name(&'static Message);

impl<'de> DeserializeSeed<'de> for Name {
    type Value = Option<&'static Field>;

    fn deserialize<D: Deserializer<'de>>(self, reader: D) -> Result<Self::Value, D::Error> {
        reader.deserialize_str(self)
    }
}

impl Visitor<'_> for Name {
    type Value = Option<&'static Field>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a field name")
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<Self::Value, E> {
        let Name(Message(fields)) = self;
        let in_snake_case = |field: &&Field| {
            let letters = field.name.bytes().flat_map(|letter| {
                let separator = letter.is_ascii_uppercase().then_some(b'_');
                separator.into_iter().chain([letter.to_ascii_lowercase()])
            });
            letters.eq(name.bytes())
        };
        let found = fields.iter().find(|field| field.name == name);
        Ok(found.or_else(|| fields.iter().find(in_snake_case)))
    }
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |byte: &u8| u8::try_from(char::from(*byte).to_digit(16)?).ok();
    let (pairs, []) = text.as_bytes().as_chunks::<2>() else { return None };
    pairs.iter().map(|[high, low]| Some(digit(high)? << 4 | digit(low)?)).collect()
}

/// Accepts both alphabets, with or without padding.
fn from_base64(text: &str) -> Option<Vec<u8>> {
    STANDARD_NO_PAD.decode(text.trim_end_matches('=').replace('-', "+").replace('_', "/")).ok()
}
