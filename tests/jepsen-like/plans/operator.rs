//! The plan with random operator actions on replicas, disks and flags.

use super::{DEFAULTS, Plan};
use crate::nemesis::Fault;
use crate::nemesis::operator::OperatorAction;
use crate::random::Random;

/// The founders of the smallest cluster. The next replica number is the clone.
const FOUNDERS: usize = 3;

/// The actions and their relative weights.
const ACTIONS: [(OperatorAction, u64); 14] = [
    (OperatorAction::Rest, 6),
    (OperatorAction::Stop, 12),
    (OperatorAction::Kill, 10),
    (OperatorAction::BackUp, 13),
    (OperatorAction::RollBack, 12),
    (OperatorAction::Clone, 9),
    (OperatorAction::Empty, 9),
    (OperatorAction::Recover, 7),
    (OperatorAction::Restore, 5),
    (OperatorAction::Rename, 3),
    (OperatorAction::Move, 5),
    (OperatorAction::ChangeJoin, 5),
    (OperatorAction::Standalone, 5),
    (OperatorAction::Expect, 5),
];

pub(super) const ALL: &[Plan] = &[Plan {
    name: "operator",
    description: "disks copied, rolled back, emptied and recovered, and mismatched flags",
    hold_ms: (200, 6000),
    gap_ms: (300, 4000),
    lanes: 2,
    fault: |random, _| Fault::Operate {
        action: action(random),
        on: targets(random),
        draw: random.next() >> 32,
    },
    stays_available: false,
    ..DEFAULTS
}];

fn action(random: &mut Random) -> OperatorAction {
    let mut left = random.below(ACTIONS.iter().map(|(_, share)| share).sum());
    let chosen = ACTIONS.iter().find(|(_, share)| {
        let is_here = left < *share;
        left = left.saturating_sub(*share);
        is_here
    });
    chosen.map_or(OperatorAction::Stop, |(action, _)| *action)
}

/// Chooses the targets: usually one, sometimes two, occasionally all founders.
fn targets(random: &mut Random) -> Vec<usize> {
    let mut all: Vec<usize> = (0..=FOUNDERS).collect();
    random.shuffle(&mut all);
    match random.below(10) {
        0 => (0..FOUNDERS).collect(),
        1 | 2 => all.into_iter().take(2).collect(),
        _ => all.into_iter().take(1).collect(),
    }
}
