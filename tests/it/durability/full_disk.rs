//! A disk that fills up and is freed again: pushes are rejected meanwhile, and no data is lost.

use std::time::{Duration, Instant};

use super::disk::Disk;
use super::load::Ledger;
use super::{FLAGS, check, exposed_state, push_some, skip};
use crate::harness::process::{Server, WAIT_TIMEOUT};
use crate::harness::{eventually, print_uncaptured};
use crate::support::disk::{fill, free_bytes};

#[test]
#[ignore = "needs root"]
fn a_full_disk_rejects_pushes_until_space_is_freed() {
    let Some(disk) = Disk::new(192) else {
        return skip("root and loop mounts");
    };
    let server = Server::start_in(&disk.dir, FLAGS);
    let ledger = push_some(&server, Ledger::default(), 20).finish();

    let filler = disk.dir.join("filler");
    fill(&filler, 0).unwrap();
    let rejection = eventually(WAIT_TIMEOUT, "a rejected push", || {
        let response = server.send("PUT", "/metrics/job/one_too_many", "x 1\n");
        (response.status != 200).then_some(response)
    });
    assert_eq!(rejection.status, 507, "{}", rejection.text());
    assert!(rejection.text().contains("--limits.disk-free-bytes"), "{}", rejection.text());
    check(&server, &ledger);
    // The replica stays ready, because no other one could serve scrapes and deletes.
    let ready = server.send("GET", "/-/ready?verbose", "");
    assert_eq!(ready.status, 200, "{}", ready.text());
    assert!(
        ready.text().contains("no voter has enough free disk space for pushes"),
        "{}",
        ready.text()
    );
    assert_eq!(server.send("GET", "/-/healthy", "").status, 200);

    std::fs::remove_file(&filler).unwrap();
    server.until_status("PUT", "/metrics/job/again", "x 1\n", 200);
    let ledger = push_some(&server, ledger, 20).finish();
    check(&server, &ledger);
}

#[test]
#[ignore = "needs root"]
fn a_disk_that_fills_up_under_load_loses_nothing() {
    let Some(disk) = Disk::new(192) else {
        return skip("root and loop mounts");
    };
    // Without the reserve, the log's own writes fail with ENOSPC.
    let flags = ["--limits.disk-free-bytes=0", "--storage.snapshot-entries=300"];
    let mut server = Server::start_in(&disk.dir, &flags);
    let load = push_some(&server, Ledger::default(), 20);
    let filler = disk.dir.join("filler");
    fill(&filler, 0).unwrap();
    // The replica may continue in allocated space or exit, but must keep every acknowledged push.
    let before = load.acknowledged();
    eventually(WAIT_TIMEOUT, "an exit, or more pushes", || {
        (server.has_exited() || load.acknowledged() > before + 100).then_some(())
    });
    server.kill();
    let ledger = load.finish();
    std::fs::remove_file(&filler).unwrap();
    let server = Server::start_in(&disk.dir, FLAGS);
    check(&server, &ledger);
}

#[test]
#[ignore = "needs root"]
fn a_push_that_would_exhaust_the_reserve_is_rejected() {
    let Some(disk) = Disk::new(192) else {
        return skip("root and loop mounts");
    };
    let dir = &disk.dir;
    drop(Server::start_in(dir, FLAGS));
    let reserve = free_bytes(dir) - 24 * MIB;
    let reserve = format!("--limits.disk-free-bytes={reserve}");
    let server = Server::start_in(dir, &[&reserve]);
    assert_eq!(server.send("PUT", "/metrics/job/small", "a 1\n").status, 200);
    let before = exposed_state(&server);

    let rejection = server.send("PUT", "/metrics/job/large", &incompressible(32));
    assert_eq!(rejection.status, 507, "{}", rejection.text());
    assert!(rejection.text().contains("--limits.disk-free-bytes"), "{}", rejection.text());
    assert_eq!(exposed_state(&server), before);
    // Only its size was the problem: a smaller push is accepted.
    assert_eq!(server.send("GET", "/-/ready", "").status, 200);
    assert_eq!(server.send("PUT", "/metrics/job/large", &incompressible(2)).status, 200);
    let before = exposed_state(&server);
    drop(server);
    assert_eq!(exposed_state(&Server::start_in(dir, FLAGS)), before);
}

