//! Expensive log entries do not block reads, and block pushes only where that is unavoidable.

use std::sync::mpsc::sync_channel;

use bytes::Bytes;
use openraft::EntryPayload;
use openraft::vote::RaftLeaderId as _;

use super::cluster::eventually;
use super::{id, push, read_latest, shut_down, soon, start};
use crate::group::change::{Batch, Change, Mutation};
use crate::group::tests::put;
use crate::group::{BatchHeader, GroupStore, StateLimits};
use crate::raft::types::Entry;
use crate::raft::{Command, LastApplied, LeaderId, LogId, Machine};
use crate::telemetry::Metrics;
use crate::time::clock::UnixNanos;

/// A push with too many series to be rehashed inline.
fn large() -> Change {
    put("large", &(0..51_000).map(|n| format!("big{{n=\"{n}\"}} 1\n")).collect::<Vec<_>>().concat())
}

fn batch(index: u64, change: Change) -> Batch {
    Batch::new(UnixNanos(1), StateLimits::default(), vec![Mutation::new(id(index), change)])
}

fn entry(index: u64, batch: Bytes) -> Entry {
    let log_id = LogId::new(LeaderId::new(1, 1).to_committed(), index);
    Entry { log_id, payload: EntryPayload::Normal(Command::from(batch)) }
}

#[test]
fn readers_get_the_state_before_an_expensive_entry_until_it_is_applied() {
    let machine = &Machine::new(GroupStore::new([7; 16]), LastApplied::default(), Metrics::new());
    for (index, change) in [(1, large()), (2, Change::AnnounceHashKey([8; 16]))] {
        machine.apply(&entry(index, batch(index, change).encode())).unwrap();
    }
    let before = machine.digest();
    let mut wipe = batch(3, Change::Wipe);
    wipe.terms = BatchHeader { hash_key: Some([8; 16]), ..wipe.terms };
    let ((has_started, started), (release, released)) = (sync_channel(1), sync_channel::<()>(1));
    std::thread::scope(|scope| {
        // This thread holds the rehash lock that the entry needs, until the test releases it.
        scope.spawn(move || {
            machine.rehash.prepare(|| {
                has_started.send(()).unwrap();
                released.recv().unwrap_err();
                machine.view()
            })
        });
        started.recv().unwrap();
        scope.spawn(|| machine.apply(&entry(3, wipe.encode())).unwrap());
        while !machine.is_applying() {
            std::thread::yield_now();
        }
        assert_eq!(machine.last_applied().index(), Some(2));
        assert_eq!((machine.digest(), machine.view().group_count()), (before, 1));
        drop(release);
    });
    assert_eq!((machine.last_applied().index(), machine.view().group_count()), (Some(3), 0));
    assert!(machine.has_hash_key());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_large_state_gets_its_hash_key_after_an_announcement_and_a_replay_agrees() {
    let dir = tempfile::tempdir().unwrap();
    let replica = start(&dir, 1000).await;
    let running = replica.running().unwrap();
    // Bypass the proposer, which would add a hash key while the state is still small.
    running.raft.openraft().client_write(Command::from(batch(1, large()).encode())).await.unwrap();
    let mut request = 2;
    while !running.raft.machine.has_hash_key() {
        replica
            .propose(Mutation::new(id(request), push(&format!("j{request}"), 1.0)), soon())
            .await
            .unwrap();
        request += 1;
    }
    assert!(request > 3, "the first push did not wait for the key");
    let view = read_latest(&replica).await.view;
    assert_eq!(view.group_count(), request - 1);

    let replayed = Machine::new(
        GroupStore::new(running.identity.cluster),
        LastApplied::default(),
        Metrics::new(),
    );
    let (last, digest) = running.raft.machine.digest();
    for record in running.log.read(0..last + 1, usize::MAX).unwrap() {
        replayed.apply(&crate::raft::types::convert::decode_entry(record.bytes).unwrap()).unwrap();
    }
    assert_eq!(replayed.digest(), (last, digest));
    eventually("the announcement", || replayed.rehash.announced()).await;
    drop(running);
    shut_down(replica, &dir).await;
}
