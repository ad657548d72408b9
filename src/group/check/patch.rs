//! Plans an addition to a few series of a large family as a change in place.
//!
//! The result equals that of [`super::merge`], which handles everything else and has all error texts.

use super::{MergeSettings, NEVER};
use crate::exposition::wire::put_delimited;
use crate::group::combine::combine;
use crate::group::model::{
    Content, Delimited, FamilyRef, FamilySum, INDEX_STRIDE, Patch, Rule, StoredFamily, TimedHasher,
    TimedSeries, decode_time, encode_time, is_value_of,
};

/// Returns the content of `base` after the addition, and the patch that its values still need.
/// `None` if the shape or the length of a value changes, or if a merge would be as fast.
pub(super) fn patch(
    hasher: &TimedHasher<'_>,
    base: &StoredFamily,
    (pushed, rules): (FamilyRef<'_>, &[Rule]),
    settings: &MergeSettings,
) -> Option<(Content, Patch)> {
    let MergeSettings { context, renewed_at, expired_before, .. } = settings;
    let shape = base.packed().shape;
    let times = base.series_times();
    if rules.len() * INDEX_STRIDE > times.len()
        || rules.contains(&Rule::ReplaceFamily)
        || !(pushed.shape.help.is_empty() || pushed.shape.help == shape.help)
        || *expired_before != NEVER && times.iter().any(|time| decode_time(*time) < *expired_before)
    {
        return None;
    }
    let mut patch =
        Patch { places: Vec::new(), values: Vec::new(), time: encode_time(*renewed_at) };
    let mut sum = FamilySum { digest: base.content.digest, metrics_len: base.content.metrics_len };
    let mut labels = pushed.shape.series();
    let mut values = Delimited { rest: pushed.values };
    let mut value = Vec::new();
    let scratch = &mut Vec::new();
    for rule in rules {
        let (old, place) = base.find_series(labels.next()?)?;
        value.clear();
        combine(shape.kind, *rule, Some(old.value), values.next()?, context, &mut value).ok()?;
        let is_sorted = patch.places.last().is_none_or(|before| *before < place);
        if !is_sorted || value.len() != old.value.len() || !is_value_of(shape.kind, &value) {
            return None;
        }
        let new = TimedSeries { value: &value, pushed_at: *renewed_at, ..old };
        sum = sum.plus(hasher.series(new, scratch)).minus(hasher.series(old, scratch));
        patch.places.push(place);
        put_delimited(&mut patch.values, &value);
    }
    let [before, after] =
        [base.pushed_at(), context.at].map(|at| hasher.header(shape, at, scratch));
    let digest = sum.digest.minus(before).plus(after);
    let content = Content { pushed_at: context.at, digest, ..base.content.clone() };
    (labels.rest.is_empty() && values.rest.is_empty()).then_some((content, patch))
}
