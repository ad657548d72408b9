//! Fault targets: named by role in the schedule, and resolved to replicas at injection time.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::InjectError;
use crate::random::Random;
use crate::replica::StepId;
use crate::world::World;

/// How long a fault that targets the leader waits for one.
const LEADER_WAIT: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Role {
    Leader,
    Follower,
    TwoFollowers,
    Any,
    /// The largest minority.
    Minority,
    /// The smallest majority, including the leader.
    Majority,
    All,
    /// The replica with this number.
    Number(usize),
}

/// Selects replicas by role; `draw` seeds the choice among replicas with that role.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Selector {
    pub(crate) role: Role,
    pub(crate) draw: u64,
}

impl Selector {
    /// The running founders that this selector matches.
    pub(crate) fn resolve(self, world: &World) -> Result<Vec<usize>, InjectError> {
        let mut running: Vec<usize> =
            world.running().into_iter().filter(|number| *number < world.founders).collect();
        if running.is_empty() {
            return Err(InjectError::NoTarget);
        }
        let founders = world.founders;
        let leader = match self.role {
            Role::Leader | Role::Follower | Role::TwoFollowers | Role::Majority => {
                world.await_leader(LEADER_WAIT)
            }
            Role::Any | Role::Minority | Role::All | Role::Number(_) => None,
        };
        let leader = leader.filter(|number| *number < founders);
        // The order depends only on `draw`.
        Random::new(self.draw).shuffle(&mut running);
        let chosen = match self.role {
            Role::Leader => leader.into_iter().collect(),
            Role::Follower => {
                running.into_iter().filter(|number| Some(*number) != leader).take(1).collect()
            }
            Role::TwoFollowers => {
                running.into_iter().filter(|number| Some(*number) != leader).take(2).collect()
            }
            Role::Any => running.into_iter().take(1).collect(),
            Role::Minority => running.into_iter().take((founders - 1) / 2).collect(),
            Role::Majority => {
                running.sort_by_key(|number| Some(*number) != leader);
                running.into_iter().take(founders / 2 + 1).collect()
            }
            Role::All => running,
            Role::Number(one) => running.into_iter().filter(|number| *number == one).collect(),
        };
        let chosen: Vec<usize> = chosen;
        if chosen.is_empty() { Err(InjectError::NoTarget) } else { Ok(chosen) }
    }
}

/// The state that most nemeses share: the selector, the schedule step, and the resolved targets.
pub(crate) struct Targets {
    pub(crate) selector: Selector,
    pub(crate) holder: StepId,
    pub(crate) on: Vec<usize>,
}

impl Targets {
    pub(crate) fn new(selector: Selector, holder: StepId) -> Targets {
        Targets { selector, holder, on: Vec::new() }
    }

    /// Turns off the targets' injected I/O errors, and starts them.
    pub(super) fn heal_disks(&self, world: &mut World) {
        for number in &self.on {
            world.switch(*number).off();
        }
        world.end_excuse(self.holder);
        for number in &self.on {
            world.launch(*number);
        }
    }

    /// Resolves the selector.
    pub(crate) fn resolve(&mut self, world: &World) -> Result<(), InjectError> {
        self.on = self.selector.resolve(world)?;
        Ok(())
    }
}
