//! Plans with membership changes, failpoint crashes, and overlapping faults.

use super::{NEVER_MS, PLAIN, Plan, aim};
use crate::nemesis::Fault;
use crate::nemesis::whom::Whom;
use crate::places;

pub(super) const ALL: &[Plan] = &[
    Plan {
        name: "member-remove",
        about: "a member is removed, and joins again with an empty disk",
        gap_ms: (2000, 3000),
        fault: |r, round| {
            let whom = if round.is_multiple_of(2) { Whom::Leader } else { Whom::Any };
            Fault::Remove { aim: aim(r, whom) }
        },
        sends_snapshot: true,
        ..PLAIN
    },
    Plan {
        name: "member-add",
        about: "another replica joins, and is removed again",
        gap_ms: (2000, 3000),
        fault: |_, _| Fault::Add,
        sends_snapshot: true,
        ..PLAIN
    },
    Plan {
        name: "member-replace",
        about: "another replica replaces a permanently lost one",
        gap_ms: (2000, 3000),
        fault: |r, _| Fault::Replace { aim: aim(r, Whom::Any) },
        sends_snapshot: true,
        ..PLAIN
    },
    Plan {
        name: "rolling-wipe",
        about: "a rolling restart, then a replica with an empty disk, in turns",
        hold_ms: (0, 1000),
        gap_ms: (2500, 4000),
        fault: |r, round| {
            let aim = aim(r, Whom::Any);
            if round.is_multiple_of(2) { Fault::Rolling } else { Fault::Wipe { aim } }
        },
        moves_lead: true,
        sends_snapshot: true,
        ..PLAIN
    },
    Plan {
        name: "crash-places",
        about: "a crash at a failpoint, and a power cut",
        hold_ms: (0, 1000),
        fault: |r, round| {
            let (place, empty_disk) = places::ALL[round % places::ALL.len()];
            let whom = match place {
                // A restarted leader saves a vote when it follows its successor.
                "vote-save-before" | "vote-save-after" => Whom::Leader,
                // Only a follower forwards, and a restarted leader may be reelected at once.
                "forward-before" | "forward-after" => Whom::Follower,
                // Only the leader reaches this failpoint, and any replica may become the leader.
                "respond" => Whom::All,
                _ => Whom::Any,
            };
            Fault::PowerCutAt { aim: aim(r, whom), place: place.to_owned(), empty_disk }
        },
        goes_on: false,
        ..PLAIN
    },
    Plan {
        name: "crash-in-change",
        about: "the leader crashes while it applies a membership change, and its power fails",
        hold_ms: (0, 1000),
        gap_ms: (3500, 5000),
        fault: |_, _| Fault::PowerCutInChange,
        moves_lead: true,
        goes_on: false,
        ..PLAIN
    },
    Plan {
        name: "crash-first-start",
        about: "all replicas crash at a failpoint during bootstrap, then the power fails",
        hold_ms: (0, 100),
        gap_ms: (NEVER_MS, NEVER_MS + 1),
        fault: |_, round| {
            let place = places::FIRST[round % places::FIRST.len()].to_owned();
            Fault::FirstStart { place }
        },
        goes_on: false,
        ..PLAIN
    },
    Plan {
        name: "chaos",
        about: "faults of all kinds, overlapping",
        hold_ms: (300, 4000),
        gap_ms: (500, 3000),
        lanes: 3,
        fault: |random, _| {
            let plan = *random.pick(&super::overlapping());
            let round = usize::try_from(random.next() % 64).unwrap();
            (plan.fault)(random, round)
        },
        moves_lead: true,
        goes_on: false,
        ..PLAIN
    },
];
