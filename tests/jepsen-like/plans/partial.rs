//! Plans with partial failures, each of which is audited: see `run/audit.rs`.

use super::{DEFAULTS, Plan, select};
use crate::nemesis::Fault;
use crate::nemesis::network::Dropped;
use crate::nemesis::targets::Role;

/// The target of each round.
const ROLES: [Role; 4] = [Role::Leader, Role::Follower, Role::All, Role::TwoFollowers];

const AUDITED: Plan =
    Plan { audits: 3, hold_ms: (10_000, 10_000), gap_ms: (1000, 1000), ..DEFAULTS };

pub(super) const ALL: &[Plan] = &[
    Plan {
        name: "partial-slow-sync",
        description: "fsync takes 2 s, and finally 0.5 to 1 s on all replicas",
        audits: 4,
        fault: |r, round| match round {
            3 => {
                Fault::SlowSync { target: select(r, Role::All), milliseconds: r.between(500, 1000) }
            }
            _ => Fault::SlowSync { target: select(r, ROLES[round]), milliseconds: 2000 },
        },
        ..AUDITED
    },
    Plan {
        name: "partial-hung-sync",
        description: "fsync hangs",
        fault: |r, round| Fault::HungSync { target: select(r, ROLES[round]) },
        ..AUDITED
    },
    Plan {
        name: "partial-hung-reads",
        description: "reads of the data directory hang",
        fault: |r, round| Fault::HungReads { target: select(r, ROLES[round]) },
        ..AUDITED
    },
    Plan {
        name: "partial-full-disk",
        description: "less than half of the disk reserve is free",
        fault: |r, round| Fault::FullDisk { target: select(r, ROLES[round]), left: 20 << 20 },
        ..AUDITED
    },
    Plan {
        name: "partial-mtu",
        description: "links drop large packets, finally only between two followers",
        audits: 4,
        fault: |r, round| Fault::Filter {
            target: select(r, ROLES[round]),
            dropped: Dropped::LargePackets,
        },
        ..AUDITED
    },
    Plan {
        name: "partial-firewall",
        description: "links keep open connections and drop new ones",
        audits: 4,
        fault: |r, round| Fault::Filter {
            target: select(r, ROLES[round]),
            dropped: Dropped::NewConnections,
        },
        ..AUDITED
    },
    Plan {
        name: "partial-one-way",
        description: "one replica's new connections fail in one direction, and finally all its calls",
        audits: 4,
        fault: |r, round| Fault::Filter {
            target: select(r, ROLES[round % 2]),
            dropped: [Dropped::NewInbound, Dropped::NewOutbound, Dropped::OutboundCalls]
                [round.min(2)],
        },
        ..AUDITED
    },
    Plan {
        name: "partial-deep-queue",
        description: "a follower catches up over links of 20 Mbit/s with deep queues",
        // A follower that fails a second time rightly lowers the tolerance for longer.
        audits: 1,
        fault: |r, _| Fault::SlowCatchUp { target: select(r, Role::Follower), delay_ms: 50 },
        ..AUDITED
    },
    Plan {
        name: "partial-restore",
        description: "one, two and all disks are restored from snapshots of different times",
        audits: 4,
        fault: |r, round| Fault::Restore {
            disks: [1, 2, 7, 7][round],
            apart_ms: [500, 500, 100, 6000][round] + r.below(300),
        },
        ..AUDITED
    },
    Plan {
        name: "partial-dns-error",
        description: "lookups of the peers' names fail",
        fault: |r, round| Fault::DnsError { target: select(r, ROLES[round]) },
        ..AUDITED
    },
    Plan {
        name: "partial-hung-dns",
        description: "lookups of the peers' names hang",
        fault: |r, round| Fault::HungDns { target: select(r, ROLES[round]) },
        ..AUDITED
    },
];
