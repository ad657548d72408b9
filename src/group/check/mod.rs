//! Plans a push and checks it against the stored series, without changing the state.

mod consistency;
mod inspect;
mod plan;

pub(crate) use consistency::{COLLECTED_BEFORE, Checker, suffix_collision, wrong_family_kind};
#[cfg(test)]
pub(crate) use inspect::label_bytes;
pub(crate) use inspect::{fingerprints, inspect};
pub(crate) use plan::{Delta, Growth, Plan, PlannedFamily};
