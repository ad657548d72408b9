//! Unit tests of the runner that need no replica process.

use std::collections::BTreeSet;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use super::Failed;
use crate::checkers::StatusSample;
use crate::disk::corrupt::{Corruption, Part, corrupt};
use crate::nemesis::corrupt::check_rejection;
use crate::nemesis::partition::minority;
use crate::net::{Cut, alter};
use crate::plans;
use crate::replica::{self, PANIC};
use crate::schedule::Schedule;
use crate::watch::leader_changes;
use crate::workload::Kind;

fn ensure(holds: bool, what: impl FnOnce() -> String) -> Result<(), Failed> {
    if holds { Ok(()) } else { Err(what()) }
}

/// Schedules are determined by their seed, and round-trip through JSON.
pub(super) fn schedules() -> Result<(), Failed> {
    let names: BTreeSet<&str> = plans::all().iter().map(|plan| plan.name).collect();
    ensure(names.len() == plans::all().len(), || "two nemeses have the same name".to_owned())?;
    for plan in plans::all() {
        let made = |seed| Schedule::new(plan, Kind::Mix, seed, 20, plan.replicas);
        let (one, again) = (made(7), made(7));
        ensure(one == again, || format!("{} differs for the same seed", plan.name))?;
        ensure(!one.steps.is_empty(), || format!("{} has no steps", plan.name))?;
        ensure(one.steps.is_sorted_by_key(|step| step.at_ms), || {
            format!("{} has unsorted steps", plan.name)
        })?;
        ensure(one.steps != made(8).steps, || format!("{} ignores the seed", plan.name))?;
        let stored = serde_json::to_string(&one).map_err(|err| err.to_string())?;
        let read: Schedule = serde_json::from_str(&stored).map_err(|err| err.to_string())?;
        ensure(read == one, || format!("{} reads back as {read:?}", plan.name))?;
    }
    Ok(())
}

/// `minority` finds the replicas without two-way links to a majority.
pub(super) fn minorities() -> Result<(), Failed> {
    let link = |from, to| Cut::Link { from, to };
    let isolated = [link(0, 1), link(1, 0), link(0, 2), link(2, 0)];
    let no_egress = [link(0, 1), link(0, 2)];
    let bridge = [link(0, 1), link(1, 0)];
    let apart: Vec<Cut> = (0..3).flat_map(|a| (0..3).map(move |b| link(a, b))).collect();
    for (cuts, expected) in [
        (&isolated[..], vec![0]),
        (&no_egress, vec![0]),
        (&bridge, vec![]),
        (&apart, vec![0, 1, 2]),
        (&[Cut::Clients { to: 0 }], vec![]),
    ] {
        let found = minority(cuts, 3);
        ensure(found == expected, || format!("{cuts:?}: {found:?}, not {expected:?}"))?;
    }
    Ok(())
}

/// The sum over a packet with its checksum is all ones, for segments of even and odd length.
pub(super) fn checksums() -> Result<(), Failed> {
    for length in [20, 21, 64, 1447] {
        let mut packet: Vec<u8> =
            (0..20 + length).map(|n| u8::try_from(n % 251).unwrap()).collect();
        packet[0] = 0x45;
        alter::set_checksum(&mut packet);
        // The receiver sums the addresses, protocol, length and segment.
        let mut all = packet[12..20].to_vec();
        all.extend([0, 6]);
        all.extend(u16::try_from(length).unwrap().to_be_bytes());
        all.extend(&packet[20..]);
        all.resize(all.len().next_multiple_of(2), 0);
        let words = all.chunks(2).map(|word| u64::from(word[0]) << 8 | u64::from(word[1]));
        let mut sum: u64 = words.sum();
        while sum > 0xffff {
            sum = (sum & 0xffff) + (sum >> 16);
        }
        ensure(sum == 0xffff, || format!("{length} bytes add up to {sum:x}"))?;
    }
    Ok(())
}

