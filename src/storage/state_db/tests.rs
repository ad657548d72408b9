use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use super::super::error::Kind;
use super::super::testing::{Rng, copy_dir, corrupt_file, files, temp_dir};
use super::*;

type Model = BTreeMap<Vec<u8>, Vec<u8>>;

fn loaded(path: &Path) -> (StateDb, Model) {
    let data_dir = DataDir::lock(path).unwrap();
    let mut items = Model::new();
    match StateDb::open(&data_dir, &mut |item| items.extend([item])).unwrap() {
        OpenOutcome::Loaded(db) => (db, items),
        OpenOutcome::Rebuild { reason, .. } => panic!("{reason}"),
    }
}

fn rebuilt(path: &Path) -> (StateDb, String) {
    let data_dir = DataDir::lock(path).unwrap();
    match StateDb::open(&data_dir, &mut drop).unwrap() {
        OpenOutcome::Rebuild { db, reason } => (db, reason),
        OpenOutcome::Loaded { .. } => panic!("it was loaded"),
    }
}

/// Applies random changes to both the database and the model.
fn change(db: &mut StateDb, model: &mut Model, rng: &mut Rng, keys: u64, bytes_max: u64) {
    let mut changes = Vec::new();
    for _ in 0..=rng.below(5) {
        let key = format!("key {}", rng.below(keys)).into_bytes();
        let value = (rng.below(5) > 0).then(|| {
            let len = rng.below(bytes_max);
            rng.bytes(len)
        });
        match &value {
            Some(value) => model.insert(key.clone(), value.clone()),
            None => model.remove(&key),
        };
        changes.push((key, value));
    }
    db.write(changes).unwrap();
}

#[test]
fn only_a_cache_worth_dropping_reopens_the_database() {
    let dir = temp_dir();
    let (mut db, mut model) = loaded(dir.path());
    let mut rng = Rng(1);
    // The size of the cache is unknown after a load, and small after a few changes.
    for is_reopened in [true, false] {
        change(&mut db, &mut model, &mut rng, 40, 2000);
        // After each start, sled skips a block of ids.
        let next_id = |db: &StateDb| db.db.as_ref().unwrap().generate_id().unwrap();
        let before = next_id(&db);
        db.drop_cache().unwrap();
        assert_eq!(next_id(&db) > before + 1, is_reopened);
    }
    drop(db);
    assert_eq!(loaded(dir.path()).1, model);
}

#[test]
fn a_cache_is_dropped_only_above_the_given_size() {
    let dir = temp_dir();
    let (mut db, mut model) = loaded(dir.path());
    change(&mut db, &mut model, &mut Rng(1), 40, 2000);
    for (bytes, is_dropped) in [(64 << 20, false), (100, true)] {
        db.drop_cache_above(bytes).unwrap();
        assert_eq!(db.cached == 0, is_dropped);
    }
    drop(db);
    assert_eq!(loaded(dir.path()).1, model);
}

#[test]
fn round_trip() {
    let dir = temp_dir();
    let mut model = Model::new();
    let mut rng = Rng(1);
    for round in 0..4 {
        let (mut db, found) = loaded(dir.path());
        assert_eq!(found, model, "round {round}");
        for _ in 0..50 {
            change(&mut db, &mut model, &mut rng, 40, 2000);
        }
        // Large values go to separate blob files.
        let large = rng.bytes(900_000);
        model.insert(b"large".to_vec(), large.clone());
        db.write(vec![(b"large".to_vec(), Some(large))]).unwrap();
        if round % 2 == 0 {
            db.flush().unwrap();
        }
    }
    assert!(!dir.path().join("state.opening").exists());
}

#[test]
fn a_crash_leaves_the_state_after_some_write_since_the_last_flush() {
    let dir = temp_dir();
    let (mut db, mut model) = loaded(dir.path());
    let mut rng = Rng(2);
    let mut history = vec![model.clone()];
    let mut flushed = 0;
    for step in 1..=60 {
        change(&mut db, &mut model, &mut rng, 30, 20_000);
        history.push(model.clone());
        if step % 25 == 0 {
            db.flush().unwrap();
            flushed = step;
        }
        if step % 10 == 3 {
            let image = temp_dir();
            copy_dir(dir.path(), image.path());
            let (db, found) = loaded(image.path());
            let sequence = usize::try_from(db.checksums.sequence()).unwrap();
            assert!(sequence >= flushed, "{sequence} {flushed}");
            assert_eq!(found, history[sequence]);
        }
    }
}

/// After any corruption of one file, the database is either unchanged or quarantined.
#[test]
fn corruption_is_never_silent() {
    let mut quarantined = 0;
    for (seed, writes, bytes_max) in [(1, 5, 300), (2, 40, 1000), (3, 120, 20_000)] {
        let dir = temp_dir();
        let (mut db, mut model) = loaded(dir.path());
        let mut rng = Rng(seed);
        for _ in 0..writes {
            change(&mut db, &mut model, &mut rng, 60, bytes_max);
        }
        db.flush().unwrap();
        drop(db);
        for trial in 0..20 {
            let victim = temp_dir();
            copy_dir(dir.path(), victim.path());
            let candidates = files(victim.path());
            // Prefer the main data file.
            let data = victim.path().join("state/db");
            let any = &candidates[usize::try_from(rng.below(candidates.len() as u64)).unwrap()];
            let file = if rng.below(4) > 0 { &data } else { any };
            let how = corrupt_file(file, &mut rng);
            let data_dir = DataDir::lock(victim.path()).unwrap();
            let mut items = Vec::new();
            match StateDb::open(&data_dir, &mut |item| items.push(item)).unwrap() {
                OpenOutcome::Loaded(_) => {
                    let found: Model = items.into_iter().collect();
                    assert_eq!(found, model, "seed {seed} trial {trial}: {how}");
                }
                OpenOutcome::Rebuild { mut db, reason } => {
                    quarantined += 1;
                    assert!(!reason.is_empty());
                    assert!(
                        victim.path().join("state.damaged-1").exists() || how.contains("removed")
                    );
                    db.write(vec![(b"k".to_vec(), Some(b"v".to_vec()))]).unwrap();
                }
            }
        }
    }
    assert!(quarantined > 20, "most corruptions must be detected: {quarantined}");
}

