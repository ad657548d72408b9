//! The changes that log entries carry, and their encoding.

pub(super) mod codec;
pub(super) mod deletion;
pub(super) mod mutation;
