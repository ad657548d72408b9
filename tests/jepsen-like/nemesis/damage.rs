//! Corrupts a stopped replica's files. The replica may continue, discard its disk and rejoin, or exit
//! with an error; it must never serve wrong data.

use std::process::ExitStatus;
use std::time::Duration;

use super::whom::Hit;
use super::{Nemesis, Struck, Trouble};
use crate::disk::damage::{self, Harm, Part};
use crate::replica::{Holder, status};
use crate::support::eventually;
use crate::world::World;

/// The exit status of a replica that rejects its disk or flags.
pub(crate) const REFUSED: i32 = 1;
/// How long a replica may take to become ready or exit.
const STARTUP_LIMIT: Duration = Duration::from_secs(8);

pub(super) struct Damage {
    hit: Hit,
    part: Part,
    harm: Harm,
    draw: u64,
    done: Option<String>,
}

impl Damage {
    pub(super) fn new(hit: Hit, part: Part, harm: Harm, draw: u64) -> Damage {
        Damage { hit, part, harm, draw, done: None }
    }
}

/// Starts a replica on a corrupt disk. Returns the length of its log before the start.
pub(super) fn wake(world: &mut World, holder: Holder, number: usize) -> usize {
    let log_offset = world.replicas[number].said().len();
    world.excuse(holder, &[number]);
    // The replica may discard the disk and rejoin.
    world.new_disk(number);
    world.revive(holder, &[number]);
    log_offset
}

/// Waits until the replica is ready or has exited; after an exit, restarts it on an empty disk.
pub(super) fn settle(
    world: &mut World,
    holder: Holder,
    number: usize,
    log_offset: usize,
) -> Result<(), String> {
    let web = world.place.web(number);
    let decided = eventually(STARTUP_LIMIT, || {
        world.tend();
        (!world.replicas[number].runs() || status::ready(web).is_ok()).then_some(())
    });
    // A ready replica has accepted its disk or rejoined, so a later exit is not excused.
    match decided {
        Some(()) if world.replicas[number].runs() => world.no_aftermath(holder),
        _ => world.no_excuse(holder),
    }
    if decided.is_some() && !world.replicas[number].runs() {
        let replica = &world.replicas[number];
        let (kept_down, log) = (!replica.down.is_empty(), replica.said());
        let exit = world.exits.iter().rev().find(|exit| exit.replica == number);
        let log = log.get(log_offset..).unwrap_or_default();
        for violation in misdeeds(kept_down, log, exit.map(|exit| exit.status)) {
            world.complain(format!("{} {violation}", world.name(number)));
        }
        // Do what the error message advises.
        world.wipe(number)?;
        world.launch(number);
    }
    Ok(())
}

/// Checks the log output and exit status of a replica that rejected its disk. A replica that another
/// fault keeps down has not read its disk.
pub(crate) fn misdeeds(kept_down: bool, log: &str, exit: Option<ExitStatus>) -> Vec<String> {
    if kept_down {
        return Vec::new();
    }
    let mut violations = Vec::new();
    if !log.contains("level=error") {
        violations.push("rejected its disk without logging an error".to_owned());
    }
    // An abort on a broken invariant means that the corruption was detected too late.
    if let Some(status) = exit.filter(|status| status.code() != Some(REFUSED)) {
        violations.push(format!("did not reject its disk cleanly: it exited with {status}"));
    }
    violations
}

impl Nemesis for Damage {
    fn inject(&mut self, world: &mut World) -> Result<Struck, Trouble> {
        self.hit.choose(world)?;
        let number = self.hit.on[0];
        world.disk_to_spare()?;
        world.kill(self.hit.holder, &[number]);
        let data = world.replicas[number].disk.data();
        self.done = damage::harm(&data, self.part, self.harm, self.draw);
        if let Some(done) = &self.done {
            world.replicas[number].note(done);
        }
        Ok(Struck::on(vec![number]))
    }

    fn fired(&mut self, _world: &mut World) -> Result<String, String> {
        self.done.clone().ok_or_else(|| format!("{:?} has nothing to corrupt", self.part))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        let number = self.hit.on[0];
        let log_offset = wake(world, self.hit.holder, number);
        settle(world, self.hit.holder, number, log_offset)
    }
}
