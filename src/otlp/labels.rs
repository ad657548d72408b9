//! Turns the attributes of a point into the own labels of its series.

use std::ops::Range;

use opentelemetry_proto::tonic::common::v1::KeyValue;

use super::attribute::put_value;
use super::names::{is_valid_label_name, put_label_name};
use super::rejection::{Reason, shown};
use crate::exposition::ParseRules;
use crate::group::{GroupingKey, INSTANCE, put_label};

/// Translates attributes for one group. Its buffers are reused for every point.
pub(super) struct Labeler<'a> {
    rules: &'a ParseRules,
    /// The names of the grouping labels, which override attributes.
    imposed: Vec<&'a [u8]>,
    names: Vec<u8>,
    /// The attributes of the point, each with its range of `names`.
    attributes: Vec<(Range<usize>, &'a KeyValue)>,
    value: Vec<u8>,
}

impl<'a> Labeler<'a> {
    pub(super) fn new(key: &'a GroupingKey, rules: &'a ParseRules) -> Self {
        let imposed = key.labels().map(|(name, _)| name.as_bytes()).collect();
        Labeler { rules, imposed, names: Vec::new(), attributes: Vec::new(), value: Vec::new() }
    }

    /// Appends the encoded labels, sorted by name, and returns the length of their names and values.
    /// `bound` is the label that the metric's type reserves.
    ///
    /// Attributes with one label name are joined in the order of their keys. An empty label is omitted.
    pub(super) fn put(
        &mut self,
        attributes: &'a [KeyValue],
        bound: Option<&str>,
        out: &mut Vec<u8>,
    ) -> Result<usize, Reason> {
        self.sort(attributes);
        let Labeler { rules, imposed, names, attributes, value } = self;
        let name_of = |range: &Range<usize>| names.get(range.clone()).expect("`sort` wrote it");
        let instance = INSTANCE.as_bytes();
        // Every series has an `instance`.
        let mut labels = imposed.len() + usize::from(!imposed.contains(&instance));
        let mut text_bytes = 0;
        for joined in attributes.chunk_by(|(a, _), (b, _)| name_of(a) == name_of(b)) {
            let Some((range, KeyValue { key, .. })) = joined.first() else { continue };
            let name = name_of(range);
            value.clear();
            for (at, (_, attribute)) in joined.iter().enumerate() {
                if at > 0 {
                    value.push(b';');
                }
                put_value(value, attribute, rules.value_bytes_max);
            }
            if value.is_empty() || imposed.contains(&name) {
                continue;
            }
            if !is_valid_label_name(name) || bound.is_some_and(|bound| bound.as_bytes() == name) {
                let key = shown(key);
                return Err(
                    format!("the attribute {key} has no valid label name; rename it").into()
                );
            }
            labels += usize::from(name != instance);
            let error =
                rules.name_error("label", name.len()).or_else(|| rules.labels_error(labels));
            if let Some(error) = error.or_else(|| value_error(key, value.len(), rules)) {
                return Err(error.into());
            }
            text_bytes += name.len() + value.len();
            put_label(out, name, value);
        }
        Ok(text_bytes)
    }

    fn sort(&mut self, attributes: &'a [KeyValue]) {
        let Labeler { names, attributes: sorted, .. } = self;
        names.clear();
        sorted.clear();
        for attribute in attributes {
            let start = names.len();
            put_label_name(names, &attribute.key);
            sorted.push((start..names.len(), attribute));
        }
        sorted.sort_by(|(a, of_a), (b, of_b)| {
            names.get(a.clone()).cmp(&names.get(b.clone())).then_with(|| of_a.key.cmp(&of_b.key))
        });
    }
}

/// Returns an error text if the value of an attribute is too long.
#[inline]
pub(super) fn value_error(key: &str, value_bytes: usize, rules: &ParseRules) -> Option<String> {
    let max = rules.value_bytes_max;
    (value_bytes > max).then(|| {
        let key = shown(key);
        format!("the attribute {key} has more than {max} bytes (--limits.label-value-bytes)")
    })
}
