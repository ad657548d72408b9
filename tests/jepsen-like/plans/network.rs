//! Plans with network partitions and degraded links.

use super::{PLAIN, Plan, SHAPE, aim, split, spoil};
use crate::nemesis::Fault;
use crate::nemesis::partition::Split;
use crate::nemesis::whom::Whom;
use crate::place::shape::Shape;

pub(super) const ALL: &[Plan] = &[
    Plan {
        name: "isolate-leader",
        about: "the leader is isolated",
        hold_ms: (1000, 5000),
        fault: |r, _| split(r, Split::IsolateLeader),
        moves_lead: true,
        ..PLAIN
    },
    Plan {
        name: "isolate-any",
        about: "one replica is isolated",
        hold_ms: (1000, 5000),
        fault: |r, _| split(r, Split::IsolateAny),
        ..PLAIN
    },
    Plan {
        name: "halves",
        about: "a minority and a majority that cannot reach each other",
        hold_ms: (1000, 5000),
        fault: |r, _| split(r, Split::Halves),
        ..PLAIN
    },
    Plan {
        name: "apart",
        about: "every replica is isolated",
        fault: |r, _| split(r, Split::All),
        goes_on: false,
        ..PLAIN
    },
    Plan {
        name: "bridge",
        about: "two halves that cannot reach each other, and one replica that reaches all",
        hold_ms: (2000, 5000),
        fault: |r, _| split(r, Split::Bridge),
        ..PLAIN
    },
    Plan {
        name: "ring",
        about: "each replica reaches only its two neighbours",
        replicas: 5,
        hold_ms: (2000, 5000),
        fault: |r, _| split(r, Split::Ring),
        ..PLAIN
    },
    Plan {
        name: "leader-unheard",
        about: "the leader's outgoing peer traffic is dropped",
        hold_ms: (1500, 5000),
        fault: |r, _| split(r, Split::LeaderUnheard),
        moves_lead: true,
        ..PLAIN
    },
    Plan {
        name: "leader-deaf",
        about: "the leader's incoming peer traffic is dropped",
        hold_ms: (1500, 5000),
        fault: |r, _| split(r, Split::LeaderDeaf),
        moves_lead: true,
        ..PLAIN
    },
    Plan {
        name: "no-clients",
        about: "clients do not reach the leader; the replicas reach each other",
        fault: |r, _| Fault::NoClients { aim: aim(r, Whom::Leader) },
        ..PLAIN
    },
    Plan {
        name: "reset",
        about: "peer connections to the leader get TCP resets",
        fault: |r, _| Fault::Reset { aim: aim(r, Whom::Leader) },
        ..PLAIN
    },
    Plan {
        name: "delay",
        about: "peer traffic is delayed by 25 ± 15 ms",
        hold_ms: (3000, 6000),
        fault: |r, _| spoil(r, Whom::All, Shape { delay_ms: 25, jitter_ms: 15, ..SHAPE }),
        ..PLAIN
    },
    Plan {
        name: "far",
        about: "peer traffic is delayed by 75 ± 50 ms",
        hold_ms: (3000, 6000),
        fault: |r, _| spoil(r, Whom::All, Shape { delay_ms: 75, jitter_ms: 50, ..SHAPE }),
        // This latency exceeds what the default timeouts allow, so the leader may change at any time.
        goes_on: false,
        ..PLAIN
    },
    Plan {
        name: "loss",
        about: "up to 30 percent of the packets are lost",
        hold_ms: (3000, 6000),
        fault: |r, _| {
            let loss_percent = r.between(5, 31);
            spoil(r, Whom::All, Shape { loss_percent, ..SHAPE })
        },
        // TCP's retransmission backoff may outlast the fault.
        goes_on: false,
        ..PLAIN
    },
    Plan {
        name: "duplicate",
        about: "25 percent of the packets are duplicated",
        fault: |r, _| spoil(r, Whom::All, Shape { repeat_percent: 25, ..SHAPE }),
        ..PLAIN
    },
    Plan {
        name: "reorder",
        about: "25 percent of the packets are reordered",
        fault: |r, _| spoil(r, Whom::All, Shape { reorder_percent: 25, jitter_ms: 2, ..SHAPE }),
        ..PLAIN
    },
    Plan {
        name: "narrow",
        about: "the leader's outgoing traffic is limited to 250 kbit/s",
        hold_ms: (3000, 6000),
        fault: |r, _| spoil(r, Whom::Leader, Shape { kilobits: Some(250), ..SHAPE }),
        goes_on: false,
        ..PLAIN
    },
];
