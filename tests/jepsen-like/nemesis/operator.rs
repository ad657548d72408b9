//! Simulates an operator who stops and starts replicas, copies, rolls back and empties disks, runs the
//! disaster recovery tools, and sets mismatched flags, in any order.

use serde::{Deserialize, Serialize};

use super::{Affected, InjectError, Nemesis};
use crate::checkers::EventKind;
use crate::replica::StepId;
use crate::replica::overrides::FlagOverrides;
use crate::support::tools;
use crate::world::World;

/// An operator action. The targets are stopped for it unless noted otherwise.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum OperatorAction {
    /// SIGTERM, and a start later.
    Stop,
    /// SIGKILL, and a start later.
    Kill,
    /// No action: all replicas run with their normal flags for long enough to settle.
    Rest,
    /// Takes a point-in-time copy of each running target's disk.
    BackUp,
    /// Replaces the disk with its backup.
    RollBack,
    /// A copy of the disk is started beside the original.
    Clone,
    Empty,
    /// `recover --force-new-cluster`
    Recover,
    /// `ctl snapshot save`, then `ctl snapshot restore` into an empty directory.
    Restore,
    /// Another `--cluster.name`. This and the following actions change flags until they are healed.
    Rename,
    Move,
    /// Another `--cluster.join`.
    ChangeJoin,
    /// No `--cluster.*` at all.
    Standalone,
    /// Another `--cluster.bootstrap-expect`.
    Expect,
}

pub(super) struct Operator {
    action: OperatorAction,
    on: Vec<usize>,
    draw: u64,
    holder: StepId,
    done: Vec<String>,
}

impl Operator {
    pub(super) fn new(action: OperatorAction, on: &[usize], draw: u64, holder: StepId) -> Operator {
        Operator { action, on: on.to_vec(), draw, holder, done: Vec::new() }
    }

    /// Whether the action only changes flags, so that the targets run during the fault.
    fn changes_flags(&self) -> bool {
        matches!(
            self.action,
            OperatorAction::Rename
                | OperatorAction::Move
                | OperatorAction::ChangeJoin
                | OperatorAction::Standalone
                | OperatorAction::Expect
        )
    }

    fn flag_overrides(&self, world: &World, number: usize) -> FlagOverrides {
        let one_of = |count: u64| usize::try_from(self.draw % count).unwrap();
        let default = FlagOverrides::default();
        match self.action {
            OperatorAction::Rename => {
                FlagOverrides { name: Some(format!("other-{}", number + 1)), ..default }
            }
            OperatorAction::Move => FlagOverrides { moved: true, ..default },
            OperatorAction::ChangeJoin => {
                let others = (0..world.founders).filter(|other| *other != number);
                let lists = [vec![number], others.take(1).collect(), (0..world.count()).collect()];
                FlagOverrides { join: Some(lists[one_of(3)].clone()), ..default }
            }
            OperatorAction::Standalone => FlagOverrides { standalone: true, ..default },
            OperatorAction::Expect => {
                FlagOverrides { bootstrap_expect: Some([1, 2, 5, 0][one_of(4)]), ..default }
            }
            _ => default,
        }
    }

    /// Applies the action to a stopped replica's disk, and describes the result.
    fn apply_to_disk(&self, world: &mut World, number: usize) -> Result<String, String> {
        let name = world.name(number).to_owned();
        Ok(match self.action {
            OperatorAction::RollBack => {
                let disk = &world.replicas[number].disk;
                let copy = disk.backup_path();
                world.wipe(number)?;
                tools::copy_dir(&copy, &world.replicas[number].disk.data())?;
                world.record(EventKind::RollBack, number);
                format!("{name} has an old disk")
            }
            OperatorAction::Empty => {
                world.wipe(number)?;
                world.record(EventKind::Emptied, number);
                format!("{name} has an empty disk")
            }
            OperatorAction::Recover => {
                let output = world.recover(number)?;
                world.record(EventKind::Founded, number);
                format!("{name} was recovered as a new cluster: {output}")
            }
            OperatorAction::Restore => {
                world.wipe(number)?;
                world.record(EventKind::Founded, number);
                world.restore(number)?;
                format!("{name} is restored")
            }
            _ => name,
        })
    }
}

impl Nemesis for Operator {
    fn inject(&mut self, world: &mut World) -> Result<Affected, InjectError> {
        world.record_if_replicated();
        if self.action == OperatorAction::Rest {
            world.rest();
            self.done.push("all replicas had time to settle".to_owned());
            return Ok(Affected::default());
        }
        let has_disk = |number: &usize| world.replicas[*number].disk.data().exists();
        let has_copy = |number: &usize| world.replicas[*number].disk.backup_path().exists();
        self.on.retain(|number| *number < world.founders || has_disk(number));
        if self.on.is_empty() {
            // The targeted clone has not been started yet.
            self.on.push(usize::try_from(self.draw).unwrap() % world.founders);
        }
        match self.action {
            OperatorAction::RollBack => self.on.retain(has_copy),
            OperatorAction::BackUp | OperatorAction::Clone | OperatorAction::Recover => {
                self.on.retain(has_disk);
            }
            _ => {}
        }
        if self.on.is_empty() || self.action == OperatorAction::Restore && !world.save() {
            return Err(InjectError::NoTarget);
        }
        match self.action {
            OperatorAction::BackUp => {
                world.copy_disks(self.holder, &self.on)?;
                self.done.push(format!("copied {}", world.names(&self.on)));
            }
            OperatorAction::Clone => {
                world.start_copy(self.holder, self.on[0])?;
                self.done.push(format!("a copy of {} runs", world.name(self.on[0])));
            }
            OperatorAction::Kill => {
                world.kill(self.holder, &self.on);
                self.done.push("killed".to_owned());
            }
            _ => {
                world.stop(self.holder, &self.on);
                for number in self.on.clone() {
                    // The tool may legitimately reject the disk.
                    let done = self.apply_to_disk(world, number).unwrap_or_else(|error| error);
                    world.replicas[number].note(&done);
                    self.done.push(done);
                }
            }
        }
        if self.changes_flags() {
            for number in &self.on {
                world.replicas[*number].overrides = self.flag_overrides(world, *number);
            }
            world.record(EventKind::Flags, self.on[0]);
            world.revive(self.holder, &self.on);
        }
        Ok(Affected::on(self.on.clone()))
    }

    fn fired(&mut self, _world: &mut World) -> Result<String, String> {
        Ok(self.done.join(", "))
    }

    fn heal(&mut self, world: &mut World) -> Result<(), String> {
        if self.action == OperatorAction::Rest {
            return Ok(());
        }
        if self.changes_flags() {
            world.stop(self.holder, &self.on);
            for number in &self.on {
                world.replicas[*number].overrides = FlagOverrides::default();
            }
        }
        world.revive(self.holder, &self.on);
        Ok(())
    }
}
