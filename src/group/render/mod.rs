//! Renders a view as the body of a scrape.

pub(super) mod body;
mod families;
pub(super) mod gather;
