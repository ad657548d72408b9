//! The process's environment: memory, signals, file modes, the terminal and systemd.

pub(crate) mod allocator;
pub(crate) mod escape;
pub(crate) mod memory;
pub(crate) mod private;
pub mod service_manager;
pub mod signals;
pub mod status_line;
pub mod terminal;
