//! The process's environment: signals, the terminal and systemd.

pub mod service_manager;
pub mod signals;
pub mod terminal;