/// Each push would fit alone, but not all of them together.
#[test]
#[ignore = "needs root"]
fn concurrent_pushes_that_would_fill_the_disk_are_rejected() {
    let Some(disk) = Disk::new(192) else {
        return skip("root and loop mounts");
    };
    let dir = &disk.dir;
    let mut server = Server::start_in(dir, FLAGS);
    fill(&dir.join("filler"), 32 * MIB).unwrap();
    eventually(WAIT_TIMEOUT, "the space to be noticed", || {
        server.metric("quorumgate_disk_free_bytes").filter(|free| *free < 40e6)
    });
    let body = incompressible(2);
    let statuses: Vec<u16> = std::thread::scope(|scope| {
        let push = |n: usize| server.send("PUT", &format!("/metrics/job/j/n/{n}"), &body).status;
        let clients: Vec<_> = (0..48).map(|n| scope.spawn(move || push(n))).collect();
        clients.into_iter().map(|client| client.join().unwrap()).collect()
    });
    assert!(statuses.iter().all(|status| [200, 507].contains(status)), "{statuses:?}");
    assert!(statuses.contains(&200) && statuses.contains(&507), "{statuses:?}");
    assert!(!server.has_exited());
    let before = exposed_state(&server);
    for (n, status) in statuses.iter().enumerate() {
        let series = format!("big{{instance=\"\",job=\"j\",n=\"{n}\",x=\"");
        assert_eq!(before.0.contains(&series), *status == 200, "push {n}");
    }
    server.kill();
    assert_eq!(exposed_state(&Server::start_in(dir, FLAGS)), before);
}

#[test]
#[ignore = "needs root"]
fn a_snapshot_that_does_not_fit_waits_for_space() {
    let Some(disk) = Disk::new(192) else {
        return skip("root and loop mounts");
    };
    let dir = &disk.dir;
    let mut server = Server::start_in(dir, &[FLAGS[1]]);
    // Use many groups: the state database would run out of space rewriting a few large items.
    let body = incompressible(1);
    for n in 0..16 {
        for m in 0..16 {
            let value = &body[n * 50_000 + m + 8..][..60_000];
            let push = format!("/metrics/job/large/n/{n}/m/{m}");
            let response = server.send("PUT", &push, &format!("big{{x=\"{value}\"}} 1\n"));
            assert_eq!(response.status, 200, "{}", response.text());
        }
    }
    // Stopped, so that the state database is not written while the disk fills up.
    server.signal("TERM");
    assert!(server.wait().success());
    let filler = dir.join("filler");
    fill(&filler, 24 * MIB).unwrap();
    let server = Server::start_in(dir, &["--storage.snapshot-entries=300", FLAGS[1]]);

    let push = |n: u32| {
        let response = server.send("PUT", "/metrics/job/small", &format!("a {n}\n"));
        assert_eq!(response.status, 200, "{}", response.text());
    };
    // The state database is dropped first, which frees enough space for a snapshot. It waits for no push.
    eventually(WAIT_TIMEOUT, "the state database to be dropped", || {
        server.metric("quorumgate_state_db_up").filter(|up| *up == 0.0)
    });
    let more = dir.join("more");
    fill(&more, 24 * MIB).unwrap();
    let held_back = "no disk space for a snapshot";
    (0..200).for_each(push);
    server.wait_for_log(held_back);
    (200..400).for_each(push);
    assert_eq!(server.metric("quorumgate_snapshot_last_bytes"), None);
    assert!(server.get("/metrics").contains("a{instance=\"\",job=\"small\"} 399\n"));
    assert_eq!(server.send("GET", "/-/ready", "").status, 200);

    std::fs::remove_file(filler).unwrap();
    std::fs::remove_file(more).unwrap();
    let bytes = eventually(WAIT_TIMEOUT, "the snapshot", || {
        server.metric("quorumgate_snapshot_last_bytes")
    });
    assert!(bytes > 15e6, "{bytes}");
    assert_eq!(server.stderr().matches(held_back).count(), 1, "{}", server.stderr());
    let before = exposed_state(&server);
    drop(server);
    assert_eq!(exposed_state(&Server::start_in(dir, FLAGS)), before);
}

