//! The causes for which a member does not count as up.

pub(crate) use crate::pb::links::Fault;
use crate::pb::v1::IdentifyResponse;

/// What a set of voters can do. Each ability includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Ability {
    Nothing,
    Elect,
    /// Commit small entries, such as deletes and membership changes.
    Commit,
    AcceptPushes,
}

impl Fault {
    /// The `cause` in the API and in the self-metrics.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Fault::Unreachable => "unreachable",
            Fault::Dns => "dns",
            Fault::Link | Fault::Connect | Fault::Latency => "link",
            Fault::Lag => "lag",
            Fault::DiskWrites | Fault::DiskReads | Fault::DiskSlow => "disk",
            Fault::Space => "space",
            Fault::Stopped => "stopped",
        }
    }

    /// The description for operators.
    pub(crate) fn text(self) -> &'static str {
        match self {
            Fault::Unreachable => "link down",
            Fault::Dns => "DNS lookup failed",
            Fault::Link => "link stalled: large packets are lost",
            Fault::Lag => "log entries are not acknowledged in time",
            Fault::DiskWrites => "disk stalled: fsync does not complete",
            Fault::DiskReads => "disk stalled: reads do not complete",
            Fault::DiskSlow => "disk slow: fsync takes too long for a failover",
            Fault::Connect => "link blocked: new connections fail",
            Fault::Latency => "link slow: its latency exceeds --cluster.election-timeout",
            Fault::Space => "disk full",
            Fault::Stopped => "Raft is not running",
        }
    }

    /// What a voter with this fault still helps its leader to do.
    pub(crate) fn leaves(self) -> Ability {
        match self {
            Fault::Unreachable | Fault::Dns | Fault::Stopped | Fault::DiskWrites => {
                Ability::Nothing
            }
            Fault::Link | Fault::Lag => Ability::Elect,
            Fault::Space => Ability::Commit,
            Fault::DiskReads | Fault::DiskSlow | Fault::Connect | Fault::Latency => {
                Ability::AcceptPushes
            }
        }
    }

    /// Whether replication continues, and only a failover would fail.
    pub(crate) fn is_latent(self) -> bool {
        matches!(self, Fault::DiskSlow | Fault::Connect | Fault::Latency)
    }

    /// Whether the member does not respond at all.
    pub(crate) fn is_silence(self) -> bool {
        matches!(self, Fault::Unreachable | Fault::Dns)
    }

    /// The fault that a member reports.
    pub(crate) fn from_report(report: &IdentifyResponse) -> Option<Fault> {
        report.fault.map(|number| Fault::try_from(number).unwrap_or(Fault::Stopped))
    }
}
