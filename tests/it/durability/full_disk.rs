//! A disk that fills up and is freed again: pushes are refused meanwhile, and nothing is lost.

use std::time::{Duration, Instant};

use super::disk::Disk;
use super::load::Book;
use super::{FLAGS, check, push_some, pushed, skip};
use crate::harness::process::{PATIENCE, Server};
use crate::harness::{eventually, say};
use crate::support::disk::{fill, free_bytes};

#[test]
#[ignore = "needs root"]
fn a_full_disk_refuses_pushes_until_it_is_freed() {
    let Some(disk) = Disk::new(192) else {
        return skip("root and loop mounts");
    };
    let server = Server::gate_in(&disk.folder, FLAGS);
    let book = push_some(&server, Book::default(), 20).finish();

    let filler = disk.folder.join("filler");
    fill(&filler, 0).unwrap();
    let refusal = eventually(PATIENCE, "a refusal", || {
        let answer = server.send("PUT", "/metrics/job/one_too_many", "x 1\n");
        (answer.status != 200).then_some(answer)
    });
    assert_eq!(refusal.status, 507, "{}", refusal.text());
    assert!(refusal.text().contains("--limits.disk-free-bytes"), "{}", refusal.text());
    check(&server, &book);
    // Nobody else could take the scrapes and the deletes.
    let ready = server.send("GET", "/-/ready?verbose", "");
    assert_eq!(ready.status, 200, "{}", ready.text());
    assert!(
        ready.text().contains("no voter has enough free disk space for pushes"),
        "{}",
        ready.text()
    );
    assert_eq!(server.send("GET", "/-/healthy", "").status, 200);

    std::fs::remove_file(&filler).unwrap();
    eventually(PATIENCE, "pushes to be taken again", || {
        (server.send("PUT", "/metrics/job/again", "x 1\n").status == 200).then_some(())
    });
    let book = push_some(&server, book, 20).finish();
    check(&server, &book);
}

#[test]
#[ignore = "needs root"]
fn a_disk_that_fills_up_under_load_loses_nothing() {
    let Some(disk) = Disk::new(192) else {
        return skip("root and loop mounts");
    };
    // Without the reserve, the log itself meets the end of the disk.
    let flags = ["--limits.disk-free-bytes=0", "--storage.snapshot-entries=300"];
    let mut server = Server::gate_in(&disk.folder, &flags);
    let load = push_some(&server, Book::default(), 20);
    let filler = disk.folder.join("filler");
    fill(&filler, 0).unwrap();
    // Either it goes on in the space that it has, or it stops; it never promises what it can't keep.
    let before = load.acknowledged();
    eventually(PATIENCE, "the end of the disk, or more pushes", || {
        (server.has_stopped() || load.acknowledged() > before + 100).then_some(())
    });
    server.kill();
    let book = load.finish();
    std::fs::remove_file(&filler).unwrap();
    let server = Server::gate_in(&disk.folder, FLAGS);
    check(&server, &book);
}

#[test]
#[ignore = "needs root"]
fn a_push_that_would_use_up_the_reserve_is_refused() {
    let Some(disk) = Disk::new(192) else {
        return skip("root and loop mounts");
    };
    let folder = &disk.folder;
    drop(Server::gate_in(folder, FLAGS));
    let reserve = free_bytes(folder) - 24 * MIB;
    let reserve = format!("--limits.disk-free-bytes={reserve}");
    let server = Server::gate_in(folder, &[&reserve]);
    assert_eq!(server.send("PUT", "/metrics/job/small", "a 1\n").status, 200);
    let before = pushed(&server);

    let refusal = server.send("PUT", "/metrics/job/large", &incompressible(32));
    assert_eq!(refusal.status, 507, "{}", refusal.text());
    assert!(refusal.text().contains("--limits.disk-free-bytes"), "{}", refusal.text());
    assert_eq!(pushed(&server), before);
    // It was refused for its size: the disk has room, and a smaller one is taken.
    assert_eq!(server.send("GET", "/-/ready", "").status, 200);
    assert_eq!(server.send("PUT", "/metrics/job/large", &incompressible(2)).status, 200);
    let before = pushed(&server);
    drop(server);
    assert_eq!(pushed(&Server::gate_in(folder, FLAGS)), before);
}

