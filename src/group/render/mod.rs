//! Renders a view as the body of a scrape.

pub(super) mod body;
pub(super) mod gather;
