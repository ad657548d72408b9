//! Shared by the benchmarks that run servers: data directories, load, resource usage and targets.

pub(crate) mod data_dir;
pub(crate) mod etcd;
pub(crate) mod load;
pub(crate) mod machine;
pub(crate) mod request;
pub(crate) mod targets;
pub(crate) mod usage;
