//! Calling replicas: the flags that select them, failover between endpoints, and the peer port.

pub(super) mod failover;
pub(super) mod flags;
pub(super) mod peers;
