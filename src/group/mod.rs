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

mod agenda;
mod apply;
mod body;
mod chunked;
mod codec;
mod consistency;
mod deflate;
mod deletion;
mod dirty;
mod examine;
mod family;
mod format;
mod gather;
mod hash;
mod import;
mod index;
mod items;
mod key;
mod mutation;
mod overdue;
mod packed;
mod plan;
mod push_path;
mod recent;
mod refusal;
mod rekey;
mod remove;
mod render_cache;
mod restore;
mod sanitize;
mod schedule;
mod select;
mod store;
mod stored;
mod sweep;
mod time_families;
mod times;
mod usage;
mod view;

#[cfg(test)]
pub(crate) mod tests;

pub use body::Exposition;
pub use codec::DecodeError;
pub(crate) use codec::{decode_mutation, encode_batch, encode_mutation};
pub use deletion::Deletion;
pub use dirty::Dirty;
pub use format::{BatchFormat, HashKey};
pub use gather::Wish;
pub use import::{GROUP_EXISTS, Import};
pub use items::Item;
pub use key::GroupingKey;
pub use mutation::{
    Batch, Change, Mutation, Outcome, PushMode, PushedFamily, RequestId, StateLimits, Terms,
};
pub use overdue::PUSH_OVERDUE;
pub(crate) use refusal::shorten;
pub use rekey::Rekeyed;
pub use restore::{Restore, RestoreError};
pub use sanitize::{PushRules, drop_repeated_bounds, is_showable, prepare_push};
pub use schedule::{Deadlines, Expected, Schedule};
pub use select::{Selection, Selector};
pub use store::GroupStore;
pub use stored::{Group, StoredFamily};
pub use sweep::{Gone, Swept};
pub use times::{PUSH_FAILURE_TIME, PUSH_TIME};
pub use usage::JobUsage;
pub use view::View;
