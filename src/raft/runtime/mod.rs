//! Runtime helpers: blocking work, tasks, randomness, pipelining, timers, watch channels and log throttling.
//!
//! In the simulator, event order and random values depend only on the seed. Async tasks never block
//! on the disk.

pub(super) mod blocking;
pub(super) mod log_throttle;
pub(super) mod pipeline;
pub(super) mod random;
pub(super) mod task;
pub(super) mod ticks;
pub(super) mod watch;
