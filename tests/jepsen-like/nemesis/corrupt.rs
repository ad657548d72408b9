//! Corrupts a stopped replica's files. The replica may continue, discard its disk and rejoin, or exit
//! with an error; it must never serve wrong data.

use std::process::ExitStatus;
use std::time::Duration;

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis};
use crate::disk::corrupt::{Corruption, Part, corrupt};
use crate::replica::{StepId, status};
use crate::support::eventually;
use crate::world::World;

/// The exit status of a replica that rejects its disk or flags.
pub(crate) const EXIT_REJECTED: i32 = 1;
/// How long a replica may take to become ready or exit.
const STARTUP_LIMIT: Duration = Duration::from_secs(8);

pub(super) struct CorruptFile {
    hit: Targets,
    part: Part,
    corruption: Corruption,
    draw: u64,
    done: Option<String>,
}

impl CorruptFile {
    pub(super) fn new(hit: Targets, part: Part, corruption: Corruption, draw: u64) -> CorruptFile {
        CorruptFile { hit, part, corruption, draw, done: None }
    }
}

/// Starts a replica on a corrupt disk. Returns the length of its log before the start.
pub(super) fn restart(world: &mut World, holder: StepId, number: usize) -> usize {
    let log_offset = world.replicas[number].log_output().len();
    world.excuse(holder, &[number]);
    // The replica may discard the disk and rejoin.
    world.new_disk(number);
    world.revive(holder, &[number]);
    log_offset
}

/// Waits until the replica is ready or has exited; after an exit, restarts it on an empty disk.
pub(super) fn await_outcome(
    world: &mut World,
    holder: StepId,
    number: usize,
    log_offset: usize,
) -> Result<(), String> {
    let web = world.network.web(number);
    let decided = eventually(STARTUP_LIMIT, || {
        world.poll();
        (!world.replicas[number].is_running() || status::ready(web).is_ok()).then_some(())
    });
    // A ready replica has accepted its disk or rejoined, so a later exit is not excused.
    match decided {
        Some(()) if world.replicas[number].is_running() => world.revoke_excuse(holder),
        _ => world.end_excuse(holder),
    }
    if decided.is_some() && !world.replicas[number].is_running() {
        let replica = &world.replicas[number];
        let (kept_down, log) = (!replica.down.is_empty(), replica.log_output());
        let exit = world.exits.iter().rev().find(|exit| exit.replica == number);
        let log = log.get(log_offset..).unwrap_or_default();
        for violation in check_rejection(kept_down, log, exit.map(|exit| exit.status)) {
            world.report_violation(format!("{} {violation}", world.name(number)));
        }
        // Do what the error message advises.
        world.wipe(number)?;
        world.launch(number);
    }
    Ok(())
}

/// Checks the log output and exit status of a replica that rejected its disk. A replica that another
/// fault keeps down has not read its disk.
pub(crate) fn check_rejection(kept_down: bool, log: &str, exit: Option<ExitStatus>) -> Vec<String> {
    if kept_down {
        return Vec::new();
    }
    let mut violations = Vec::new();
    if !log.contains("level=error") {
        violations.push("rejected its disk without logging an error".to_owned());
    }
    // An abort on a broken invariant means that the corruption was detected too late.
    if let Some(status) = exit.filter(|status| status.code() != Some(EXIT_REJECTED)) {
        violations.push(format!("did not reject its disk cleanly: it exited with {status}"));
    }
    violations
}

impl Nemesis for CorruptFile {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        let number = self.hit.on[0];
        world.await_full_redundancy()?;
        world.kill(self.hit.holder, &[number]);
        let data = world.replicas[number].disk.data();
        self.done = corrupt(&data, self.part, self.corruption, self.draw);
        if let Some(done) = &self.done {
            world.replicas[number].note(done);
        }
        Ok(Affected::on(vec![number]))
    }

    fn fired(&mut self, _world: &mut World) -> Result<String, String> {
        self.done.clone().ok_or_else(|| format!("{:?} has nothing to corrupt", self.part))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        let number = self.hit.on[0];
        let log_offset = restart(world, self.hit.holder, number);
        await_outcome(world, self.hit.holder, number, log_offset)
    }
}
