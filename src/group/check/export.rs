//! Finds the parts of an OTLP export that would fail the consistency check, so that they fail alone.

use std::cell::Cell;

use super::{Planner, suffix_collision};
use crate::exposition::goquote::quote;
use crate::exposition::wire::put_delimited;
use crate::group::combine::CombineError;
use crate::group::model::{ShapeRef, Slot, shorten};

/// Longer job names are truncated in a reason.
const JOB_BYTES_SHOWN: usize = 64;

impl Planner<'_> {
    /// Fails if the group in `slot` cannot get a family of this name and type.
    pub(super) fn admit_family(
        &self,
        slot: Option<Slot>,
        shape: ShapeRef<'_>,
    ) -> Result<(), CombineError> {
        let families = &self.store.families;
        let name = &*String::from_utf8_lossy(shape.name);
        if let Some(entry) = families.get(name).filter(|entry| entry.kind != shape.kind)
            && let Some(other) = entry.members.iter().find(|it| Some(it.slot) != slot)
        {
            let [pushed, stored] = [shape.kind, entry.kind].map(|kind| kind.as_str_name());
            return Err(
                self.conflict(&format!("has the type {pushed}, but is a {stored}"), other.slot)
            );
        }
        let last_found = Cell::new(None);
        let kind_of = |name: &str| {
            let entry = families.get(name)?;
            last_found.set(entry.members.iter().next().map(|member| (&entry.name, member.slot)));
            Some(entry.kind)
        };
        let Some((other, slot)) =
            suffix_collision(name, shape.kind, kind_of).and_then(|_| last_found.get())
        else {
            return Ok(());
        };
        Err(self.conflict(&format!("collides with the metric {}", quote(other.as_bytes())), slot))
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
            Some(other) => Err(self.conflict("has a series that belongs to another group", other)),
            None => Ok(()),
        }
    }

    fn conflict(&self, what: &str, other: Slot) -> CombineError {
        let job = self.store.groups.at(other).map_or("", |group| group.key.job());
        let job = quote(shorten(job, JOB_BYTES_SHOWN).as_bytes());
        CombineError::Invalid(format!("{what} in the job {job}; rename it, or delete it there"))
    }
}
