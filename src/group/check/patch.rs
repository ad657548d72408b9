//! Plans an addition to a few series of a large family as a change in place.
//!
//! The result equals that of [`super::draft`], which handles everything else.

use super::draft::Updates;
use super::{MergeSettings, NEVER};
use crate::exposition::wire::put_delimited;
use crate::group::model::{
    FamilySum, GroupFamily, INDEX_STRIDE, Patch, TimedHasher, decode_time, encode_time,
};

/// Returns the sum of `base` after the updates, and the patch that its values still need.
/// `None` if the series or the length of a value change, or if a draft would be as fast.
pub(super) fn patch(
    hasher: &TimedHasher<'_>,
    base: &GroupFamily,
    updates: &Updates<'_>,
    settings: &MergeSettings,
) -> Option<(FamilySum, Patch)> {
    let MergeSettings { context, renewed_at, expired_before, .. } = settings;
    let times = base.series_times();
    if updates.list.len() * INDEX_STRIDE > times.len()
        || updates.list.iter().any(|it| it.pushed_at.is_some())
        || *expired_before != NEVER && times.iter().any(|time| decode_time(*time) < *expired_before)
    {
        return None;
    }
    let (time, pushed_at) = (encode_time(*renewed_at), context.at);
    let mut patch = Patch { places: Vec::new(), values: Vec::new(), time, pushed_at };
    let mut sum = base.content.sum()?;
    let scratch = &mut Vec::new();
    for (update, new) in updates.iter(*renewed_at) {
        let mut rest = update.from.clone();
        let old = rest.next_with(new.own).filter(|old| old.value.len() == new.value.len())?;
        sum = sum.plus(hasher.series(new, scratch)).minus(hasher.series(old, scratch));
        let offset = base.content.values().len() - rest.values.rest.len() - old.value.len();
        patch.places.push((times.len() - update.from.times.len(), offset));
        put_delimited(&mut patch.values, new.value);
    }
    let [before, after] =
        [base.pushed_at(), context.at].map(|at| hasher.header(base.packed().shape, at, scratch));
    Some((FamilySum { digest: sum.digest.minus(before).plus(after), ..sum }, patch))
}
