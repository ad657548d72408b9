//! The fault schedule: generated from a seed, and stored as JSON for replay.

use std::collections::BTreeSet;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::checkers::Guarantee;
use crate::nemesis::Fault;
use crate::plans::{self, Plan};
use crate::print_line;
use crate::random::Random;
use crate::workload::Kind;

/// One fault and its time, in milliseconds since the load began.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Step {
    pub(crate) at_ms: u64,
    pub(crate) for_ms: u64,
    pub(crate) fault: Fault,
}

/// Everything that determines a run, except the timing of replicas, kernel and client threads.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Schedule {
    pub(crate) nemesis: String,
    pub(crate) workload: String,
    pub(crate) seed: u64,
    pub(crate) seconds: u64,
    pub(crate) replicas: usize,
    pub(crate) operations_per_second: u32,
    pub(crate) clients: u32,
    pub(crate) steps: Vec<Step>,
    /// The bug to inject into all replicas; needs a binary with the feature `trials`.
    #[serde(default)]
    pub(crate) bug: Option<String>,
    /// Overrides the number of entries between snapshots.
    #[serde(default)]
    pub(crate) snapshot_entries: Option<u32>,
    /// Whether each step is audited. The audit then decides when a step starts and ends.
    #[serde(default)]
    pub(crate) audited: bool,
    /// Whether the replicas use mutual TLS even if no fault needs it.
    #[serde(default)]
    pub(crate) mutual_tls: bool,
}

/// The time before the first fault, so that some pushes must survive all faults.
const CALM_MS: u64 = 2500;
/// The operations per second and replica of an audited run; few, because each may wait for 10 s.
const AUDITED_RATE: u32 = 10;
const AUDITED_CLIENTS: u32 = 10;
/// Entries between snapshots, so that even rare writes compact the log before a replica needs it.
const RARE_SNAPSHOT_ENTRIES: u32 = 5;
const RUNAWAY_SECONDS: u64 = 40;
/// Operations per second and clients; few, so that the workload fits beside the runaway job.
const RUNAWAY_LOAD: (u32, u32) = (20, 8);

impl Schedule {
    /// Generates the schedule of a plan.
    pub(crate) fn new(
        plan: &Plan,
        kind: Kind,
        seed: u64,
        seconds: u64,
        replicas: usize,
    ) -> Schedule {
        // Mix in the plan's name, so that plans with the same seed are independent.
        let name =
            plan.name.bytes().fold(0_u64, |sum, byte| sum.wrapping_mul(131) + u64::from(byte));
        let mut random = Random::new(seed ^ name);
        // An audited plan has a fixed number of rounds, and needs frequent operations of every kind.
        let audited = plan.audits > 0;
        // Large bodies alone can delay heartbeats, and rare writes would miss most failovers.
        let is_unsuitable = plan.guarantee.is_some() && kind.writes_rarely();
        let kind = if audited || is_unsuitable { Kind::Mix } else { kind };
        let seconds =
            if audited { plan.audits * (plan.hold_ms.0 + plan.gap_ms.0) / 1000 } else { seconds };
        // A runaway job needs time to fill the memory, and a workload with few scrapes.
        let has_runaway =
            matches!(plan.guarantee, Some(Guarantee::Memory { .. } | Guarantee::Volume { .. }));
        let (kind, seconds) =
            if has_runaway { (Kind::Set, RUNAWAY_SECONDS) } else { (kind, seconds) };
        // One round of each of its two faults.
        let seconds = if plan.guarantee == Some(Guarantee::SlowTiming) { 110 } else { seconds };
        let mut steps = Vec::new();
        for lane in 0..plan.lanes {
            let mut at_ms = CALM_MS + u64::from(lane) * random.between(300, 1500);
            let mut round =
                if audited { 0 } else { usize::try_from(random.next() % 1000).unwrap() };
            while at_ms < seconds * 1000 {
                let for_ms = random.between(plan.hold_ms.0, plan.hold_ms.1);
                let fault = (plan.fault)(&mut random, round);
                steps.push(Step { at_ms, for_ms, fault });
                at_ms += for_ms + random.between(plan.gap_ms.0, plan.gap_ms.1);
                round += 1;
            }
        }
        steps.sort_by_key(|step| step.at_ms);
        let (operations_per_second, clients) = if audited {
            (AUDITED_RATE * u32::try_from(replicas).unwrap(), AUDITED_CLIENTS)
        } else if has_runaway {
            RUNAWAY_LOAD
        } else {
            plans::load_of(kind)
        };
        let (nemesis, workload) = (plan.name.to_owned(), kind.name().to_owned());
        Schedule {
            nemesis,
            workload,
            seed,
            seconds,
            replicas,
            operations_per_second,
            clients,
            steps,
            bug: None,
            snapshot_entries: (plan.sends_snapshot && kind.writes_rarely())
                .then_some(RARE_SNAPSHOT_ENTRIES),
            audited,
            // With any seed, one of the two cluster sizes uses TLS.
            mutual_tls: audited && (seed ^ name).is_multiple_of(2) == (replicas > 3),
        }
    }

    /// The additional guarantee of the schedule's plan.
    pub(crate) fn guarantee(&self) -> Option<Guarantee> {
        plans::named(&self.nemesis)?.guarantee
    }

    /// The failpoints at which the schedule crashes a replica.
    pub(crate) fn failpoints(&self) -> Vec<String> {
        let failpoint_of = |step: &Step| match &step.fault {
            Fault::PowerCutAt { failpoint, .. } => Some(failpoint.clone()),
            _ => None,
        };
        let failpoints: BTreeSet<String> = self.steps.iter().filter_map(failpoint_of).collect();
        failpoints.into_iter().collect()
    }

    pub(crate) fn write(&self, path: &Path) -> std::io::Result<()> {
        std::fs::write(path, self.json() + "\n")
    }

    pub(crate) fn read(path: &Path) -> Result<Schedule, String> {
        let text = std::fs::read(path).map_err(|err| format!("{}: {err}", path.display()))?;
        serde_json::from_slice(&text).map_err(|err| format!("{}: {err}", path.display()))
    }

    /// Prints the schedule, one step per line.
    pub(crate) fn print(&self) {
        let Schedule { nemesis, workload, seed, seconds, replicas, .. } = self;
        let tls = if self.mutual_tls { ", peer TLS" } else { "" };
        print_line(&format!(
            "--- {nemesis} with {workload}, seed {seed}, {seconds} s, {replicas} replicas{tls}"
        ));
        for Step { at_ms, for_ms, fault } in &self.steps {
            let fault = serde_json::to_string(fault).unwrap();
            print_line(&format!("  at {at_ms:>6} ms for {for_ms:>5} ms: {fault}"));
        }
    }

    fn json(&self) -> String {
        serde_json::to_string_pretty(self).unwrap()
    }
}