/// Each of them alone would fit; all together they would not.
#[test]
#[ignore = "needs root"]
fn pushes_that_would_use_up_the_disk_together_are_refused() {
    let Some(disk) = Disk::new(192) else {
        return skip("root and loop mounts");
    };
    let folder = &disk.folder;
    let mut server = Server::gate_in(folder, FLAGS);
    fill(&folder.join("filler"), 32 * MIB).unwrap();
    eventually(PATIENCE, "the space to be noticed", || {
        server.metric("quorumgate_disk_free_bytes").filter(|free| *free < 40e6)
    });
    let body = incompressible(8);
    let answers: Vec<u16> = std::thread::scope(|scope| {
        let push = |n: usize| server.send("PUT", &format!("/metrics/job/j/n/{n}"), &body).status;
        let clients: Vec<_> = (0..12).map(|n| scope.spawn(move || push(n))).collect();
        clients.into_iter().map(|client| client.join().unwrap()).collect()
    });
    assert!(answers.iter().all(|status| [200, 507].contains(status)), "{answers:?}");
    assert!(answers.contains(&200) && answers.contains(&507), "{answers:?}");
    assert!(!server.has_stopped());
    let before = pushed(&server);
    for (n, status) in answers.iter().enumerate() {
        let series = format!("big{{instance=\"\",job=\"j\",n=\"{n}\",x=\"");
        assert_eq!(before.0.contains(&series), *status == 200, "push {n}");
    }
    server.kill();
    assert_eq!(pushed(&Server::gate_in(folder, FLAGS)), before);
}

#[test]
#[ignore = "needs root"]
fn a_snapshot_that_does_not_fit_waits_for_space() {
    let Some(disk) = Disk::new(192) else {
        return skip("root and loop mounts");
    };
    let folder = &disk.folder;
    let mut server = Server::gate_in(folder, &[FLAGS[1]]);
    // Of many groups: the state database rewrites large items more often than there is space for.
    let body = incompressible(1);
    for n in 0..16 {
        for m in 0..16 {
            let value = &body[n * 50_000 + m + 8..][..60_000];
            let push = format!("/metrics/job/large/n/{n}/m/{m}");
            let answer = server.send("PUT", &push, &format!("big{{x=\"{value}\"}} 1\n"));
            assert_eq!(answer.status, 200, "{}", answer.text());
        }
    }
    // Stopped, so that the state database is not written while the disk fills up.
    server.signal("TERM");
    assert!(server.wait().success());
    let filler = folder.join("filler");
    fill(&filler, 24 * MIB).unwrap();
    let server = Server::gate_in(folder, &["--storage.snapshot-entries=300", FLAGS[1]]);
    eventually(PATIENCE, "the space to be noticed", || {
        server.metric("quorumgate_disk_free_bytes").filter(|free| *free < 30e6)
    });

    let push = |n: u32| {
        let answer = server.send("PUT", "/metrics/job/small", &format!("a {n}\n"));
        assert_eq!(answer.status, 200, "{}", answer.text());
    };
    // The state database goes first, and what it leaves is enough for a snapshot.
    push(0);
    eventually(PATIENCE, "the state database to be left out", || {
        server.metric("quorumgate_state_db_up").filter(|up| *up == 0.0)
    });
    let more = folder.join("more");
    fill(&more, 24 * MIB).unwrap();
    let held_back = "no disk space for a snapshot";
    (1..200).for_each(push);
    server.until_said(held_back);
    (200..400).for_each(push);
    assert_eq!(server.metric("quorumgate_snapshot_last_bytes"), None);
    assert!(
        server.send("GET", "/metrics", "").text().contains("a{instance=\"\",job=\"small\"} 399\n")
    );
    assert_eq!(server.send("GET", "/-/ready", "").status, 200);

    std::fs::remove_file(filler).unwrap();
    std::fs::remove_file(more).unwrap();
    let bytes =
        eventually(PATIENCE, "the snapshot", || server.metric("quorumgate_snapshot_last_bytes"));
    assert!(bytes > 15e6, "{bytes}");
    assert_eq!(server.stderr().matches(held_back).count(), 1, "{}", server.stderr());
    let before = pushed(&server);
    drop(server);
    assert_eq!(pushed(&Server::gate_in(folder, FLAGS)), before);
}

