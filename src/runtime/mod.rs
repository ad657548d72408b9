//! Runtime helpers: blocking work, tasks, randomness, pipelining, timers, watch channels and log throttling.
//!
//! In the simulator, event order and random values depend only on the seed. Async tasks never block
//! on the disk.

pub(crate) mod blocking;
pub(crate) mod log_throttle;
pub(crate) mod pipeline;
pub(crate) mod random;
pub(crate) mod task;
pub(crate) mod ticks;
pub(crate) mod watch;
