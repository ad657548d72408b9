//! Tracks the active cuts, traffic shaping and resets by the step that holds them.

use std::collections::BTreeSet;

use super::World;
use crate::net::Cut;
use crate::net::shape::Shape;
use crate::replica::StepId;

impl World {
    /// Applies these cuts on behalf of `holder`.
    pub(crate) fn cut(&mut self, holder: StepId, cuts: Vec<Cut>) -> Result<(), String> {
        self.cuts.insert(holder, cuts);
        self.apply_cuts()
    }

    /// Removes `holder`'s cuts.
    pub(crate) fn uncut(&mut self, holder: StepId) {
        if self.cuts.remove(&holder).is_some() {
            self.apply_cuts().unwrap();
        }
    }

    pub(crate) fn blocked(&self, holder: StepId) -> u64 {
        self.cuts.get(&holder).map_or(0, |cuts| self.network.blocked(cuts))
    }

    pub(super) fn apply_cuts(&mut self) -> Result<(), String> {
        let all: BTreeSet<Cut> = self.cuts.values().flatten().copied().collect();
        self.network.cut(&all.into_iter().collect::<Vec<_>>())
    }

    /// Shapes a replica's outgoing traffic, replacing any earlier shaping.
    pub(crate) fn shape(
        &mut self,
        holder: StepId,
        number: usize,
        shape: Shape,
    ) -> Result<(), String> {
        self.network.shape(number, Some(&shape))?;
        self.shapes.insert((holder, number), shape);
        Ok(())
    }

    pub(crate) fn unshape(&mut self, holder: StepId, number: usize) {
        if self.shapes.remove(&(holder, number)).is_some() {
            let mut others = self.shapes.iter().filter(|((_, other), _)| *other == number);
            let other = others.next().map(|(_, shape)| *shape);
            self.network.shape(number, other.as_ref()).unwrap();
        }
    }

    /// Turns TCP resets at a replica on or off on behalf of `holder`.
    pub(crate) fn reset(&mut self, holder: StepId, number: usize, on: bool) -> Result<(), String> {
        let any = |resets: &BTreeSet<(usize, StepId)>| resets.iter().any(|(at, _)| *at == number);
        let before = any(&self.resets);
        if on {
            self.resets.insert((number, holder));
        } else {
            self.resets.remove(&(number, holder));
        }
        let now = any(&self.resets);
        if now == before { Ok(()) } else { self.network.reset(number, None, now) }
    }
}