/// A client can be faster than the clean-up.
fn push_when_there_is_room(server: &Server, body: &str, n: usize) {
    let answer = eventually(PATIENCE, &format!("room for push {n}"), || {
        Some(server.send("PUT", "/metrics/job/large", body)).filter(|it| it.status != 507)
    });
    assert_eq!(answer.status, 200, "push {n}: {}", answer.text());
}

#[test]
#[ignore = "needs root"]
fn a_log_that_has_reached_the_reserve_without_a_snapshot_makes_room_by_itself() {
    let Some(disk) = Disk::new(256) else {
        return skip("root and loop mounts");
    };
    let (server, body) = (Server::gate_in(&disk.folder, &[FLAGS[1]]), incompressible(2));
    (0..25).for_each(|n| push_when_there_is_room(&server, &body, n));
    assert_eq!(server.metric("quorumgate_snapshot_last_bytes"), None);
    drop(server);
    // More than the state database can give back.
    let reserve = format!("--limits.disk-free-bytes={}", free_bytes(&disk.folder) + 15 * MIB);
    let server = Server::gate_in(&disk.folder, &[&reserve]);
    eventually(PATIENCE, "the log to shrink", || {
        server.metric("quorumgate_log_bytes").filter(|bytes| *bytes < 32e6)
    });
    push_when_there_is_room(&server, "a 1\n", 25);
}

/// The log is given back what was purged without a byte that is written for it.
#[test]
#[ignore = "needs root"]
fn large_pushes_go_on_for_ever_on_a_nearly_full_disk() {
    let Some(disk) = Disk::new(256) else {
        return skip("root and loop mounts");
    };
    let folder = &disk.folder;
    // Too little for the log between two snapshots of their usual time.
    fill(&folder.join("filler"), 81 * MIB).unwrap();
    let flags = [FLAGS[1]];
    let server = Server::gate_in(folder, &flags);
    let (body, mut least) = (incompressible(2), u64::MAX);
    for n in 0..100 {
        push_when_there_is_room(&server, &body, n);
        least = least.min(free_bytes(folder));
    }
    say(&format!("200 MiB of pushes left at least {} MiB free", least / MIB));
    let before = pushed(&server);
    drop(server);
    assert_eq!(pushed(&Server::gate_in(folder, &flags)), before);
}

/// Small changes beside large values: what the state database writes for them must leave the log
/// its reserve.
#[test]
#[ignore = "needs root"]
fn the_state_database_leaves_the_log_its_reserve() {
    let Some(disk) = Disk::new(192) else {
        return skip("root and loop mounts");
    };
    let folder = &disk.folder;
    let mut server = Server::gate_in(folder, FLAGS);
    let large = server.send("PUT", "/metrics/job/large", &incompressible(16));
    assert_eq!(large.status, 200, "{}", large.text());
    server.signal("TERM");
    assert!(server.wait().success());
    let filler = folder.join("filler");
    fill(&filler, 24 * MIB).unwrap();
    let server = Server::gate_in(folder, FLAGS);
    eventually(PATIENCE, "the space to be noticed", || {
        server.metric("quorumgate_disk_free_bytes").filter(|free| *free < 30e6)
    });
    // Over several of its writes.
    let end = Instant::now() + Duration::from_secs(4);
    for n in 0.. {
        let answer = server.send("PUT", "/metrics/job/small", &format!("a {n}\n"));
        assert_eq!(answer.status, 200, "{}", answer.text());
        assert!(free_bytes(folder) >= 8 * MIB, "{} bytes are free", free_bytes(folder));
        if Instant::now() > end {
            break;
        }
    }
    let before = pushed(&server);
    drop(server);
    std::fs::remove_file(filler).unwrap();
    assert_eq!(pushed(&Server::gate_in(folder, FLAGS)), before);
}

pub(crate) const MIB: u64 = 1 << 20;

/// A push of so many mebibytes, which no compression makes smaller.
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
