//! What the runner observed during one partial failure, and what the failure should have left working.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Finding;
use super::case::Case;

/// The time within which service must resume after a fault, and the signals must report it.
pub(crate) const REACTION_LIMIT: Duration = Duration::from_secs(10);

/// The kind of a partial failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Defect {
    SlowSync(Duration),
    HungSync,
    HungReads,
    FullDisk,
    /// All links of the affected replicas drop large packets or new connections.
    Links,
    /// Only the link between the two affected followers does.
    FollowerLink,
    /// The affected replica can be called, but cannot call.
    Calls,
    /// The affected follower catches up over a slow link.
    SlowLink,
    /// The affected disks were restored, and the operator has followed the advice.
    Restored,
    Dns,
}

impl Defect {
    /// The cause with which an affected replica must be named; `None` if it is still up.
    pub(crate) fn cause(self) -> Option<&'static str> {
        match self {
            Defect::HungSync | Defect::HungReads => Some("disk"),
            Defect::FullDisk => Some("space"),
            Defect::Links => Some("link"),
            Defect::Calls => Some("unreachable"),
            Defect::SlowLink
            | Defect::Restored
            | Defect::SlowSync(_)
            | Defect::FollowerLink
            | Defect::Dns => None,
        }
    }

    /// Whether the cluster must tolerate as many failures as without it.
    pub(crate) fn keeps_tolerance(self) -> bool {
        matches!(self, Defect::SlowSync(_) | Defect::SlowLink | Defect::Restored | Defect::Dns)
    }
}

/// The record of one partial failure. Times are nanoseconds since the epoch of the history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Audit {
    pub(crate) defect: Defect,
    pub(crate) affected: Vec<String>,
    pub(crate) from: u64,
    /// The end of the period in which this was the only fault.
    pub(crate) to: u64,
    /// What each replica reported once the reaction limit had passed.
    pub(crate) views: BTreeMap<String, View>,
    /// The runner's own requests that failed at that time.
    pub(crate) errors: Vec<String>,
    /// The replicas that the runner killed afterwards.
    pub(crate) stopped: Vec<String>,
    /// The runner's own requests that then kept failing for the reaction limit.
    pub(crate) errors_after_stop: Vec<String>,
}

/// What the signals and tools report with one replica as their endpoint.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct View {
    /// The response of `/-/ready`, unless it succeeded.
    pub(crate) unready: Option<String>,
    /// The member with that role in `ctl status`, even if it has no quorum.
    pub(crate) leader: String,
    /// The failure tolerance in `ctl status`; `None` if that printed no status.
    pub(crate) tolerance: Option<usize>,
    /// The cause of each member that is down, according to `ctl status`.
    pub(crate) status: BTreeMap<String, String>,
    /// The cause of each member that is down, according to `quorumgate_member_fault`.
    pub(crate) metric: BTreeMap<String, String>,
    /// The health conditions in `quorumgate_trouble`, which alerts use.
    pub(crate) alerts: Vec<String>,
    /// Whether `ctl rollout check` passed, with the replica that is needed most as the first.
    pub(crate) rollout_passed: bool,
}

impl Audit {
    /// The cause for which this replica is really down.
    pub(crate) fn cause_of(&self, replica: &str) -> Option<&'static str> {
        self.defect.cause().filter(|_| self.affected.iter().any(|name| name == replica))
    }

    /// Whether all replicas have this defect.
    pub(crate) fn all_have(&self, defect: Defect) -> bool {
        self.defect == defect && self.affected.len() == self.views.len()
    }

    /// Whether this replica must be ready and serve. If all disks are full, that excludes pushes.
    pub(crate) fn must_serve(&self, replica: &str) -> bool {
        self.cause_of(replica).is_none()
            || self.all_have(Defect::FullDisk)
            || self.all_have(Defect::HungReads)
    }

    /// Whether the cluster must survive a killed replica, whatever the tools report.
    pub(crate) fn must_fail_over(&self) -> bool {
        self.defect.keeps_tolerance() || self.all_have(Defect::FullDisk)
    }

    /// How many replicas may stop, according to the most optimistic tool and endpoint.
    pub(crate) fn approved_stops(&self) -> usize {
        // The rollout check is documented to pass if there is no quorum to lose.
        let has_quorum = self.views.keys().any(|replica| self.must_serve(replica));
        let approved = |view: &View| {
            view.tolerance.unwrap_or(0).max(usize::from(view.rollout_passed && has_quorum))
        };
        self.views.values().map(approved).max().unwrap_or(0)
    }
}

/// Applies a check to every audit, and reports all that fail it.
pub(super) fn check_each(case: &Case<'_>, check: impl Fn(&Audit) -> Option<String>) -> Finding {
    let audits = &case.evidence.audits;
    if audits.is_empty() {
        return Finding::Skipped("no partial failure was audited".to_owned());
    }
    let failure = |audit: &Audit| {
        let (on, at) = (audit.affected.join(" "), Duration::from_nanos(audit.from));
        Some(format!("{:?} on {on} at {at:.1?}: {}", audit.defect, check(audit)?))
    };
    let failures: Vec<String> = audits.iter().filter_map(failure).collect();
    if failures.is_empty() { Finding::Pass } else { Finding::Fail(failures.join("\n    ")) }
}
