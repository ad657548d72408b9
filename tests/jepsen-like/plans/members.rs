//! Plans with membership changes, failpoint crashes, and overlapping faults.

use super::{DEFAULTS, NEVER_MS, Plan, select};
use crate::failpoints;
use crate::nemesis::Fault;
use crate::nemesis::targets::Role;

pub(super) const ALL: &[Plan] = &[
    Plan {
        name: "member-remove",
        description: "a member is removed, and joins again with an empty disk",
        gap_ms: (2000, 3000),
        fault: |r, round| {
            let role = if round.is_multiple_of(2) { Role::Leader } else { Role::Any };
            Fault::Remove { target: select(r, role) }
        },
        sends_snapshot: true,
        ..DEFAULTS
    },
    Plan {
        name: "member-add",
        description: "another replica joins, and is removed again",
        gap_ms: (2000, 3000),
        fault: |_, _| Fault::Add,
        sends_snapshot: true,
        ..DEFAULTS
    },
    Plan {
        name: "member-replace",
        description: "another replica replaces a permanently lost one",
        gap_ms: (2000, 3000),
        fault: |r, _| Fault::Replace { target: select(r, Role::Any) },
        sends_snapshot: true,
        ..DEFAULTS
    },
    Plan {
        name: "rolling-wipe",
        description: "a rolling restart, then a replica with an empty disk, in turns",
        hold_ms: (0, 1000),
        gap_ms: (2500, 4000),
        fault: |r, round| {
            let target = select(r, Role::Any);
            if round.is_multiple_of(2) { Fault::Rolling } else { Fault::Wipe { target } }
        },
        changes_leader: true,
        sends_snapshot: true,
        ..DEFAULTS
    },
    Plan {
        name: "crash-failpoints",
        description: "a crash at a failpoint, and a power cut",
        hold_ms: (0, 1000),
        fault: |r, round| {
            let (failpoint, empty_disk) = failpoints::ALL[round % failpoints::ALL.len()];
            let role = match failpoint {
                // A restarted leader saves a vote when it follows its successor.
                "vote-save-before" | "vote-save-after" => Role::Leader,
                // Only a follower forwards, and a restarted leader may be reelected at once.
                "forward-before" | "forward-after" => Role::Follower,
                // Only the leader reaches this failpoint, and any replica may become the leader.
                "respond" => Role::All,
                _ => Role::Any,
            };
            Fault::PowerCutAt {
                target: select(r, role),
                failpoint: failpoint.to_owned(),
                empty_disk,
            }
        },
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "crash-in-change",
        description: "the leader crashes while it applies a membership change, and its power fails",
        hold_ms: (0, 1000),
        gap_ms: (3500, 5000),
        fault: |_, _| Fault::PowerCutInChange,
        changes_leader: true,
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "crash-first-start",
        description: "all replicas crash at a failpoint during bootstrap, then the power fails",
        hold_ms: (0, 100),
        gap_ms: (NEVER_MS, NEVER_MS + 1),
        fault: |_, round| {
            let failpoint = failpoints::BOOTSTRAP[round % failpoints::BOOTSTRAP.len()].to_owned();
            Fault::FirstStart { failpoint }
        },
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "chaos",
        description: "faults of all kinds, overlapping",
        hold_ms: (300, 4000),
        gap_ms: (500, 3000),
        lanes: 3,
        fault: |random, _| {
            let plan = *random.pick(&super::overlapping());
            let round = usize::try_from(random.next() % 64).unwrap();
            (plan.fault)(random, round)
        },
        changes_leader: true,
        stays_available: false,
        ..DEFAULTS
    },
];
