//! Plans whose faults hit replicas while a runaway job fills their memory or their volumes.

use super::{DEFAULTS, Plan, select};
use crate::checkers::Guarantee;
use crate::nemesis::Fault;
use crate::nemesis::targets::Role;

/// The gap lets a replica load a full state before the next fault.
const RUNAWAY: Plan = Plan {
    guarantee: Some(Guarantee::Memory { first_mib: 128, others_mib: 128 }),
    gap_ms: (6000, 8000),
    ..DEFAULTS
};

pub(super) const ALL: &[Plan] = &[
    Plan {
        name: "runaway-failover",
        description: "a job fills 128 MiB; kill -9 of the leader",
        fault: |r, _| Fault::Kill { target: select(r, Role::Leader) },
        changes_leader: true,
        ..RUNAWAY
    },
    Plan {
        name: "runaway-volume",
        description: "a job fills volumes of 160 MiB; kill -9 of the leader",
        guarantee: Some(Guarantee::Volume { mib: 160 }),
        fault: |r, _| Fault::Kill { target: select(r, Role::Leader) },
        changes_leader: true,
        ..RUNAWAY
    },
    Plan {
        name: "runaway-wipe",
        description: "a job fills 128 MiB; a follower starts with an empty disk",
        fault: |r, _| Fault::Wipe { target: select(r, Role::Follower) },
        sends_snapshot: true,
        ..RUNAWAY
    },
    Plan {
        name: "runaway-small-voter",
        description: "a job fills the one voter with 128 MiB; kill -9 of that voter and of the leader in turn",
        guarantee: Some(Guarantee::Memory { first_mib: 128, others_mib: 512 }),
        fault: |r, round| Fault::Kill {
            target: select(r, [Role::Number(0), Role::Leader][round % 2]),
        },
        changes_leader: true,
        ..RUNAWAY
    },
];
