//! Rolls the replicas to another binary and back, keeping their data. In every mix of the two
//! versions, each version leads for a while.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::{Affected, InjectError, Nemesis, rolling};
use crate::random::Random;
use crate::replica::StepId;
use crate::support::eventually;
use crate::support::http;
use crate::support::process::program;
use crate::world::World;

/// The environment variable with the path of the other binary.
pub(crate) const OTHER_BINARY_VAR: &str = "QUORUMGATE_OTHER";
/// The missing prerequisite to report if `VARIABLE` is unset.
pub(crate) const OTHER_BINARY: &str = "another binary, named by QUORUMGATE_OTHER";

/// The share of restarts that use SIGKILL rather than SIGTERM.
const KILLED_PERCENT: u64 = 40;
/// The range of log entries that a replica misses while it is down.
const MISSED_ENTRIES: (u64, u64) = (0, 100);
const DOWNTIME_LIMIT: Duration = Duration::from_secs(6);
/// The entries to write under one leader before transferring leadership.
const LED_ENTRIES: u64 = 5;
const LED_LIMIT: Duration = Duration::from_secs(6);
const HEALTHY_LIMIT: Duration = Duration::from_secs(15);
const LEAD_LIMIT: Duration = Duration::from_secs(10);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Mixed {
    holder: StepId,
    random: Random,
    other: PathBuf,
    killed: usize,
    /// The mixes exercised: how many replicas ran the other version, and whether one of them led.
    led: BTreeSet<(usize, bool)>,
}

impl Mixed {
    pub(super) fn new(draw: u64, holder: StepId) -> Mixed {
        let random = Random::new(draw);
        Mixed { holder, random, other: PathBuf::new(), killed: 0, led: BTreeSet::new() }
    }

    /// Restarts the replicas one by one with `program`; `None` is the binary under test.
    fn switch_all(&mut self, world: &mut World, program: Option<&Path>) -> Result<(), String> {
        let mut order: Vec<usize> = (0..world.founders).collect();
        self.random.shuffle(&mut order);
        // The first replica in each direction is wiped, so that it needs the other version's snapshot.
        let mut empty = true;
        for number in order {
            if world.replicas[number].program.as_deref() == program {
                world.revive(self.holder, &[number]);
                continue;
            }
            self.switch_binary(world, number, program, empty)?;
            self.lead_in_turn(world);
            empty = false;
        }
        Ok(())
    }

    fn switch_binary(
        &mut self,
        world: &mut World,
        number: usize,
        program: Option<&Path>,
        empty: bool,
    ) -> Result<(), String> {
        let stopped = if self.random.percent(KILLED_PERCENT) {
            self.killed += world.kill(self.holder, &[number]);
            Ok(())
        } else {
            rolling::stop(world, self.holder, number)
        };
        world.replicas[number].program = program.map(Path::to_owned);
        if empty {
            world.wipe(number)?;
        }
        let _advanced = await_entries(
            world,
            self.random.between(MISSED_ENTRIES.0, MISSED_ENTRIES.1),
            DOWNTIME_LIMIT,
        );
        world.revive(self.holder, &[number]);
        let healthy = world.await_healthy(HEALTHY_LIMIT);
        stopped?;
        let version =
            if program.is_some() { "the other version" } else { "the version under test" };
        healthy.map(drop).map_err(|why| format!("{} with {version}: {why}", world.name(number)))
    }

    /// In a mixed cluster, makes each version lead until entries are written. With large bodies a
    /// transfer may fail, so only successful turns are recorded.
    fn lead_in_turn(&mut self, world: &World) {
        let is_other = |number: usize| world.replicas[number].program.is_some();
        let (others, own): (Vec<usize>, Vec<usize>) =
            (0..world.founders).partition(|number| is_other(*number));
        if others.is_empty() || own.is_empty() {
            return;
        }
        let Some(leader) = world.await_leader(LEAD_LIMIT) else { return };
        let next = *self.random.pick(if is_other(leader) { &own } else { &others });
        for candidate in [leader, next] {
            let written = transfer_leadership(world, candidate)
                .and_then(|()| await_entries(world, LED_ENTRIES, LED_LIMIT));
            if written.is_some() {
                self.led.insert((others.len(), is_other(candidate)));
            }
        }
    }
}

/// Upgrades a cluster bootstrapped by the other binary to this one. Only an upgraded cluster can be
/// rolled back: a new one writes the newest log format immediately.
pub(crate) fn upgrade(world: &mut World) -> Result<(), String> {
    const UPGRADE: StepId = StepId::MAX - 1;
    http::send(world.network.web(0), "DELETE", "/metrics/job/none", b"", REQUEST_TIMEOUT)
        .map_err(|err| format!("the first entry: {err}"))?;
    for number in 0..world.founders {
        rolling::stop(world, UPGRADE, number)?;
        world.replicas[number].program = None;
        world.revive(UPGRADE, &[number]);
        world.await_healthy(HEALTHY_LIMIT)?;
    }
    Ok(())
}

/// Waits until the leader has applied `entries` more entries.
fn await_entries(world: &World, entries: u64, limit: Duration) -> Option<()> {
    let applied = || world.status(world.leader()?).ok().map(|view| view.applied);
    let goal = eventually(limit, applied)? + entries;
    eventually(limit, || applied().filter(|applied| *applied >= goal).map(drop))
}

/// Makes this replica the leader; `None` on timeout.
fn transfer_leadership(world: &World, to: usize) -> Option<()> {
    let target = format!("/api/v1/admin/leader/transfer?member={}", world.name(to));
    eventually(LEAD_LIMIT, || {
        let leader = world.leader()?;
        if leader != to {
            // Ignore the response; the next iteration checks the leader.
            drop(http::send(world.network.web(leader), "PUT", &target, b"", REQUEST_TIMEOUT));
        }
        (leader == to).then_some(())
    })
}

/// Finds the other binary, which must differ from the one under test.
pub(super) fn find_other() -> Result<PathBuf, InjectError> {
    let named = std::env::var_os(OTHER_BINARY_VAR).filter(|path| !path.is_empty());
    let named =
        PathBuf::from(named.ok_or_else(|| InjectError::Unsupported(OTHER_BINARY.to_owned()))?);
    let read = |path: &Path| {
        std::fs::read(path).map_err(|err| format!("{OTHER_BINARY_VAR}: {}: {err}", path.display()))
    };
    if read(&named)? == read(&program())? {
        return Err(InjectError::Failed(format!(
            "{OTHER_BINARY_VAR} is the binary that is under test"
        )));
    }
    // Canonical, for comparison with `/proc/PID/exe`.
    named.canonicalize().map_err(|err| InjectError::Failed(err.to_string()))
}

impl Nemesis for Mixed {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.other = find_other()?;
        world.await_healthy(HEALTHY_LIMIT)?;
        let other = self.other.clone();
        self.switch_all(world, Some(&other))?;
        Ok(Affected::on((0..world.founders).collect()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        for number in 0..world.founders {
            let executable = world.replicas[number].executable();
            if executable.as_ref() != Some(&self.other) {
                return Err(format!("{} runs {executable:?}", world.name(number)));
            }
        }
        let mixtures = (world.founders - 1) * 2;
        let text = format!(
            "all run the other binary, {} after SIGKILL; {} of {mixtures} version and leader combinations covered",
            self.killed,
            self.led.len()
        );
        let both = [true, false].iter().all(|side| self.led.iter().any(|(_, led)| led == side));
        if both { Ok(text) } else { Err(text) }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        self.switch_all(world, None)
    }
}
