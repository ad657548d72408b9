//! The replicated state machine: all pushed metrics, and the indexes derived from them.
//!
//! From the bottom up: `model` has keys, packed families and stored groups, `select` selectors, `change` the log
//! entries, `state` the store and its views, `check` the consistency check, and `combine` the
//! arithmetic of additions. On top are `sanitize`, `apply`, `render` and `restore`.
//!
//! Guarantees:
//!
//! * Applying never fails and is deterministic. Replicas that applied the same entries have the same
//!   digest and the same scrape bytes, also when compressed or after a restore from a snapshot.
//! * The work of a push depends on what it carries and replaces; only its searches grow with the state.
//! * No sequence of changes leads to a state that cannot be scraped.
//! * A request takes effect at most once within the deduplication window.
//! * Readers never block applying: a [`View`] is immutable and shares all unchanged data.
//!
//! This module must never read a clock, a random number, a file or the environment, block, log, or
//! let hash map order affect anything that replicas must agree on.
//!
//! Data flow: `sanitize` turns a parsed push into a `change::Change` on the receiving replica;
//! `GroupStore::apply_entry` applies batches of changes; [`GroupStore::view`] serves reads;
//! [`GroupStore::take_dirty`], [`View::items`] and [`Restore`] save and load the state.

mod apply;
pub(crate) mod change;
mod check;
mod chunked;
mod combine;
mod model;
mod render;
mod render_cache;
mod restore;
pub(crate) mod sanitize;
mod select;
mod state;

#[cfg(test)]
pub(crate) mod tests;

pub(crate) use apply::forecast::{Forecast, Update};
pub use apply::rekey::Rekeyed;
pub use change::JobLimits;
pub use change::{
    AddLimits, AddMode, Addition, BatchHeader, DecodeError, Deletion, PushMode, PushedFamily,
    StateLimits,
};
pub(crate) use change::{JobLimit, JobQuota, Source, Sources, WriterLimits};
pub(crate) use change::{decode_mutations, encode_batch, encode_mutations};
pub(crate) use combine::{Context as CombineContext, combine};
pub(crate) use model::footprint::{Footprint, Size};
pub(crate) use model::labels::{compare_series, put_label};
pub use model::{
    BatchFormat, Deadlines, Expected, GROUP_EXISTS, Group, GroupingKey, HashKey, Outcome,
    PUSH_FAILURE_TIME, PUSH_OVERDUE, PUSH_TIME, PackedFamilies, RequestId, Schedule, StoredFamily,
};
pub(crate) use model::{
    FamilyRef, INSTANCE, JOB, Packer, Rule, ShapeRef, shorten, without_other_job,
};
pub(crate) use model::{GaugeOrigin, GroupFamily, MixedTypes, matches_pieces, suffix_collision};
pub(crate) use model::{GroupTimes, ImportTimes, Timeline, is_time_family};
pub(crate) use model::{Remark, RemarkKind, WriterId, stable_hash};
pub use render::body::Exposition;
pub(crate) use render::body::Sink;
pub use render::gather::RenderOptions;
pub use restore::{Restore, RestoreError};
pub use sanitize::{AddOptions, PushRules, drop_repeated_bounds, is_valid_key};
pub(crate) use sanitize::{ParsedPush, find_alterations, is_run_result};
pub use select::{Selection, Selector};
pub use state::{Dirty, GroupStore, Item, JobUsage, RemovedGroups, RemovedKeys, View};
pub(crate) use state::{EntryReport, Removal, RemovalCause, Subset};

// The product uses the items of these names in `change` and `sanitize`.
pub use crate::compat::change::{Batch, Change, Import, Mutation};
pub use crate::compat::prepare::{
    PackedBody, pack_body, packed_addition, prepare_addition, prepare_push,
};

#[doc(hidden)]
#[deprecated(note = "a former name")]
pub use self::{
    BatchHeader as Terms, RemovedGroups as Swept, RemovedKeys as Gone, RenderOptions as Wish,
    is_valid_key as is_showable,
};
