//! Runtime helpers: blocking work, tasks, randomness, pipelining, timers, watch channels and log throttling.
//!
//! In the simulator, event order and random values depend only on the seed. Once a replica serves
//! its peers, async tasks never block on the disk.

pub(crate) mod blocking;
mod log_throttle;
mod pipeline;
pub(crate) mod random;
mod task;
mod ticks;
pub(crate) mod watch;

pub(crate) use blocking::{in_place, spawn_blocking};
pub(crate) use log_throttle::LogThrottle;
pub(crate) use pipeline::pipelined;
pub(crate) use task::spawn;
pub(crate) use ticks::Ticks;
