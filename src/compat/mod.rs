//! Released public items that the product no longer uses. They convert to what it does use.
//!
//! Other modules only re-export them, at their released paths. An alias of a renamed item stays beside
//! that item, because its path cannot be declared elsewhere.

pub(crate) mod change;
pub mod cli;
pub mod config;
mod convert;
mod family;
pub(crate) mod prepare;
mod renamed;
