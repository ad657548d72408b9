//! What the rest of this layer runs on: threads that may wait for a disk, and numbers drawn at random.
//!
//! Promises: in the simulator the order of everything and every number follow from the seed. Never:
//! does a task of the async runtime wait for a disk.

pub(super) mod blocking;
pub(super) mod random;
pub(super) mod seldom;
pub(super) mod watch;
