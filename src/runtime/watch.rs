//! Watch channels. In tests they wake waiters in order, so that simulator runs are reproducible.

#[cfg(not(test))]
pub(crate) use tokio::sync::watch::{Receiver, Sender};

#[cfg(test)]
pub(crate) use crate::simulator::watch::{Receiver, Sender};
