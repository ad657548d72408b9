//! Plans that kill, stop, pause or throttle processes, or shift their clocks.

use super::{DEFAULTS, Plan, select};
use crate::nemesis::Fault;
use crate::nemesis::targets::Role;

pub(super) const ALL: &[Plan] = &[
    Plan {
        name: "kill-leader",
        description: "kill -9 of the leader",
        hold_ms: (0, 3000),
        fault: |r, _| Fault::Kill { target: select(r, Role::Leader) },
        changes_leader: true,
        ..DEFAULTS
    },
    Plan {
        name: "kill-any",
        description: "kill -9 of any replica",
        hold_ms: (0, 5000),
        ..DEFAULTS
    },
    Plan {
        name: "kill-majority",
        description: "kill -9 of a majority that includes the leader",
        fault: |r, _| Fault::Kill { target: select(r, Role::Majority) },
        changes_leader: true,
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "kill-all",
        description: "kill -9 of all replicas at once",
        hold_ms: (0, 2000),
        fault: |r, _| Fault::Kill { target: select(r, Role::All) },
        changes_leader: true,
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "pause-leader",
        description: "SIGSTOP of the leader, SIGCONT later",
        hold_ms: (200, 4000),
        fault: |r, _| Fault::Pause { target: select(r, Role::Leader) },
        changes_leader: true,
        ..DEFAULTS
    },
    Plan {
        name: "pause-any",
        description: "SIGSTOP of any replica, SIGCONT later",
        hold_ms: (200, 5000),
        fault: |r, _| Fault::Pause { target: select(r, Role::Any) },
        ..DEFAULTS
    },
    Plan {
        name: "rolling",
        description: "a rolling restart with SIGTERM",
        hold_ms: (0, 100),
        fault: |_, _| Fault::Rolling,
        changes_leader: true,
        ..DEFAULTS
    },
    Plan {
        name: "stop-leader",
        description: "SIGTERM to the leader",
        fault: |_, _| Fault::StopLeader,
        changes_leader: true,
        ..DEFAULTS
    },
    Plan {
        name: "transfer",
        description: "leadership is transferred",
        hold_ms: (0, 500),
        gap_ms: (500, 2500),
        fault: |_, _| Fault::Transfer,
        changes_leader: true,
        ..DEFAULTS
    },
    Plan {
        name: "cpu",
        description: "8 percent of one CPU for the leader",
        hold_ms: (3000, 6000),
        fault: |r, _| Fault::Cpu { target: select(r, Role::Leader), percent: 8 },
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "memory",
        description: "no more than 1 MiB of new memory for one replica; the kernel kills it at the limit",
        hold_ms: (4000, 7000),
        fault: |r, _| Fault::Memory { target: select(r, Role::Any), mebibytes: 1 },
        stays_available: false,
        ..DEFAULTS
    },
    Plan {
        name: "clock-jump",
        description: "the leader's wall clock is off by up to an hour",
        fault: |r, round| Fault::Clock {
            target: select(r, Role::Leader),
            milliseconds: [3_600_000, -3_600_000, 30_000, -30_000][round % 4],
        },
        leader_changes_max: Some(0),
        ..DEFAULTS
    },
    Plan {
        name: "clock-flap",
        description: "wall clocks that are off by less than half a second, alternately ahead and behind",
        hold_ms: (100, 600),
        gap_ms: (0, 100),
        lanes: 2,
        fault: |r, round| {
            let off = i64::try_from(r.between(50, 450)).unwrap();
            let milliseconds = if round.is_multiple_of(2) { off } else { -off };
            Fault::Clock { target: select(r, Role::Any), milliseconds }
        },
        leader_changes_max: Some(0),
        stays_available: false,
        ..DEFAULTS
    },
];
