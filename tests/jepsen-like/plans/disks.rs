//! Plans with disk faults: full, failing, hung, without power, or corrupt.

use super::{DEFAULTS, Plan, corrupt, select};
use crate::disk::corrupt::Part;
use crate::nemesis::Fault;
use crate::nemesis::targets::Role;

pub(super) const ALL: &[Plan] = &[
    Plan {
        name: "power-cut-any",
        description: "a power cut of one replica",
        fault: |r, _| Fault::PowerCut { target: select(r, Role::Any) },
        ..DEFAULTS
    },
    Plan {
        name: "power-cut-majority",
        description: "a power cut of a majority that includes the leader",
        fault: |r, _| Fault::PowerCut { target: select(r, Role::Majority) },
        changes_leader: true,
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "power-cut-all",
        description: "a power cut of all replicas at once",
        hold_ms: (0, 1500),
        fault: |r, _| Fault::PowerCut { target: select(r, Role::All) },
        changes_leader: true,
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "full-disk",
        description: "the disk of one replica has no space left",
        hold_ms: (2000, 5000),
        fault: |r, _| Fault::FullDisk { target: select(r, Role::Any), left: 0 },
        ..DEFAULTS
    },
    Plan {
        name: "full-disk-leader",
        description: "the disk of the leader has no space left",
        hold_ms: (2000, 5000),
        fault: |r, _| Fault::FullDisk { target: select(r, Role::Leader), left: 0 },
        changes_leader: true,
        ..DEFAULTS
    },
    Plan {
        name: "full-disk-all",
        description: "no disk has any space left",
        hold_ms: (2000, 4000),
        fault: |r, _| Fault::FullDisk { target: select(r, Role::All), left: 0 },
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "disk-stays-full",
        description: "a disk stays full, whatever is freed, while another replica is down",
        hold_ms: (8000, 12_000),
        fault: |r, round| {
            let role = if round.is_multiple_of(2) { Role::Leader } else { Role::Follower };
            Fault::DiskStaysFull { target: select(r, role) }
        },
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "delete-data-dir",
        description: "the data directory of a running replica is deleted, and it starts with an empty disk",
        hold_ms: (0, 2000),
        gap_ms: (3500, 5000),
        fault: |r, _| Fault::DeleteDataDir { target: select(r, Role::Any) },
        sends_snapshot: true,
        ..DEFAULTS
    },
    Plan {
        name: "read-error",
        description: "kill -9 of one replica or all, and a read of the log that fails once at the next start",
        hold_ms: (0, 1500),
        fault: |r, round| {
            let role = if round.is_multiple_of(2) { Role::All } else { Role::Any };
            Fault::ReadError { target: select(r, role), after: r.between(0, 7) }
        },
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "sync-error",
        description: "fsync fails on the leader",
        fault: |r, _| Fault::SyncError { target: select(r, Role::Leader) },
        changes_leader: true,
        ..DEFAULTS
    },
    Plan {
        name: "slow-sync",
        description: "fsync takes up to 400 ms longer on the leader",
        hold_ms: (3000, 6000),
        fault: |r, _| {
            let milliseconds = r.between(50, 400);
            Fault::SlowSync { target: select(r, Role::Leader), milliseconds }
        },
        ..DEFAULTS
    },
    Plan {
        name: "slow-disk",
        description: "20 writes a second on the leader's disk",
        hold_ms: (3000, 6000),
        fault: |r, _| Fault::SlowDisk { target: select(r, Role::Leader), writes: 20 },
        ..DEFAULTS
    },
    Plan {
        name: "hung-disk",
        description: "the leader's disk blocks all writes for up to 8 s",
        hold_ms: (3000, 8000),
        fault: |r, _| Fault::HungDisk { target: select(r, Role::Leader) },
        ..DEFAULTS
    },
    Plan {
        name: "wipe",
        description: "a replica starts with an empty disk",
        hold_ms: (0, 2000),
        gap_ms: (3500, 5000),
        fault: |r, _| Fault::Wipe { target: select(r, Role::Any) },
        sends_snapshot: true,
        ..DEFAULTS
    },
    Plan {
        name: "old-disk",
        description: "a replica starts with an older copy of its disk",
        hold_ms: (2500, 4000),
        gap_ms: (4000, 6000),
        fault: |r, _| Fault::OldDisk { target: select(r, Role::Any) },
        ..DEFAULTS
    },
    Plan {
        name: "corrupt-log",
        description: "a stopped replica's log is corrupted or truncated",
        hold_ms: (100, 1500),
        gap_ms: (3000, 5000),
        fault: |r, round| corrupt(r, Part::Log, round),
        ..DEFAULTS
    },
    Plan {
        name: "corrupt-state",
        description: "a stopped replica's state database is corrupted or truncated",
        hold_ms: (100, 1500),
        gap_ms: (3000, 5000),
        fault: |r, round| corrupt(r, Part::State, round),
        ..DEFAULTS
    },
    Plan {
        name: "corrupt-snap-file",
        description: "a stopped replica's snapshot is corrupted or truncated",
        hold_ms: (100, 1500),
        gap_ms: (3000, 5000),
        fault: |r, round| corrupt(r, Part::Snapshots, round),
        ..DEFAULTS
    },
    Plan {
        name: "corrupt-snapshot",
        description: "each snapshot is corrupted in transit to a replica with an empty disk",
        hold_ms: (2500, 4000),
        gap_ms: (4000, 6000),
        fault: |r, _| Fault::CorruptSnapshot { target: select(r, Role::Follower) },
        sends_snapshot: true,
        ..DEFAULTS
    },
];
