//! The other replicas as this one sees them: connections, name resolution, and each member's last report.
//!
//! Every call has a timeout, and names its recipient if that is a known member. A response counts only for
//! its own request. A peer is never mistaken for another replica that had the same address.

mod connections;
pub(crate) mod incarnations;
pub(crate) mod links;
mod member;
pub(crate) mod resolver;
mod table;
mod timings;
pub(crate) mod transport;
mod uptime;

pub(crate) use connections::PeerPool;
pub(crate) use incarnations::Incarnations;
pub(crate) use member::ProbeTime;
pub(crate) use resolver::{KnownAddresses, LookupError, Resolver};
pub(crate) use table::{CLOCK_TOLERANCE, PeerTable, distance};
pub(crate) use timings::{
    CALL_WAIT, CURRENT_LEADER_WITHIN, DISCOVERY_INTERVAL, DISK_TIMEOUT, FOREIGN_FOR,
    FULL_PROBE_EVERY, JOIN_GIVE_UP, JOIN_INTERVAL, JOIN_TIMEOUT, LAG_TIMEOUT, LEADER_WITHIN,
    LINK_CHECK_INTERVAL, LINK_CHECK_TIMEOUT, MONITOR_INTERVAL, PROBE_INTERVAL, PROBE_TIMEOUT,
    REJOIN_AFTER, ROUND_TRIP_TIMEOUT, SILENCE_WAIT, SLOW_DISK_COMMIT_TIMEOUT,
    SLOW_DISK_LAG_TIMEOUT, Timing, URGENT_PROBE_INTERVAL,
};
pub(crate) use transport::{
    Call, CallError, Lane, Peer, RequestStream, ResponseFuture, ResponseStream, Route, Transport,
    check_version,
};
