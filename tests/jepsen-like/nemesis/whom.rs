//! Fault targets: named by role in the schedule, and resolved to replicas at injection time.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Trouble;
use crate::random::Random;
use crate::replica::Holder;
use crate::world::World;

/// How long a fault that targets the leader waits for one.
const LEADER_WAIT: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Whom {
    Leader,
    Follower,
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
pub(crate) struct Aim {
    pub(crate) whom: Whom,
    pub(crate) draw: u64,
}

impl Aim {
    /// The running founders that this selector matches.
    pub(crate) fn resolve(self, world: &World) -> Result<Vec<usize>, Trouble> {
        let mut running: Vec<usize> =
            world.running().into_iter().filter(|number| *number < world.founders).collect();
        if running.is_empty() {
            return Err(Trouble::Nobody);
        }
        let founders = world.founders;
        let leader = match self.whom {
            Whom::Leader | Whom::Follower | Whom::Majority => world.await_leader(LEADER_WAIT),
            Whom::Any | Whom::Minority | Whom::All | Whom::Number(_) => None,
        };
        let leader = leader.filter(|number| *number < founders);
        // The order depends only on `draw`.
        Random::new(self.draw).shuffle(&mut running);
        let chosen = match self.whom {
            Whom::Leader => leader.into_iter().collect(),
            Whom::Follower => {
                running.into_iter().filter(|number| Some(*number) != leader).take(1).collect()
            }
            Whom::Any => running.into_iter().take(1).collect(),
            Whom::Minority => running.into_iter().take((founders - 1) / 2).collect(),
            Whom::Majority => {
                running.sort_by_key(|number| Some(*number) != leader);
                running.into_iter().take(founders / 2 + 1).collect()
            }
            Whom::All => running,
            Whom::Number(one) => running.into_iter().filter(|number| *number == one).collect(),
        };
        let chosen: Vec<usize> = chosen;
        if chosen.is_empty() { Err(Trouble::Nobody) } else { Ok(chosen) }
    }
}

/// The state that most nemeses share: the selector, the schedule step, and the resolved targets.
pub(crate) struct Hit {
    pub(crate) aim: Aim,
    pub(crate) holder: Holder,
    pub(crate) on: Vec<usize>,
}

impl Hit {
    pub(crate) fn new(aim: Aim, holder: Holder) -> Hit {
        Hit { aim, holder, on: Vec::new() }
    }

    /// Turns off the targets' injected I/O errors, and starts them.
    pub(super) fn mend_disks(&self, world: &mut World) {
        for number in &self.on {
            world.switch(*number).off();
        }
        world.no_excuse(self.holder);
        for number in &self.on {
            world.launch(*number);
        }
    }

    /// Resolves the selector.
    pub(crate) fn choose(&mut self, world: &World) -> Result<(), Trouble> {
        self.on = self.aim.resolve(world)?;
        Ok(())
    }
}
