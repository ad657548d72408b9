//! Plans a push and checks it against the stored series, without changing the state.

mod baselines;
mod buckets;
mod consistency;
mod cumulative;
mod draft;
mod export;
mod merge;
mod parts;
mod patch;
mod plan;
mod pushed;
mod samples;
mod series;
mod settings;
mod tasks;
mod updates;

pub(crate) use consistency::{COLLECTED_BEFORE, Checker, wrong_family_kind};
pub(crate) use merge::Merger;
pub(crate) use plan::{Growth, NewShape, Plan, PlannedFamily, Planner};
pub(crate) use pushed::Pushed;
pub(crate) use series::{Effects, Moves};
pub(crate) use settings::{MergeSettings, NEVER, Room};
pub(crate) use updates::MergeError;
