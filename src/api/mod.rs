//! The wire types of quorumgate's own HTTP API, shared by the server, `ctl` and `drill`.

pub(crate) mod error;
