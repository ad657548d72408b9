//! Limits on the memory, the concurrent requests and the parsing time that clients can use.

pub(super) mod budget;
pub(super) mod concurrency;
pub(super) mod outlet;
pub(super) mod parsers;
