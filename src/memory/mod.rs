//! The memory budget of this process (`--limits.memory`).
//!
//! What is in use is measured, so nothing can be forgotten. What is about to be used is announced with
//! a [`Lease`]. As their sum rises through the levels of the [`Limit`], caches stop growing and are
//! dropped, requests wait, and at last applying slows down. `write::admission` limits the state.
//!
//! The budget is global, because the kernel limits the process.

mod budget;
mod levels;
mod monitor;
mod overhead;
mod writes;

pub(crate) use budget::{
    EagerRelease, Lease, Shortage, Spare, Use, fits, is_plentiful, is_short, is_waiting, limit,
    set_state,
};
pub(crate) use levels::Limit;
pub(crate) use monitor::{Monitor, limit_arenas, measured_capacity, next_shortage};
pub(crate) use writes::{
    is_running_out, large_job_bytes, make_room, wait_for_readers, wait_for_room,
};
