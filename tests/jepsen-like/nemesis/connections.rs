//! Breaks the peer connections of a healthy leader, so that followers may suspect its exit.

use std::time::Duration;

use super::targets::Targets;
use super::{Affected, InjectError, Nemesis};
use crate::support::eventually;
use crate::support::workers::Workers;
use crate::world::World;

const RESET_INTERVAL: Duration = Duration::from_millis(100);
/// Long enough for the leader to open a new stream to the follower before each reset.
const FOLLOWER_RESET_INTERVAL: Duration = Duration::from_millis(300);
/// What a follower logs when it has evidence of the leader's exit.
const EXIT_DETECTED: &str = "the leader appears to have exited";

/// Resets a replica's established connections to one peer or all, now and after each `interval`.
fn start_resets(
    world: &World,
    replica: usize,
    peer: Option<usize>,
    interval: Duration,
) -> Result<Workers<usize>, InjectError> {
    let reset =
        world.network.connection_resetter(replica, peer).map_err(InjectError::Unsupported)?;
    // A leader and its followers always have connections, so only missing support explains this.
    if reset() == 0 {
        return Err(InjectError::Unsupported("ss --kill (CONFIG_INET_DIAG_DESTROY)".to_owned()));
    }
    let mut resets = Workers::default();
    resets.repeat(interval, reset);
    Ok(resets)
}

/// Resets all established peer connections of the target. New connections succeed.
pub(super) struct ResetConnections {
    hit: Targets,
    resets: Workers<usize>,
}

impl ResetConnections {
    pub(super) fn new(hit: Targets) -> ResetConnections {
        ResetConnections { hit, resets: Workers::default() }
    }
}

impl Nemesis for ResetConnections {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        self.hit.resolve(world)?;
        self.resets = start_resets(world, self.hit.on[0], None, RESET_INTERVAL)?;
        Ok(Affected::on(self.hit.on.clone()))
    }

    fn fired(&mut self, _world: &mut World) -> Result<String, String> {
        match self.resets.stop().iter().flatten().sum::<usize>() {
            0 => Err("no new connection was reset".to_owned()),
            count => Ok(format!("{count} connections were reset")),
        }
    }

    fn heal(&mut self, _world: &mut World) -> Result<(), String> {
        Ok(())
    }
}

/// Gives one follower false evidence: its streams from the leader end, and the leader's port refuses it.
pub(super) struct RefuseFollower {
    hit: Targets,
    /// The leader, once it refuses the follower.
    refusing: Option<usize>,
    resets: Workers<usize>,
    detections_before: usize,
}

impl RefuseFollower {
    pub(super) fn new(hit: Targets) -> RefuseFollower {
        RefuseFollower { hit, refusing: None, resets: Workers::default(), detections_before: 0 }
    }

    fn detections(&self, world: &World) -> usize {
        world.replicas[self.hit.on[0]].log_output().matches(EXIT_DETECTED).count()
    }
}

impl Nemesis for RefuseFollower {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        if let Some(missing) = world.no_namespaces() {
            return Err(InjectError::Unsupported(missing.to_owned()));
        }
        self.hit.resolve(world)?;
        let follower = self.hit.on[0];
        let leader = world.leader().filter(|leader| *leader != follower);
        let leader = leader.ok_or(InjectError::NoTarget)?;
        self.detections_before = self.detections(world);
        world.network.reset(leader, Some(follower), true)?;
        self.refusing = Some(leader);
        // Followers start elections in turns. With five replicas, the leader would usually call again
        // before this one's turn, so it is refused too at first.
        world.network.reset(follower, Some(leader), true)?;
        // That rule also drops a reset from the leader, so the follower's own sockets are closed.
        let resets = start_resets(world, follower, Some(leader), FOLLOWER_RESET_INTERVAL);
        let is_detected = || (self.detections(world) > self.detections_before).then_some(());
        eventually(FOLLOWER_RESET_INTERVAL, is_detected);
        world.network.reset(follower, None, false)?;
        self.resets = resets?;
        Ok(Affected::on(vec![follower]))
    }

    fn fired(&mut self, world: &mut World) -> Result<String, String> {
        let (resets, detections) =
            (self.resets.stop().iter().flatten().sum::<usize>(), self.detections(world));
        let detections = detections - self.detections_before;
        let refused = self.refusing.map_or(0, |leader| world.network.resets(leader));
        let text = format!(
            "{refused} packets refused, {resets} connections reset, {detections} false exits logged"
        );
        if refused > 0 && detections > 0 { Ok(text) } else { Err(text) }
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        self.refusing.take().map_or(Ok(()), |leader| world.network.reset(leader, None, false))
    }
}
