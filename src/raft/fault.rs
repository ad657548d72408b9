//! The causes for which a member does not count as up.

pub(crate) use crate::pb::links::Fault;

impl Fault {
    /// The `cause` in the API and in the self-metrics.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Fault::Unreachable => "unreachable",
            Fault::Dns => "dns",
            Fault::Link => "link",
            Fault::Lag => "lag",
            Fault::DiskWrites | Fault::DiskReads => "disk",
            Fault::Space => "space",
            Fault::Stopped => "stopped",
        }
    }

    /// The description for operators. Those of disks are part of the peer protocol.
    pub(crate) fn text(self) -> &'static str {
        match self {
            Fault::Unreachable => "link down",
            Fault::Dns => "DNS lookup failed",
            Fault::Link => "link stalled: large packets are lost",
            Fault::Lag => "log entries are not acknowledged in time",
            Fault::DiskWrites => "disk stalled: fsync does not complete",
            Fault::DiskReads => "disk stalled: reads do not complete",
            Fault::Space => "disk full",
            Fault::Stopped => "Raft is not running",
        }
    }

    /// The fault that a member reports as `cannot_follow`, a field that all versions read as text.
    pub(super) fn from_report(text: &str) -> Option<Fault> {
        let of_disks = [Fault::DiskWrites, Fault::DiskReads, Fault::Space];
        let fault = of_disks.into_iter().find(|fault| text.starts_with(fault.text()));
        (!text.is_empty()).then(|| fault.unwrap_or(Fault::Stopped))
    }

    /// The fault of a member to which a call has failed with this error.
    pub(super) fn from_call_error(text: &str) -> Fault {
        if text.contains(Fault::Dns.text()) { Fault::Dns } else { Fault::Unreachable }
    }
}
