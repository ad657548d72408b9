//! Released public items that the product no longer uses. They convert to what it does use.
//!
//! No other module imports from here. An alias of a renamed item stays beside that item, because
//! its path cannot be declared elsewhere.

pub mod cli;
pub mod config;
mod convert;
mod renamed;
