//! The replicated state machine: all that was pushed, and what follows from it.
//!
//! What it is: grouping keys, groups and their families; the changes that clients ask for; applying
//! them in the order of the log; the check that keeps all series consistent; the pictures from which
//! scrapes and the API are answered; the items in which the state is persisted.
//!
//! What it promises:
//!
//! * Applying is total and deterministic: outcomes and state follow from the entries alone. Replicas
//!   that applied the same entries have the same digest and the same bytes in every exposition, also
//!   compressed, and also if one of them started from a snapshot.
//! * A push costs what it carries and what it replaces, not what is stored.
//! * No sequence of changes leads to a state that cannot be scraped.
//! * A request takes effect at most once within the window of remembered requests.
//! * Reading never holds up applying: a [`View`] is immutable and shares all that did not change.
//!
//! What it must never do: read a clock, a random number, a file or the environment, wait, log, or
//! let the order of a hash map reach anything that replicas must agree on.
//!
//! The way through: [`prepare_push`] makes a [`Change`] of parsed families where they arrive;
//! [`GroupStore::apply`] applies [`Batch`]es of them; [`GroupStore::view`] gives the picture;
//! [`GroupStore::take_dirty`], [`View::items`] and [`Restore`] persist it.

mod apply;
mod change;
mod check;
mod chunked;
mod model;
mod render;
mod render_cache;
mod restore;
mod sanitize;
mod select;
mod state;

#[cfg(test)]
pub(crate) mod tests;

pub use apply::overdue::PUSH_OVERDUE;
pub use apply::rekey::Rekeyed;
pub use change::codec::DecodeError;
pub(crate) use change::codec::{decode_mutation, encode_batch, encode_mutation};
pub use change::deletion::Deletion;
pub use change::mutation::{
    Batch, Change, Import, Mutation, PushMode, PushedFamily, StateLimits, Terms,
};
pub use model::format::{BatchFormat, HashKey};
pub use model::key::GroupingKey;
pub(crate) use model::rejection::shorten;
pub use model::request::{GROUP_EXISTS, Outcome, RequestId};
pub use model::schedule::{Deadlines, Expected, Schedule};
pub use model::stored::{Group, StoredFamily};
pub use model::times::{PUSH_FAILURE_TIME, PUSH_TIME};
pub use render::body::Exposition;
pub use render::gather::Wish;
pub use restore::{Restore, RestoreError};
pub use sanitize::{PushRules, drop_repeated_bounds, is_showable, prepare_push};
pub use select::{Selection, Selector};
pub use state::dirty::Dirty;
pub use state::items::Item;
pub use state::removed::{Gone, Swept};
pub use state::store::GroupStore;
pub use state::usage::JobUsage;
pub use state::view::View;
