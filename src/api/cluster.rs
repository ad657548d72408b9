//! `GET /api/v1/cluster`: the members and their health.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub(crate) const CLUSTER_PATH: &str = "/api/v1/cluster";
/// On the internal listener.
pub(crate) const HEARTBEATS_PATH: &str = "/-/heartbeats";

/// The names of the members, for finding dead pods. Only a leader with a quorum lists any.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Heartbeats {
    pub(crate) responding: BTreeSet<String>,
    pub(crate) silent: BTreeSet<String>,
}

/// One replica's view of the cluster. `cluster_id` and `leader` are empty while there is none.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ClusterInfo {
    /// The name of the reporting replica.
    pub(crate) replica: String,
    pub(crate) cluster_id: String,
    pub(crate) leader: String,
    pub(crate) term: u64,
    /// Grows whenever the reporting replica starts Raft; 0 if that is not running.
    pub(crate) incarnation: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) failover: Option<Failover>,
    pub(crate) applied_index: u64,
    pub(crate) digest: String,
    /// The digest at an earlier index. All replicas choose the same indexes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) checkpoint: Option<StateDigest>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) log: Option<LogIndexes>,
    /// Whether a quorum follows a leader.
    pub(crate) healthy: bool,
    /// The target number of voters; 0 if there is none.
    pub(crate) voters_wanted: usize,
    pub(crate) failure_tolerance: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) memory: Option<Memory>,
    /// Why the replica is not part of a cluster yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) waits_for: Option<String>,
    #[serde(flatten)]
    pub(crate) waiting: Option<Waiting>,
    /// The most severe issue comes first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) troubles: Vec<Issue>,
    /// Risks that do not make the cluster less healthy.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) notices: Vec<Issue>,
    /// Empty if Raft is not running. Every version of `ctl` then tries the next endpoint.
    pub(crate) members: Vec<Member>,
    /// The members according to the disk, while a restarted replica waits for them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) stored_members: Vec<Member>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) upgrade: Option<Upgrade>,
    /// The Unix socket that stands in for the peer port, if the replica has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) socket: Option<String>,
}

/// The last change of leader that a replica has seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Failover {
    /// The term of the previous leader.
    pub(crate) term: u64,
    pub(crate) cause: FailoverCause,
}

/// Ordered by the evidence that they need: a replica that has missed it reports a lower one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FailoverCause {
    SilentLoss,
    Crash,
    Handover,
}

impl FailoverCause {
    pub(crate) fn text(self) -> &'static str {
        match self {
            FailoverCause::SilentLoss => "silent loss",
            FailoverCause::Crash => "crash",
            FailoverCause::Handover => "handover",
        }
    }
}

/// The memory of the stored data, the most that the smallest voter has for it, and that voter's limit.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_field_names, reason = "the API names its units")]
pub(crate) struct Memory {
    pub(crate) used_bytes: u64,
    pub(crate) capacity_bytes: u64,
    pub(crate) limit_bytes: u64,
}

impl ClusterInfo {
    /// The current members, or else the stored ones.
    pub(crate) fn known_members(&self) -> &[Member] {
        if self.members.is_empty() { &self.stored_members } else { &self.members }
    }

    /// Rejects a server that reports no evidence, without which a safety check could miss a fault.
    pub(crate) fn check_version(&self) -> Result<(), &'static str> {
        let is_supported = self.members.iter().all(|member| member.evidence.is_some());
        is_supported
            .then_some(())
            .ok_or("the replica is older than 0.5.0: upgrade to 0.5.0 first, or use its own ctl")
    }

    pub(crate) fn has_issue(&self, reason: &str) -> bool {
        self.troubles.iter().any(|issue| issue.reason == reason)
    }

    pub(crate) fn voters(&self) -> impl Iterator<Item = &Member> {
        self.known_members().iter().filter(|member| member.voter)
    }

    pub(crate) fn voter_count(&self) -> usize {
        self.voters().count()
    }
}

/// The digest of the state machine at a log index.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct StateDigest {
    pub(crate) applied_index: u64,
    pub(crate) digest: String,
}

