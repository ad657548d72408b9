//! Corrupts the log of the replica that would win the next election, then restarts it with only
//! lagging replicas for a quorum. If it trusted that log, it would lead, or elect a leader, without
//! some acknowledged pushes.

use std::time::Duration;

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis, corrupt};
use crate::disk::corrupt::{self as files, Corruption, Part};
use crate::net::Cut;
use crate::random::Random;
use crate::replica::status;
use crate::support::eventually;
use crate::world::World;

/// The range of entries by which the lagging replicas fall behind.
const BEHIND: (u64, u64) = (30, 250);
/// How long to wait for that lag. At low push rates a smaller lag is accepted.
const BEHIND_LIMIT: Duration = Duration::from_secs(5);

pub(super) struct CorruptCandidate {
    hit: Targets,
    part: Part,
    corruption: Corruption,
    draw: u64,
    /// The other up-to-date replicas, which are kept down.
    down: Vec<usize>,
    /// Describes the corruption and the lag.
    done: Option<String>,
    log_offset: usize,
}

impl CorruptCandidate {
    pub(super) fn new(
        hit: Targets,
        part: Part,
        corruption: Corruption,
        draw: u64,
    ) -> CorruptCandidate {
        CorruptCandidate {
            hit,
            part,
            corruption,
            draw,
            down: Vec::new(),
            done: None,
            log_offset: 0,
        }
    }

    /// Chooses the followers that will lag: few enough to leave a quorum, and enough to form one with
    /// the winner. The remaining replicas will be kept down.
    fn choose_behind(&mut self, world: &World) -> Result<Vec<usize>, InjectError> {
        let winner = self.hit.on[0];
        let leader = world.leader().ok_or(InjectError::NoTarget)?;
        let mut others: Vec<usize> = (0..world.founders).filter(|n| *n != winner).collect();
        Random::new(self.draw).shuffle(&mut others);
        // Sort the leader last, so that it is not cut off.
        others.sort_by_key(|number| *number == leader);
        self.down = others.split_off((world.founders - 1) / 2);
        Ok(others)
    }

    /// Waits until these replicas lag behind the winner, and returns the lag in entries.
    fn await_behind(&self, world: &World, behind: &[usize]) -> Result<u64, InjectError> {
        let wanted = Random::new(self.draw).between(BEHIND.0, BEHIND.1);
        let mut distance = 0;
        eventually(BEHIND_LIMIT, || {
            let ahead = world.status(self.hit.on[0]).ok()?.applied;
            let views = behind.iter().map(|number| world.status(*number));
            let applied = views.map(|view| view.map(|view| view.applied));
            let furthest = applied.collect::<Result<Vec<_>, _>>().ok()?.into_iter().max()?;
            distance = ahead.saturating_sub(furthest);
            (distance >= wanted).then_some(())
        });
        if distance == 0 {
            return Err(InjectError::Failed(format!("{} are not behind", world.names(behind))));
        }
        Ok(distance)
    }
}

impl Nemesis for CorruptCandidate {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        world.await_full_redundancy()?;
        self.hit.resolve(world)?;
        let (holder, winner) = (self.hit.holder, self.hit.on[0]);
        let behind = self.choose_behind(world)?;
        let all = 0..world.count();
        let cut_off = behind.iter().flat_map(|one| {
            let others = all.clone().filter(move |other| other != one);
            others.flat_map(move |other| {
                [Cut::Link { from: *one, to: other }, Cut::Link { from: other, to: *one }]
            })
        });
        world.cut(holder, cut_off.collect())?;
        let distance = self.await_behind(world, &behind)?;
        world.kill(holder, &[winner]);
        let data = world.replicas[winner].disk.data();
        let done = files::corrupt(&data, self.part, self.corruption, self.draw)
            .ok_or_else(|| format!("{:?} has nothing to corrupt", self.part))?;
        world.replicas[winner].note(&done);
        self.done = Some(format!("{done}, {distance} entries ahead of {}", world.names(&behind)));
        world.kill(holder, &self.down);
        world.uncut(holder);
        self.log_offset = corrupt::restart(world, holder, winner);
        Ok(Affected::on([self.hit.on.clone(), self.down.clone()].concat()))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let done = self.done.clone().ok_or("nothing was corrupted")?;
        let winner = self.hit.on[0];
        // Check readiness, not the leader: a lagging replica may still report the previous leader.
        let then = match status::ready(world.network.web(winner)) {
            Ok(()) => "it is ready",
            Err(_) if world.replicas[winner].is_running() => "it is not ready",
            Err(_) => "it exited",
        };
        Ok(format!("{}: {done}; {then}", world.name(winner)))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        let (holder, winner) = (self.hit.holder, self.hit.on.first().copied());
        world.uncut(holder);
        world.revive(holder, &self.down);
        match winner {
            Some(winner) if self.done.is_some() => {
                corrupt::await_outcome(world, holder, winner, self.log_offset)
            }
            _ => {
                world.revive(holder, &self.hit.on);
                Ok(())
            }
        }
    }
}
