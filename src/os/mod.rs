//! The process's environment: memory, signals, file modes, the terminal and systemd.

pub(crate) mod allocator;
pub(crate) mod escape;
pub(crate) mod memory;
pub(crate) mod private;
pub(crate) mod service_manager;
pub(crate) mod signals;
pub(crate) mod status_line;
pub(crate) mod terminal;
