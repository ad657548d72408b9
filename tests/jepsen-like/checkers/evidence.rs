//! What the runner observed of the replicas, in addition to the clients' history.
//!
//! Times are nanoseconds since the epoch of the history.

use std::fs::File;
use std::io::{self, BufReader, BufWriter};
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::{Audit, OperatorLog, RunawayReport};
use crate::history::sweeps::SweepOp;

/// The checkers' input besides the history. A checker is skipped if the field it needs is empty.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Evidence {
    /// The number of replicas.
    pub(crate) replicas: usize,
    /// Read from every replica after the faults were healed and the workload had stopped.
    pub(crate) digests: Vec<Digest>,
    /// Time from the start of healing the last fault until all replicas served pushes and scrapes under
    /// one leader and then, without load, reached one index. `None` if they did not, or it was not tried.
    pub(crate) healed_after: Option<u64>,
    /// The replicas that served the runner's own push and scrape after healing.
    pub(crate) served: Vec<String>,
    /// Whether the runner waited for healing.
    pub(crate) heal_tried: bool,
    pub(crate) faults: Vec<Fault>,
    /// The records of the partial failures.
    #[serde(default)]
    pub(crate) audits: Vec<Audit>,
    /// The periods in which a running replica could not reach a majority.
    pub(crate) cut_off: Vec<CutOff>,
    /// Resource usage before the faults and after healing.
    pub(crate) resources: Vec<Resources>,
    pub(crate) leader_changes: u64,
    pub(crate) snapshots_installed: u64,
    /// The larger of the read and write timeouts, within which a replica without a quorum must
    /// respond. 0 if unknown.
    pub(crate) deadline: u64,
    /// The largest offset of a replica's clock from the clients' clock.
    pub(crate) clock_skew: u64,
    /// When the last clock offset was removed.
    #[serde(default)]
    pub(crate) clocks_right_from: u64,
    /// The cluster status reported by the replicas during the run.
    pub(crate) status_samples: Vec<StatusSample>,
    /// The health signals read during the run, in chronological order for each replica.
    #[serde(default)]
    pub(crate) health_samples: Vec<HealthSample>,
    /// The operations of the expiry and delete-by-selector clients.
    #[serde(default)]
    pub(crate) sweeps: Vec<SweepOp>,
    /// Whether another version took part, which may not support additions.
    #[serde(default)]
    pub(crate) has_other_version: bool,
    /// The additional guarantee of the run's nemesis.
    #[serde(default)]
    pub(crate) guarantee: Option<Guarantee>,
    /// The coverage that the run needs to be meaningful.
    pub(crate) due: RequiredCoverage,
    /// Set in runs of the `operator` nemesis.
    #[serde(default)]
    pub(crate) operator_log: Option<OperatorLog>,
    /// Set in runs with a runaway job.
    #[serde(default)]
    pub(crate) runaway: Option<RunawayReport>,
    /// Failures that the runner found itself, independently of the history.
    #[serde(default)]
    pub(crate) problems: Vec<String>,
}

/// A guarantee that holds only under some nemeses, and only if the machine has CPU to spare.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Guarantee {
    /// The term does not change during the run.
    StableTerm,
    /// No write fails at a replica that was not killed.
    Failover,
    /// Beside a runaway job, the first replica and the others stay within these limits.
    Memory { first_mib: u64, others_mib: u64 },
    /// Beside a runaway job, volumes with this much free space never fill up.
    Volume { mib: u64 },
    /// The health signals also hold with heartbeats every 2 s, and an election timeout of 10 s.
    SlowTiming,
}

impl Guarantee {
    /// The election timeout in whole seconds. The default is less than one.
    pub(crate) fn election_seconds(self) -> u64 {
        if self == Guarantee::SlowTiming { 10 } else { 0 }
    }
}

/// The digest of a replica's state.
#[expect(clippy::struct_field_names, reason = "named as in the cluster status")]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Digest {
    pub(crate) replica: String,
    pub(crate) index: u64,
    pub(crate) digest: String,
}

/// A fault that took effect, from its injection until just before it was healed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fault {
    pub(crate) name: String,
    /// The affected replicas.
    #[serde(default)]
    pub(crate) on: Vec<String>,
    pub(crate) from: u64,
    pub(crate) to: u64,
}

/// A period in which a running replica cannot reach a majority.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CutOff {
    pub(crate) replica: String,
    pub(crate) from: u64,
    pub(crate) to: u64,
}

/// A replica's resource usage before and after the faults.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Resources {
    pub(crate) replica: String,
    pub(crate) before: Usage,
    pub(crate) after: Usage,
}

/// The resource usage of a process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Usage {
    pub(crate) rss_bytes: u64,
    pub(crate) fds: u64,
    pub(crate) threads: u64,
    pub(crate) log_bytes: u64,
}

