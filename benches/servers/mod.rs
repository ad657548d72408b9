//! Shared by the benchmarks that run servers: data directories, requests, resource usage, machine info.

pub(crate) mod data_dir;
pub(crate) mod machine;
pub(crate) mod request;
pub(crate) mod usage;
