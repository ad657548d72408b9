//! Plans with multi-step faults that involve all replicas.

use super::{PLAIN, Plan, aim};
use crate::disk::damage::{Harm, Part};
use crate::nemesis::Fault;
use crate::nemesis::whom::Whom;

pub(super) const ALL: &[Plan] = &[
    Plan {
        name: "damaged-winner",
        about: "the would-be leader's log is corrupted while one replica lags and the third is down",
        hold_ms: (4000, 7000),
        gap_ms: (3000, 5000),
        fault: |r, round| Fault::DamagedWinner {
            aim: aim(r, if round.is_multiple_of(2) { Whom::Follower } else { Whom::Leader }),
            part: if r.percent(25) { Part::Log } else { Part::LogEnd },
            harm: [Harm::BitFlip, Harm::ZeroedPage, Harm::CutTail][round % 3],
            draw: r.next() >> 32,
        },
        moves_lead: true,
        // The lagging replica may be the only one left.
        goes_on: false,
        ..PLAIN
    },
    Plan {
        name: "rotate-ca",
        about: "mutual TLS; the CA is replaced twice, then the leader killed, and so on",
        hold_ms: (3500, 5000),
        gap_ms: (1000, 2500),
        fault: |r, round| match round % 3 {
            2 => Fault::Kill { aim: aim(r, Whom::Leader) },
            _ => Fault::Rotate,
        },
        ..PLAIN
    },
    Plan {
        name: "mixed-versions",
        about: "a rolling switch to another binary, and back",
        hold_ms: (2500, 4000),
        // Rolling back takes as long as rolling forward, and must finish before the next round.
        gap_ms: (12_000, 16_000),
        fault: |r, _| Fault::MixedVersions { draw: r.next() >> 32 },
        moves_lead: true,
        sends_snapshot: true,
        ..PLAIN
    },
];
