//! Finds the parts of an OTLP export that would fail the consistency check, so that they fail alone.

use std::cell::Cell;

use super::{MergeSettings, Planner};
use crate::exposition::goquote::quote;
use crate::exposition::wire::put_delimited;
use crate::group::combine::CombineError;
use crate::group::model::{Group, OTHER_TYPE, ShapeRef, Slot, shorten, suffix_collision};

/// Longer job names are truncated in a reason.
const JOB_BYTES_SHOWN: usize = 64;

impl Planner<'_> {
    /// Fails if the group cannot get a family of this name and type.
    pub(super) fn admit_family(
        &self,
        group: Option<&Group>,
        shape: ShapeRef<'_>,
        MergeSettings { format, mixed_types, .. }: &MergeSettings,
    ) -> Result<(), CombineError> {
        let families = &self.store.families;
        let name = &*String::from_utf8_lossy(shape.name);
        let (slot, may_mix) =
            (group.map(|it| it.slot), |name: &str| mixed_types.allow(*format, name));
        if let Some(entry) =
            families.get(name).filter(|it| !it.kinds.has(shape.kind) && !may_mix(name))
            && let Some(other) = entry.members.iter().find(|it| Some(it.slot) != slot)
        {
            let [pushed, stored] = [shape.kind, other.kind()].map(|kind| kind.as_str_name());
            let what = format!("has the type {pushed}, but is a {stored}");
            return Err(self.conflict(&what, other.slot, OTHER_TYPE));
        }
        let last_found = Cell::new(None);
        let kind_of = |other: &str| {
            let entry = families.get(other)?;
            let (slot, kind) = if may_mix(name) || may_mix(other) {
                (slot?, group?.family(other.as_bytes())?.kind())
            } else {
                (entry.members.iter().next()?.slot, entry.kinds.widest()?)
            };
            last_found.set(Some((&entry.name, slot)));
            Some(kind)
        };
        let Some((other, slot)) =
            suffix_collision(name, shape.kind, kind_of).and_then(|_| last_found.get())
        else {
            return Ok(());
        };
        Err(self.conflict(
            &format!("collides with the metric {}", quote(other.as_bytes())),
            slot,
            OTHER_TYPE,
        ))
    }

    /// Fails if another group than that in `slot` has the series with these own labels.
    pub(super) fn admit_series(
        &mut self,
        slot: Option<Slot>,
        shape: ShapeRef<'_>,
        own: &[u8],
    ) -> Result<(), CombineError> {
        let mut labels = Vec::new();
        put_delimited(&mut labels, own);
        let series = self.fingerprints(ShapeRef { labels: &labels, ..shape }).pop();
        match series.and_then(|it| self.store.index.owner(it)).filter(|it| Some(*it) != slot) {
            Some(other) => {
                Err(self.conflict("has a series that belongs to another group", other, ""))
            }
            None => Ok(()),
        }
    }

    fn conflict(&self, what: &str, other: Slot, note: &str) -> CombineError {
        let job = self.store.groups.at(other).map_or("", |group| group.key.job());
        let job = quote(shorten(job, JOB_BYTES_SHOWN).as_bytes());
        CombineError::Invalid(format!(
            "{what} in the job {job}; rename it, or delete it there{note}"
        ))
    }
}