/// Retries on 507, because a client can be faster than log compaction.
fn push_when_space_is_free(server: &Server, body: &str, n: usize) {
    let response = eventually(WAIT_TIMEOUT, &format!("disk space for push {n}"), || {
        Some(server.send("PUT", "/metrics/job/large", body)).filter(|it| it.status != 507)
    });
    assert_eq!(response.status, 200, "push {n}: {}", response.text());
}

#[test]
#[ignore = "needs root"]
fn a_log_that_reaches_the_reserve_without_a_snapshot_is_compacted() {
    let Some(disk) = Disk::new(256) else {
        return skip("root and loop mounts");
    };
    let (server, body) = (Server::start_in(&disk.dir, &[FLAGS[1]]), incompressible(2));
    (0..25).for_each(|n| push_when_space_is_free(&server, &body, n));
    assert_eq!(server.metric("quorumgate_snapshot_last_bytes"), None);
    drop(server);
    // The shortfall is more than dropping the state database would free.
    let reserve = format!("--limits.disk-free-bytes={}", free_bytes(&disk.dir) + 15 * MIB);
    let server = Server::start_in(&disk.dir, &[&reserve]);
    eventually(WAIT_TIMEOUT, "the log to shrink", || {
        server.metric("quorumgate_log_bytes").filter(|bytes| *bytes < 32e6)
    });
    push_when_space_is_free(&server, "a 1\n", 25);
}

/// The space of compacted entries is freed without writing anything.
#[test]
#[ignore = "needs root"]
fn large_pushes_keep_succeeding_on_a_nearly_full_disk() {
    let Some(disk) = Disk::new(256) else {
        return skip("root and loop mounts");
    };
    let dir = &disk.dir;
    // Too little space for the log at the usual snapshot interval.
    fill(&dir.join("filler"), 81 * MIB).unwrap();
    let flags = [FLAGS[1]];
    let server = Server::start_in(dir, &flags);
    let (body, mut least) = (incompressible(2), u64::MAX);
    for n in 0..100 {
        push_when_space_is_free(&server, &body, n);
        least = least.min(free_bytes(dir));
    }
    print_uncaptured(&format!("200 MiB of pushes left at least {} MiB free", least / MIB));
    let before = exposed_state(&server);
    drop(server);
    assert_eq!(exposed_state(&Server::start_in(dir, &flags)), before);
}

/// Small changes next to large values make the state database write a lot.
#[test]
#[ignore = "needs root"]
fn the_state_database_does_not_consume_the_reserve_of_the_log() {
    let Some(disk) = Disk::new(192) else {
        return skip("root and loop mounts");
    };
    let dir = &disk.dir;
    let mut server = Server::start_in(dir, FLAGS);
    let large = server.send("PUT", "/metrics/job/large", &incompressible(16));
    assert_eq!(large.status, 200, "{}", large.text());
    server.signal("TERM");
    assert!(server.wait().success());
    let filler = dir.join("filler");
    fill(&filler, 24 * MIB).unwrap();
    let server = Server::start_in(dir, FLAGS);
    // Long enough for several flushes of the state database.
    let end = Instant::now() + Duration::from_secs(4);
    for n in 0.. {
        let response = server.send("PUT", "/metrics/job/small", &format!("a {n}\n"));
        assert_eq!(response.status, 200, "{}", response.text());
        assert!(free_bytes(dir) >= 8 * MIB, "{} bytes are free", free_bytes(dir));
        if Instant::now() > end {
            break;
        }
    }
    let before = exposed_state(&server);
    drop(server);
    std::fs::remove_file(filler).unwrap();
    assert_eq!(exposed_state(&Server::start_in(dir, FLAGS)), before);
}

pub(crate) const MIB: u64 = 1 << 20;

/// An incompressible push body of about `mebibytes`.
pub(crate) fn incompressible(mebibytes: usize) -> String {
    const ALPHABET: &[u8; 64] = b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
    let mut state = 1_u64;
    let mut character = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        char::from(ALPHABET[(state >> 58) as usize])
    };
    let mut value = || -> String { (0..1000 << 10).map(|_| character()).collect() };
    (0..mebibytes).map(|_| format!("big{{x=\"{}\"}} 1\n", value())).collect()
}
