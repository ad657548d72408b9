//! Plans with network partitions and degraded links.

use super::{DEFAULTS, Plan, SHAPE, degrade, select, split};
use crate::nemesis::Fault;
use crate::nemesis::partition::Split;
use crate::nemesis::targets::Role;
use crate::net::shape::Shape;

pub(super) const ALL: &[Plan] = &[
    Plan {
        name: "isolate-leader",
        description: "the leader is isolated",
        hold_ms: (1000, 5000),
        fault: |r, _| split(r, Split::IsolateLeader),
        changes_leader: true,
        ..DEFAULTS
    },
    Plan {
        name: "isolate-any",
        description: "one replica is isolated",
        hold_ms: (1000, 5000),
        fault: |r, _| split(r, Split::IsolateAny),
        ..DEFAULTS
    },
    Plan {
        name: "halves",
        description: "a minority and a majority that cannot reach each other",
        hold_ms: (1000, 5000),
        fault: |r, _| split(r, Split::Halves),
        ..DEFAULTS
    },
    Plan {
        name: "isolate-all",
        description: "every replica is isolated",
        fault: |r, _| split(r, Split::All),
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "bridge",
        description: "two halves that cannot reach each other, and one replica that reaches all",
        hold_ms: (2000, 5000),
        fault: |r, _| split(r, Split::Bridge),
        ..DEFAULTS
    },
    Plan {
        name: "ring",
        description: "each replica reaches only its two neighbours",
        replicas: 5,
        hold_ms: (2000, 5000),
        fault: |r, _| split(r, Split::Ring),
        ..DEFAULTS
    },
    Plan {
        name: "leader-no-egress",
        description: "the leader's outgoing peer traffic is dropped",
        hold_ms: (1500, 5000),
        fault: |r, _| split(r, Split::LeaderNoEgress),
        changes_leader: true,
        ..DEFAULTS
    },
    Plan {
        name: "leader-no-ingress",
        description: "the leader's incoming peer traffic is dropped",
        hold_ms: (1500, 5000),
        fault: |r, _| split(r, Split::LeaderNoIngress),
        changes_leader: true,
        ..DEFAULTS
    },
    Plan {
        name: "no-clients",
        description: "clients do not reach the leader; the replicas reach each other",
        fault: |r, _| Fault::NoClients { target: select(r, Role::Leader) },
        ..DEFAULTS
    },
    Plan {
        name: "reset",
        description: "peer connections to the leader get TCP resets",
        fault: |r, _| Fault::Reset { target: select(r, Role::Leader) },
        ..DEFAULTS
    },
    Plan {
        name: "delay",
        description: "peer traffic is delayed by 25 ± 15 ms",
        hold_ms: (3000, 6000),
        fault: |r, _| degrade(r, Role::All, Shape { delay_ms: 25, jitter_ms: 15, ..SHAPE }),
        ..DEFAULTS
    },
    Plan {
        name: "high-latency",
        description: "peer traffic is delayed by 75 ± 50 ms",
        hold_ms: (3000, 6000),
        fault: |r, _| degrade(r, Role::All, Shape { delay_ms: 75, jitter_ms: 50, ..SHAPE }),
        // This latency exceeds what the default timeouts allow, so the leader may change at any time.
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "loss",
        description: "up to 30 percent of the packets are lost",
        hold_ms: (3000, 6000),
        fault: |r, _| {
            let loss_percent = r.between(5, 31);
            degrade(r, Role::All, Shape { loss_percent, ..SHAPE })
        },
        // TCP's retransmission backoff may outlast the fault.
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "duplicate",
        description: "25 percent of the packets are duplicated",
        fault: |r, _| degrade(r, Role::All, Shape { duplicate_percent: 25, ..SHAPE }),
        ..DEFAULTS
    },
    Plan {
        name: "reorder",
        description: "25 percent of the packets are reordered",
        fault: |r, _| degrade(r, Role::All, Shape { reorder_percent: 25, jitter_ms: 2, ..SHAPE }),
        ..DEFAULTS
    },
    Plan {
        name: "low-bandwidth",
        description: "the leader's outgoing traffic is limited to 250 kbit/s",
        hold_ms: (3000, 6000),
        fault: |r, _| degrade(r, Role::Leader, Shape { kilobits: Some(250), ..SHAPE }),
        stays_available: false,
        ..DEFAULTS
    },
];
