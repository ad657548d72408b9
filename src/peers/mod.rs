//! The other replicas as this one sees them: connections, name resolution, and each member's last report.
//!
//! Every call names its recipient and has a timeout. A response counts only for its own request. A
//! peer is never mistaken for another replica that had the same address.

pub(crate) mod connections;
pub(crate) mod incarnations;
pub(crate) mod links;
pub(crate) mod member;
pub(crate) mod resolver;
pub(crate) mod table;
pub(crate) mod timings;
pub(crate) mod transport;
mod uptime;
