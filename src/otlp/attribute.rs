//! Writes the value of an attribute as Prometheus shows it: bytes in base64, lists and maps in JSON.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use opentelemetry_proto::tonic::common::v1::KeyValue;
use opentelemetry_proto::tonic::common::v1::any_value::Value;

use crate::exposition::float::write_signed_integer;

/// The magnitudes that are written without an exponent, as in JavaScript.
const PLAIN_RANGE: std::ops::Range<f64> = 1e-6..1e21;

/// Appends the value. Once `out` is longer than `len_max`, the rest may be missing.
#[inline]
pub(super) fn put_value(out: &mut Vec<u8>, attribute: &KeyValue, len_max: usize) {
    let Some(value) = value_of(attribute) else { return };
    let start = out.len();
    let mut writer = Writer { out, len_max, is_valid: true };
    writer.plain(value);
    if !writer.is_valid {
        writer.out.truncate(start);
    }
}

fn value_of(attribute: &KeyValue) -> Option<&Value> {
    attribute.value.as_ref()?.value.as_ref()
}

struct Writer<'a> {
    out: &'a mut Vec<u8>,
    len_max: usize,
    /// JSON has no NaN or infinity. For Prometheus, a list or map with one is empty.
    is_valid: bool,
}

impl Writer<'_> {
    /// As much of `bytes` as it takes to exceed the maximum.
    #[inline]
    fn head<'b>(&self, bytes: &'b [u8]) -> &'b [u8] {
        bytes.get(..=self.len_max.saturating_sub(self.out.len())).unwrap_or(bytes)
    }

    #[inline]
    fn put(&mut self, text: &str) {
        if self.out.len() <= self.len_max {
            let head = self.head(text.as_bytes());
            self.out.extend_from_slice(head);
        }
    }

    #[inline]
    fn plain(&mut self, value: &Value) {
        match value {
            Value::StringValue(text) => self.put(text),
            Value::BoolValue(value) => self.put(if *value { "true" } else { "false" }),
            Value::IntValue(number) => write_signed_integer(self.out, *number),
            Value::DoubleValue(number) => self.put(&double(*number)),
            Value::BytesValue(bytes) => self.put(&STANDARD.encode(self.head(bytes))),
            Value::ArrayValue(array) => {
                self.put("[");
                for (at, element) in array.values.iter().enumerate() {
                    self.put(if at == 0 { "" } else { "," });
                    self.json(element.value.as_ref());
                }
                self.put("]");
            }
            Value::KvlistValue(list) => {
                let sorted: BTreeMap<_, _> =
                    list.values.iter().map(|it| (&it.key, value_of(it))).collect();
                self.put("{");
                for (at, (key, value)) in sorted.into_iter().enumerate() {
                    self.put(if at == 0 { "" } else { "," });
                    self.quoted(key);
                    self.put(":");
                    self.json(value);
                }
                self.put("}");
            }
            // Only profiles have a string table.
            Value::StringValueStrindex(_) => {}
        }
    }

    fn json(&mut self, value: Option<&Value>) {
        match value {
            _ if self.out.len() > self.len_max => {}
            None | Some(Value::StringValueStrindex(_)) => self.put("null"),
            Some(Value::StringValue(text)) => self.quoted(text),
            Some(Value::BytesValue(bytes)) => self.quoted(&STANDARD.encode(self.head(bytes))),
            Some(Value::DoubleValue(number)) if !number.is_finite() => self.is_valid = false,
            Some(value) => self.plain(value),
        }
    }

    /// A JSON string with the escapes of Go's encoder.
    fn quoted(&mut self, text: &str) {
        if self.out.len() <= self.len_max {
            let (head, _) = text.split_at(text.ceil_char_boundary(self.len_max - self.out.len()));
            let json = serde_json::to_string(head).expect("a string serializes");
            self.put(&json.replace('\u{2028}', r"\u2028").replace('\u{2029}', r"\u2029"));
        }
    }
}

fn double(number: f64) -> String {
    if number.is_infinite() {
        if number > 0.0 { "Infinity" } else { "-Infinity" }.to_owned()
    } else if number.is_nan() || number == 0.0 || PLAIN_RANGE.contains(&number.abs()) {
        number.to_string()
    } else if number.abs() < 1.0 {
        format!("{number:e}")
    } else {
        format!("{number:e}").replace('e', "e+")
    }
}