#[test]
fn interrupted_open_quarantines_and_keeps_only_the_last_copy() {
    let dir = temp_dir();
    for round in 1..=3 {
        let (mut db, _) = loaded(dir.path());
        db.write(vec![(b"k".to_vec(), Some(vec![1; 100]))]).unwrap();
        db.flush().unwrap();
        drop(db);
        fs::write(dir.path().join("state.opening"), b"").unwrap();
        let (db, reason) = rebuilt(dir.path());
        assert!(reason.contains("while it was being opened"), "{reason}");
        drop(db);
        let (_, found) = loaded(dir.path());
        assert_eq!(found, Model::new());
        for number in 1..=3 {
            let kept = dir.path().join(format!("state.damaged-{number}"));
            assert_eq!(kept.exists(), number == round, "{number}");
        }
    }
}

#[test]
fn detects_a_stale_copy_and_a_missing_directory() {
    let dir = temp_dir();
    let (mut db, _) = loaded(dir.path());
    db.write(vec![(b"k".to_vec(), Some(b"1".to_vec()))]).unwrap();
    db.flush().unwrap();
    drop(db);
    let older = temp_dir();
    copy_dir(&dir.path().join("state"), older.path());
    let (mut db, _) = loaded(dir.path());
    db.write(vec![(b"k".to_vec(), Some(b"2".to_vec()))]).unwrap();
    db.flush().unwrap();
    drop(db);
    fs::remove_dir_all(dir.path().join("state")).unwrap();
    copy_dir(older.path(), &dir.path().join("state"));
    let (db, reason) = rebuilt(dir.path());
    assert_eq!(reason, "it ends at write 1, but write 2 was flushed");
    drop(db);
    let (mut db, _) = loaded(dir.path());
    db.write(vec![(b"k".to_vec(), None)]).unwrap();
    db.flush().unwrap();
    drop(db);
    fs::remove_dir_all(dir.path().join("state")).unwrap();
    let (_, reason) = rebuilt(dir.path());
    assert_eq!(reason, "its directory is missing");
}

#[test]
fn failed_database_stays_failed_until_recreated() {
    let dir = temp_dir();
    let (mut db, _) = loaded(dir.path());
    db.write(vec![(b"k".to_vec(), Some(b"1".to_vec()))]).unwrap();
    // Make the sync fail by removing the directory.
    fs::remove_dir_all(dir.path().join("state")).unwrap();
    assert!(db.flush().is_err());
    fs::create_dir_all(dir.path().join("state/blobs")).unwrap();
    assert!(db.flush().is_err());
    assert_eq!(db.write(vec![]).unwrap_err().kind, Kind::Io);
    let data_dir = DataDir::lock(dir.path()).unwrap();
    let mut db = StateDb::recreate(&data_dir).unwrap();
    db.write(vec![(b"k".to_vec(), Some(b"2".to_vec()))]).unwrap();
    db.flush().unwrap();
    drop((db, data_dir));
    assert_eq!(loaded(dir.path()).1, Model::from([(b"k".to_vec(), b"2".to_vec())]));
}

/// sled's flush waits forever when one of its threads has failed to write.
#[test]
fn timeout_fails_the_database() {
    let dir = temp_dir();
    let (mut db, _) = loaded(dir.path());
    db.timeout = Duration::from_millis(100);
    let error = db
        .run(Action::Write, |_| {
            loop {
                std::thread::park();
            }
        })
        .unwrap_err()
        .to_string();
    assert!(error.contains("timed out after 0 s"), "{error}");
    assert!(db.write(vec![]).is_err());
    let data_dir = DataDir::lock(dir.path()).unwrap();
    let mut db = StateDb::recreate(&data_dir).unwrap();
    db.write(vec![(b"k".to_vec(), Some(b"v".to_vec()))]).unwrap();
}

/// A failed database is never closed, so removing its files alone would free no space.
#[test]
fn a_failed_database_does_not_keep_its_space() {
    let dir = temp_dir();
    let (mut db, _) = loaded(dir.path());
    db.write(vec![(b"k".to_vec(), Some(Rng(1).bytes(100_000)))]).unwrap();
    db.fail(Action::Write, "no space".to_owned());
    let open = fs::File::open(dir.path().join("state/db")).unwrap();
    assert!(open.metadata().unwrap().len() > 0);
    StateDb::discard(&DataDir::lock(dir.path()).unwrap()).unwrap();
    assert_eq!(open.metadata().unwrap().len(), 0);
}

#[test]
fn replaced_large_values_are_deleted() {
    let dir = temp_dir();
    let (mut db, _) = loaded(dir.path());
    for round in 0..40 {
        db.write(vec![(b"k".to_vec(), Some(vec![round; 1 << 20]))]).unwrap();
    }
    assert!(db.bytes_on_disk() < 24 << 20, "{}", db.bytes_on_disk());
}

#[test]
#[ignore = "slow"]
fn held_lock_is_not_corruption() {
    let dir = temp_dir();
    let (_db, _) = loaded(dir.path());
    let data_dir = DataDir::lock(dir.path()).unwrap();
    assert_eq!(StateDb::open(&data_dir, &mut drop).unwrap_err().kind, Kind::InUse);
    assert!(!dir.path().join("state.damaged-1").exists());
}
