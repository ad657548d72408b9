//! Runtime helpers: blocking work, randomness, watch channels and log throttling.
//!
//! In the simulator, event order and random values depend only on the seed. Async tasks never block
//! on the disk.

pub(super) mod blocking;
pub(super) mod random;
pub(super) mod seldom;
pub(super) mod watch;
