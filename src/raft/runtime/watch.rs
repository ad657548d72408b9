//! Watch channels. In tests they wake waiters in order, so that simulator runs are reproducible.

#[cfg(not(test))]
pub(in crate::raft) use tokio::sync::watch::{Receiver, Sender, channel};

#[cfg(test)]
pub(in crate::raft) use crate::raft::tests::sim::watch::{Receiver, Sender, channel};
