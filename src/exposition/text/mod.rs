//! Parser and renderer for the text format 0.0.4.

pub mod parse;
pub mod render;
