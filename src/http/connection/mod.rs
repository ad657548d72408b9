//! Client connections: the listeners, their timeouts, and the warnings that clients can cause.

pub(super) mod activity;
pub(super) mod arrival;
pub(super) mod buffers;
pub(super) mod listener;
pub(super) mod pauses;
pub(super) mod quotes;
pub(super) mod tasks;
pub(super) mod timeouts;
