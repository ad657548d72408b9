//! Parser and renderer for the text format 0.0.4.

pub(crate) mod parse;
pub(crate) mod render;
