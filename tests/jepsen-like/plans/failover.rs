//! Plans for fast failover: faults that resemble the leader's exit, and real exits. Their checks depend
//! on the machine's load, so neither the short suite nor `chaos` uses them.

use super::{DEFAULTS, Plan, select, split};
use crate::checkers::Guarantee;
use crate::nemesis::Fault;
use crate::nemesis::partition::Split;
use crate::nemesis::targets::Role;

pub(super) const STABLE_TERM: Plan =
    Plan { guarantee: Some(Guarantee::StableTerm), gap_ms: (1000, 2000), ..DEFAULTS };

/// The leader stays down for longer than a request may wait, so its restart cannot save a push.
const FAILOVER: Plan = Plan {
    guarantee: Some(Guarantee::Failover),
    hold_ms: (2500, 3500),
    gap_ms: (3000, 4000),
    changes_leader: true,
    ..DEFAULTS
};

pub(super) const ALL: &[Plan] = &[
    Plan {
        name: "reset-connections",
        description: "the leader's established peer connections are reset every 100 ms",
        hold_ms: (3000, 5000),
        fault: |r, _| Fault::ResetConnections { target: select(r, Role::Leader) },
        ..STABLE_TERM
    },
    Plan {
        name: "refuse-follower",
        description: "the leader refuses one follower's connections, and its own to that follower are reset",
        hold_ms: (2500, 4000),
        fault: |r, _| Fault::RefuseFollower { target: select(r, Role::Follower) },
        ..STABLE_TERM
    },
    Plan {
        name: "restart-proxy",
        description: "the peer proxy of the leader, of a follower or of all replicas is down for up to 100 ms",
        hold_ms: (20, 100),
        gap_ms: (500, 1200),
        fault: |r, round| Fault::RestartProxy {
            target: select(r, [Role::Leader, Role::Follower, Role::All][round % 3]),
        },
        ..STABLE_TERM
    },
    Plan {
        name: "overload",
        description: "hundreds of additional clients push more than the cluster can commit in time",
        hold_ms: (2500, 4000),
        fault: |_, _| Fault::Overload,
        stays_available: false,
        ..STABLE_TERM
    },
    Plan {
        name: "failover",
        description: "kill -9 of the leader; no write at a survivor may fail",
        fault: |r, _| Fault::Kill { target: select(r, Role::Leader) },
        ..FAILOVER
    },
    Plan {
        name: "failover-sidecar",
        description: "kill -9 of the leader behind a proxy that still accepts connections for the dead process",
        fault: |r, _| Fault::KillBehindProxy { target: select(r, Role::Leader) },
        ..FAILOVER
    },
    Plan {
        name: "slow-timing",
        description: "with an election timeout of 10 s, the leader is cut off, and then every replica",
        guarantee: Some(Guarantee::SlowTiming),
        // Longer than `/-/ready` may take.
        hold_ms: (48_000, 49_000),
        gap_ms: (10_000, 12_000),
        fault: |r, round| split(r, [Split::IsolateLeader, Split::All][round % 2]),
        stays_available: false,
        changes_leader: true,
        ..DEFAULTS
    },
];