/// `Part::LogEnd` corrupts only the last used bytes of the newest file, and never an empty file.
pub(super) fn corruption() -> Result<(), Failed> {
    let dir = tempfile::tempdir().map_err(|err| err.to_string())?;
    let log = dir.path().join("raft-log");
    std::fs::create_dir(&log).map_err(|err| err.to_string())?;
    let write = |name: &str, bytes: &[u8]| {
        std::fs::write(log.join(name), bytes).map_err(|err| err.to_string())
    };
    let read = |name: &str| std::fs::read(log.join(name)).map_err(|err| err.to_string());
    // The newest file has preallocated space.
    let newest = [vec![7; 100_000], vec![0; 50_000]].concat();
    for draw in 0..50 {
        for kind in [Corruption::BitFlip, Corruption::ZeroedPage, Corruption::CutTail] {
            write("1.raftlog", &[7; 9000])?;
            write("2.raftlog", &newest)?;
            write("2.rewrite", &[7; 9000])?;
            let done = corrupt(dir.path(), Part::LogEnd, kind, draw);
            ensure(done.is_some(), || format!("{kind:?} did nothing"))?;
            let after = read("2.raftlog")?;
            let same = newest.iter().zip(&after).take_while(|(a, b)| a == b).count();
            ensure((79_000..100_000).contains(&same), || format!("{kind:?} at {same}"))?;
            let others = [read("1.raftlog")?, read("2.rewrite")?].concat();
            ensure(others == vec![7; 18_000], || format!("{kind:?} in another file"))?;
        }
    }
    write("2.raftlog", &[0; 9000])?;
    let none = corrupt(dir.path(), Part::LogEnd, Corruption::BitFlip, 1);
    ensure(none.is_none(), || format!("an empty log was corrupted: {none:?}"))
}

/// Only panics that no fault explains are reported, found by the panic hook's message.
pub(super) fn panics() -> Result<(), Failed> {
    let hook = include_str!("../../../src/telemetry/panic.rs");
    ensure(hook.contains(PANIC), || "the panic hook's message has changed".to_owned())?;
    let line = |panic: &str| {
        format!("ts=2026-12-17T19:23:13Z level=error caller=a.rs:1 msg=\"{PANIC}\" panic={panic}")
    };
    let output = [
        line(r#""failpoint snapshot-rename-after panic" thread=tokio-rt-worker"#),
        line(r#""called `Result::unwrap()` on an `Err` value: Custom { error: \"fdatasync\" }""#),
        line(r#""index out of bounds" thread=raft-log"#),
        "--- exited: signal: 6 (SIGABRT)".to_owned(),
    ];
    let log = output.join("\n");
    let found: Vec<&str> = replica::panics(&log).collect();
    ensure(found == [output[2].as_str()], || format!("{found:?}"))
}

/// A replica that rejects its disk must log why and exit with 1, unless another fault keeps it down.
pub(super) fn disk_rejections() -> Result<(), Failed> {
    let (rejected, killed) = (ExitStatus::from_raw(1 << 8), ExitStatus::from_raw(9));
    for (kept_down, output, ended, expected) in [
        (false, "level=error", rejected, 0),
        (false, "level=info", rejected, 1),
        (false, "level=error", killed, 1),
        (true, "", killed, 0),
    ] {
        let found = check_rejection(kept_down, output, Some(ended));
        ensure(found.len() == expected, || format!("{output:?}, {ended}: {found:?}"))?;
    }
    Ok(())
}

/// A reelection in a later term counts as a leader change; a leaderless term does not.
pub(super) fn leaders() -> Result<(), Failed> {
    let seen = |led: &[(u64, &str)]| {
        let sample = |&(term, leader): &(u64, &str)| StatusSample {
            term,
            leader: leader.to_owned(),
            ..StatusSample::default()
        };
        leader_changes(&led.iter().map(sample).collect::<Vec<_>>())
    };
    for (led, expected) in [
        (&[][..], 0),
        (&[(1, "a"), (1, "a"), (2, "")], 0),
        (&[(1, "a"), (2, "b"), (1, "a")], 1),
        (&[(1, "a"), (3, "a")], 1),
    ] {
        let found = seen(led);
        ensure(found == expected, || format!("{led:?}: {found}, not {expected}"))?;
    }
    Ok(())
}
