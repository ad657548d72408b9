//! Random operations, crashes and corruption, checked against an in-memory model of the log.

use std::collections::BTreeMap;

use super::*;
use crate::storage::testing::corrupt_file;

/// The expected content of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Model {
    records: BTreeMap<u64, Bytes>,
    first: u64,
    next: u64,
    vote: Option<Bytes>,
    marker: Option<Bytes>,
    committed: Option<Bytes>,
}

impl Model {
    fn from_log(log: &RaftLog) -> Result<Model, Error> {
        let (first, next) = {
            let live = log.shared.live.lock();
            (live.first, live.next)
        };
        let mut records = BTreeMap::new();
        let mut at = first;
        while at < next {
            let read = log.read(at..next, 2000)?;
            assert!(!read.is_empty(), "at least one");
            for record in read {
                assert_eq!(record.index, at);
                records.insert(at, record.bytes);
                at += 1;
            }
        }
        let (vote, marker, committed) = (log.vote(), log.purged_marker(), log.committed());
        Ok(Model { records, first, next, vote, marker, committed })
    }

    /// Drops the commit hint, which may be stale on disk.
    fn durable(mut self) -> Model {
        self.committed = None;
        self
    }

    /// Applies one random operation to both the log and the model.
    fn step(&mut self, log: &RaftLog, rng: &mut Rng, done: OnDurable) {
        match rng.below(20) {
            0 | 1 => {
                let vote = Bytes::from(rng.bytes(24));
                self.vote = Some(vote.clone());
                log.save_vote(vote, done);
            }
            2 => {
                let kept = self.first + rng.below(self.next - self.first + 1);
                self.next = kept;
                self.records.split_off(&kept);
                log.truncate_after(kept.checked_sub(1), done);
            }
            3 | 4 => {
                // Sometimes purge beyond the end, as after a snapshot install.
                let beyond = if rng.below(4) == 0 { 40 } else { 0 };
                let upto = self.first + rng.below(self.next - self.first + 1 + beyond);
                let marker = Bytes::from(rng.bytes(30));
                self.first = upto + 1;
                self.next = self.next.max(self.first);
                self.records = self.records.split_off(&self.first);
                self.marker = Some(marker.clone());
                log.purge(upto, marker, done);
            }
            _ => {
                if rng.below(2) == 0 {
                    let committed = Bytes::from(rng.bytes(16));
                    self.committed = Some(committed.clone());
                    log.save_committed(committed);
                }
                let mut records = Vec::new();
                for _ in 0..rng.below(6) {
                    let bytes_max = if rng.below(10) == 0 { 5000 } else { 700 };
                    let len = rng.below(bytes_max);
                    let bytes = Bytes::from(rng.bytes(len));
                    records.push(Record { index: self.next, bytes: bytes.clone() });
                    self.records.insert(self.next, bytes);
                    self.next += 1;
                }
                log.append(records, done);
            }
        }
    }
}

/// Runs `steps` random operations; returns the open log once all are done.
fn run(dir: &Path, model: &mut Model, rng: &mut Rng, steps: u64) -> RaftLog {
    let log = open(dir);
    for _ in 0..steps {
        model.step(&log, rng, expect_ok());
    }
    flush(&log);
    log
}

/// Copies the data directory as a crash would leave it, while the writer thread is paused.
fn crash(log: &RaftLog, dir: &Path, image: &Path) {
    let (sender, receiver) = sync_channel(1);
    let (dir, image) = (dir.to_path_buf(), image.to_path_buf());
    let copy: OnDurable = Box::new(move |result| {
        result.unwrap();
        copy_dir(&dir, &image);
        sender.send(()).unwrap();
    });
    log.append(Vec::new(), copy);
    receiver.recv().unwrap();
}

#[test]
fn any_order_of_operations_survives_restarts_and_crashes() {
    for seed in 0..6 {
        let dir = temp_dir();
        init_data_dir(dir.path());
        let (mut model, mut rng) = (Model::default(), Rng(seed));
        for round in 0..4 {
            let log = run(dir.path(), &mut model, &mut rng, 150);
            assert_eq!(Model::from_log(&log).unwrap(), model, "seed {seed} round {round}");
            let image = temp_dir();
            crash(&log, dir.path(), image.path());
            let image = Model::from_log(&open(image.path())).unwrap();
            assert_eq!(image.durable(), model.clone().durable(), "seed {seed} round {round}");
            log.close();
            let reopened = Model::from_log(&open(dir.path())).unwrap();
            assert_eq!(reopened, model, "seed {seed} round {round}");
        }
    }
}

/// After any corruption of one file, the log is either unchanged or reports the problem.
#[test]
fn corruption_is_never_silent() {
    let mut detected = 0;
    for seed in 0..8 {
        let dir = temp_dir();
        init_data_dir(dir.path());
        let (mut model, mut rng) = (Model::default(), Rng(1000 + seed));
        run(dir.path(), &mut model, &mut rng, 200).close();
        let log = run(dir.path(), &mut model, &mut rng, 60);
        let image = temp_dir();
        crash(&log, dir.path(), image.path());
        if seed % 2 == 0 {
            log.close();
            std::fs::remove_dir_all(image.path()).unwrap();
            copy_dir(dir.path(), image.path());
        }
        let expected = model.durable();
        for trial in 0..40 {
            let victim = temp_dir();
            copy_dir(image.path(), victim.path());
            let candidates = files(victim.path());
            let candidates: Vec<_> =
                candidates.iter().filter(|path| !path.ends_with("IDENTITY")).collect();
            let file = candidates[usize::try_from(rng.below(candidates.len() as u64)).unwrap()];
            let how = corrupt_file(file, &mut rng);
            let what = format!("seed {seed} trial {trial}: {how}");
            match open_with(victim.path(), small()) {
                Err(error) => {
                    assert_eq!(error.kind, Kind::Corrupt, "{what}: {error}");
                    detected += 1;
                }
                Ok((
                    _,
                    Recovered { corruption: Some(_), .. } | Recovered { lost_tail: Some(_), .. },
                )) => {
                    detected += 1;
                }
                Ok((log, _)) => {
                    assert_eq!(Model::from_log(&log).unwrap().durable(), expected, "{what}");
                }
            }
        }
    }
    assert!(detected > 40, "too few corruptions were detected: {detected}");
}
