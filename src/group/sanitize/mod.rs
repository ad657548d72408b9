//! Checks a parsed push and packs it into a change, before it is proposed.
//!
//! All checks that need no state run here, so that they cost only the receiving replica and not every
//! replica's state machine.

mod addition;
mod altered;
mod bounds;
mod layout;
mod messages;
mod names;
mod native;
mod pack;
mod push;
mod rules;

pub use addition::AddOptions;
pub(crate) use addition::{is_run_result, packed_addition};
pub(crate) use altered::find_alterations;
pub use bounds::drop_repeated_bounds;
pub(crate) use messages::{prepare_addition, prepare_push};
pub use names::is_valid_key;
pub(crate) use push::ParsedPush;
pub use rules::PushRules;

#[cfg(test)]
mod tests;