impl From<(u64, u128)> for StateDigest {
    fn from((applied_index, digest): (u64, u128)) -> StateDigest {
        StateDigest { applied_index, digest: hex(digest.to_be_bytes()) }
    }
}

/// Formats a cluster id or a digest.
pub(crate) fn hex(bytes: [u8; 16]) -> String {
    format!("{:032x}", u128::from_be_bytes(bytes))
}

/// The purged and snapshot indexes never exceed the applied index.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LogIndexes {
    pub(crate) purged_index: u64,
    pub(crate) snapshot_index: u64,
    pub(crate) committed_index: u64,
    /// The index of the newest entry, or of the snapshot if that is newer.
    pub(crate) last_index: u64,
    /// The term of the newest vote that is on disk.
    pub(crate) vote_term: u64,
}

/// The node id and peer address of a replica that is not running Raft, and so lists no members.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Waiting {
    /// Whether it has a fence that an operator can lift.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) fenced: bool,
    #[serde(with = "hex_id")]
    pub(crate) id: u64,
    pub(crate) address: String,
}

/// A health issue. `reason` and `severity` are the labels of `quorumgate_trouble`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Issue {
    pub(crate) reason: String,
    pub(crate) severity: String,
    pub(crate) text: String,
    pub(crate) remedy: String,
}

impl Issue {
    /// Advice that is no health condition, and raises no alert.
    pub(crate) fn notice(reason: &str, text: String, remedy: &str) -> Issue {
        Issue {
            reason: reason.to_owned(),
            severity: "notice".to_owned(),
            text,
            remedy: remedy.to_owned(),
        }
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Member {
    pub(crate) name: String,
    #[serde(with = "hex_id")]
    pub(crate) id: u64,
    pub(crate) address: String,
    /// `leader`, `follower` or `learner`.
    pub(crate) role: String,
    pub(crate) voter: bool,
    pub(crate) reachable: bool,
    /// Why the member does not count as up: the label `cause` of `quorumgate_member_fault`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) cause: Option<String>,
    /// Why the member is unreachable, does not replicate, or does not vote.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) detail: Option<String>,
    /// When the member stopped responding or replicating.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) since: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) match_index: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) lag: Option<u64>,
    #[serde(flatten)]
    pub(crate) applied: Option<StateDigest>,
    pub(crate) version: String,
    /// The `--cluster.tls.mode` in effect, or `off`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) tls_mode: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) evidence: Option<Evidence>,
}

/// What decides whether a member counts for a quorum: see `quorum::Evidence`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Evidence {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) fault: Option<String>,
    /// By the other member's id.
    pub(crate) links: BTreeMap<String, String>,
    pub(crate) disk_full: bool,
    pub(crate) stopping: bool,
    pub(crate) unsteady: bool,
}

/// The progress of a rolling upgrade to a newer log format.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Upgrade {
    pub(crate) log_format: u64,
    pub(crate) newest_log_format: u64,
    pub(crate) state: UpgradeState,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) waiting_for: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) downgrade_window_ends_at: Option<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum UpgradeState {
    Finished,
    WaitingForMember,
    DowngradeWindow,
    /// A state of a newer server.
    #[default]
    #[serde(other)]
    Unknown,
}

/// Node ids are hex strings, because many JSON parsers lose precision on 64-bit numbers.
mod hex_id {
    use serde::{Deserialize as _, Deserializer, Serializer, de};

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    pub(super) fn serialize<S: Serializer>(id: &u64, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&format_args!("{id:016x}"))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<u64, D::Error> {
        u64::from_str_radix(&String::deserialize(input)?, 16).map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_responses_of_older_and_newer_servers() {
        let json = r#"{"new":1,"members":[{"id":"ff","role":"new"}],"upgrade":{"state":"new"}}"#;
        let info: ClusterInfo = serde_json::from_str(json).unwrap();
        assert!(info.check_version().unwrap_err().contains("older than 0.5.0"));
        assert!(info.waiting.is_none() && info.members[0].applied.is_none());
        assert_eq!((info.members[0].id, info.upgrade.unwrap().state), (255, UpgradeState::Unknown));
    }
}
