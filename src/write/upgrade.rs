//! The progress of a log format upgrade, as reported to operators.

use std::time::Duration;

use crate::group::BatchFormat;
use crate::time::clock::UnixNanos;
use crate::time::period;

/// The log format in use, and the phase of the upgrade to the newest one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UpgradeStatus {
    /// The format in use.
    pub(crate) format: BatchFormat,
    pub(crate) phase: UpgradePhase,
}

/// What keeps the cluster from using the newest log format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum UpgradePhase {
    /// Nothing: it is in use, or will be from the next entry on.
    Finished,
    /// This member runs an older version.
    OlderMember(String),
    /// This member does not respond; it may be down for a rollback.
    SilentMember(String),
    /// The downgrade window: its end and the time left, once all members have reported their upgrade.
    Window(Option<(UnixNanos, Duration)>),
}

impl UpgradePhase {
    /// Why the newest format is not in use.
    pub(crate) fn reason(&self) -> Option<String> {
        Some(match self {
            UpgradePhase::Finished => return None,
            UpgradePhase::OlderMember(name) => format!("the member {name} runs an older version"),
            UpgradePhase::SilentMember(name) => {
                format!("the member {name} does not respond, so its version is unknown")
            }
            UpgradePhase::Window(end) => {
                let left = end.map(|(_, left)| Duration::from_secs(left.as_secs() + 1));
                let left = left.map(|left| format!(" for {} more", period::format(left)));
                format!(
                    "the downgrade window is open{}; `quorumgate ctl upgrade finish` or \
                     --storage.downgrade-window=0 ends it",
                    left.unwrap_or_default()
                )
            }
        })
    }
}
