//! Plans with multi-step faults that involve all replicas.

use super::failover::STABLE_TERM;
use super::{DEFAULTS, Plan, select};
use crate::disk::corrupt::{Corruption, Part};
use crate::nemesis::Fault;
use crate::nemesis::targets::Role;

pub(super) const ALL: &[Plan] = &[
    Plan {
        name: "corrupt-candidate",
        description: "the would-be leader's log is corrupted while one replica lags and the third is down",
        hold_ms: (4000, 7000),
        gap_ms: (3000, 5000),
        fault: |r, round| Fault::CorruptCandidate {
            target: select(r, if round.is_multiple_of(2) { Role::Follower } else { Role::Leader }),
            part: if r.percent(25) { Part::Log } else { Part::LogEnd },
            corruption: [Corruption::BitFlip, Corruption::ZeroedPage, Corruption::CutTail]
                [round % 3],
            draw: r.next() >> 32,
        },
        changes_leader: true,
        // The lagging replica may be the only one left.
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "rotate-ca",
        description: "mutual TLS; the CA is replaced again and again",
        hold_ms: (3500, 5000),
        fault: |_, _| Fault::Rotate,
        ..STABLE_TERM
    },
    Plan {
        name: "rotate-ca-kill",
        description: "mutual TLS; the CA is replaced twice, then the leader killed, and so on",
        hold_ms: (3500, 5000),
        gap_ms: (1000, 2500),
        fault: |r, round| match round % 3 {
            2 => Fault::Kill { target: select(r, Role::Leader) },
            _ => Fault::Rotate,
        },
        ..DEFAULTS
    },
    Plan {
        name: "mixed-versions",
        description: "a rolling switch to another binary, and back",
        hold_ms: (2500, 4000),
        // Rolling back takes as long as rolling forward, and must finish before the next round.
        gap_ms: (12_000, 16_000),
        fault: |r, _| Fault::MixedVersions { draw: r.next() >> 32 },
        changes_leader: true,
        sends_snapshot: true,
        ..DEFAULTS
    },
];
