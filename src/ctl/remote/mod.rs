//! Calling replicas: endpoints, credentials, and the clients of the client port and the peer port.

pub(crate) mod access;
pub(crate) mod client;
pub(super) mod container;
pub(crate) mod credentials;
pub(crate) mod endpoint;
pub(crate) mod flags;
pub(super) mod peers;
pub(crate) mod selection;