/// The cluster status that a replica reported at one time.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StatusSample {
    pub(crate) at: u64,
    pub(crate) replica: String,
    /// How often its disk was replaced; Raft state starts over on a new disk.
    pub(crate) disk: u32,
    /// How often its process was started; a new process may apply entries again.
    pub(crate) start: u32,
    pub(crate) term: u64,
    pub(crate) applied: u64,
    /// The leader that it follows in this term; empty if none.
    pub(crate) leader: String,
    /// The leader's node id, of fixed width so that ids compare as strings; empty if none.
    #[serde(default)]
    pub(crate) leader_id: String,
    /// The state digest at `applied`; empty if it was not requested.
    #[serde(default)]
    pub(crate) digest: String,
    /// An earlier index at which all replicas record a digest, and that digest.
    #[serde(default)]
    pub(crate) checkpoint: Option<(u64, String)>,
    #[serde(default)]
    pub(crate) log: Option<LogIndexes>,
    #[serde(default)]
    pub(crate) cluster: String,
    /// Its node id and the number of voters, if it is a voter.
    #[serde(default)]
    pub(crate) votes: Option<(String, usize)>,
    /// Whether it is ready; only sampled in runs of the `operator` nemesis.
    #[serde(default)]
    pub(crate) ready: bool,
    /// Bit mask of the replicas in its `--cluster.join`.
    #[serde(default)]
    pub(crate) knows: u32,
}

/// An interface through which a replica reports its health.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum HealthSignal {
    /// `quorumgate_trouble` and `quorumgate_has_leader`, which alerts use.
    Alert,
    /// What `ctl status` prints.
    Status,
    /// `/-/ready`, which load balancers use.
    Ready,
}

/// The health that a signal reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum HealthLevel {
    /// Pushes are accepted.
    Green,
    /// Leaderless or unhealthy, but without a critical health issue.
    Yellow,
    /// No pushes are accepted. For `Ready`: requests should go to another replica.
    Red,
}

/// One reading of a health signal. A replica that does not respond yields no sample.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HealthSample {
    pub(crate) replica: String,
    /// How often its process was started.
    pub(crate) start: u32,
    pub(crate) signal: HealthSignal,
    pub(crate) called: u64,
    pub(crate) returned: u64,
    pub(crate) level: HealthLevel,
    /// The reasons of all health issues; for `Ready`, the failing checks.
    pub(crate) reasons: Vec<String>,
}

/// The positions of a replica's Raft log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogIndexes {
    /// The last index removed by log compaction.
    pub(crate) purged: u64,
    /// The index of the newest snapshot; 0 if there is none.
    pub(crate) snapshot: u64,
    pub(crate) committed: u64,
    pub(crate) last: u64,
    /// The term of the newest vote that is on disk.
    pub(crate) vote_term: u64,
}

/// The bounds that the `coverage` checker enforces.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RequiredCoverage {
    /// Minimum number of acknowledged writes.
    pub(crate) acknowledged: u64,
    /// Minimum number of acknowledged additions, and of cumulative pushes.
    #[serde(default)]
    pub(crate) additions: u64,
    /// Longest allowed time under load without an acknowledged write; 0 disables the check.
    #[serde(default)]
    pub(crate) stall_max: u64,
    /// A fault that lasts this long must see an acknowledged write in its second half (an election
    /// may take the first); 0 disables the check.
    #[serde(default)]
    pub(crate) written_after: u64,
    /// Like `written_after`, for successful scrapes.
    #[serde(default)]
    pub(crate) scraped_after: u64,
    /// Minimum number of successful scrapes under load.
    pub(crate) scrapes: u64,
    /// Minimum number of inconsistent pushes that were recorded as failed.
    #[serde(default)]
    pub(crate) failed_pushes: u64,
    pub(crate) faults: u64,
    pub(crate) leader_changes: u64,
    /// Maximum number of leader changes.
    pub(crate) leader_changes_max: Option<u64>,
    pub(crate) snapshots_installed: u64,
    /// Failpoints at each of which a replica must have crashed.
    pub(crate) failpoints: Vec<String>,
}

impl Evidence {
    /// Whether a `memory` fault has begun. The others remember its limit while that replica is down.
    pub(super) fn may_lack_memory(&self, at: u64) -> bool {
        self.faults.iter().any(|it| it.name.starts_with("memory ") && it.from <= at)
    }

    /// Writes the evidence as JSON.
    pub(crate) fn write(&self, path: &Path) -> io::Result<()> {
        Ok(serde_json::to_writer_pretty(BufWriter::new(File::create(path)?), self)?)
    }

    /// Reads what [`Evidence::write`] wrote.
    pub(crate) fn read(path: &Path) -> io::Result<Evidence> {
        Ok(serde_json::from_reader(BufReader::new(File::open(path)?))?)
    }
}
