//! The untyped parts of a writer's histogram or summary, from log format 7 on.
//!
//! They keep their type, because other groups may have the same names. But as in a typed metric, the
//! count tells a late request from a sum that falls. [`super::buckets`] merges their bounds.

use std::collections::BTreeMap;

use crate::group::combine::{self, CombineError, Progress};
use crate::group::model::{BatchFormat, ShapeRef};
use crate::pb::client::MetricType::Untyped;

/// The name of the metric, if this family is its part with this suffix.
pub(super) fn stem<'a>(format: BatchFormat, shape: ShapeRef<'a>, suffix: &str) -> Option<&'a [u8]> {
    let name = (shape.kind == Untyped && format >= BatchFormat::V7).then_some(shape.name)?;
    name.strip_suffix(suffix.as_bytes())
}

/// How the counts in one push compare with their baselines, by metric and labels.
#[derive(Default)]
pub(super) struct Counts<'s>(BTreeMap<(&'s [u8], Vec<u8>), Progress>);

impl<'s> Counts<'s> {
    /// Like [`combine::increase`], but a sum follows its count, which precedes it in the push.
    pub(super) fn increase(
        &mut self,
        format: BatchFormat,
        (shape, labels): (ShapeRef<'s>, &[u8]),
        (since, pushed): (Option<&[u8]>, &[u8]),
        out: &mut Vec<u8>,
    ) -> Result<Progress, CombineError> {
        if let Some((metric, since)) = stem(format, shape, "_sum").zip(since) {
            let new = combine::baseline(Untyped, pushed)?;
            let progress = match self.0.get(&(metric, labels.to_vec())) {
                _ if since == new => Progress::Equal,
                Some(count @ (Progress::Ahead | Progress::Behind)) => *count,
                _ if combine::is_behind(new, since) => Progress::Behind,
                _ => Progress::Ahead,
            };
            combine::difference(if progress == Progress::Ahead { since } else { new }, new, out);
            return Ok(progress);
        }
        let progress = combine::increase(format, shape.kind, since, pushed, out)?;
        self.0.extend(stem(format, shape, "_count").map(|it| ((it, labels.to_vec()), progress)));
        Ok(progress)
    }
}
