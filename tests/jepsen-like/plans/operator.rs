//! The plan with random operator actions on replicas, disks and flags.

use super::{PLAIN, Plan};
use crate::nemesis::Fault;
use crate::nemesis::operator::Act;
use crate::random::Random;

/// The founders of the smallest cluster. The next replica number is the clone.
const FOUNDERS: usize = 3;

/// The actions and their relative weights.
const ACTS: [(Act, u64); 14] = [
    (Act::Rest, 6),
    (Act::Stop, 12),
    (Act::Kill, 10),
    (Act::BackUp, 13),
    (Act::PutBack, 12),
    (Act::Clone, 9),
    (Act::Empty, 9),
    (Act::Recover, 7),
    (Act::Restore, 5),
    (Act::Rename, 3),
    (Act::Move, 5),
    (Act::Relist, 5),
    (Act::Unflag, 5),
    (Act::Expect, 5),
];

pub(super) const ALL: &[Plan] = &[Plan {
    name: "operator",
    about: "disks copied, rolled back, emptied and recovered, and mismatched flags",
    hold_ms: (200, 6000),
    gap_ms: (300, 4000),
    lanes: 2,
    fault: |random, _| Fault::Operate {
        act: act(random),
        on: targets(random),
        draw: random.next() >> 32,
    },
    goes_on: false,
    ..PLAIN
}];

fn act(random: &mut Random) -> Act {
    let mut left = random.below(ACTS.iter().map(|(_, share)| share).sum());
    let chosen = ACTS.iter().find(|(_, share)| {
        let is_here = left < *share;
        left = left.saturating_sub(*share);
        is_here
    });
    chosen.map_or(Act::Stop, |(act, _)| *act)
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
