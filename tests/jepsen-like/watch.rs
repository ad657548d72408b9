//! Polls every replica's cluster status and health signals.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::checkers::{HealthSample, StatusSample};
use crate::replica::health;
use crate::replica::status::{self, Status};
use crate::world::{Incarnation, World};

const PERIOD: Duration = Duration::from_millis(100);
/// Health signals are polled less often, because that fetches all self-metrics.
const HEALTH_PERIOD: Duration = Duration::from_millis(250);

pub(crate) struct Watch {
    stop: Arc<AtomicBool>,
    samples: Arc<Mutex<Samples>>,
    threads: Vec<JoinHandle<()>>,
}

/// All samples, in chronological order.
#[derive(Default)]
pub(crate) struct Samples {
    pub(crate) sightings: Vec<StatusSample>,
    pub(crate) signs: Vec<HealthSample>,
}

#[derive(Clone)]
struct Watcher {
    number: usize,
    name: String,
    web: SocketAddr,
    lives: Arc<Vec<Incarnation>>,
    epoch: Instant,
    /// Whether to sample readiness too.
    operated: bool,
}

impl Watch {
    pub(crate) fn start(world: &World) -> Watch {
        let (stop, samples) = (Arc::<AtomicBool>::default(), Arc::<Mutex<Samples>>::default());
        let threads = (0..world.count()).flat_map(|number| {
            let watcher = Watcher {
                number,
                name: world.name(number).to_owned(),
                web: world.network.web(number),
                lives: Arc::clone(&world.incarnations),
                epoch: world.epoch,
                operated: world.operated,
            };
            let (stop, samples) = (Arc::clone(&stop), Arc::clone(&samples));
            let (reader, until, read) = (watcher.clone(), Arc::clone(&stop), Arc::clone(&samples));
            [
                std::thread::spawn(move || watcher.watch(&stop, &samples)),
                std::thread::spawn(move || reader.poll_health(&until, &read)),
            ]
        });
        let threads = threads.collect();
        Watch { stop, samples, threads }
    }

    /// Stops polling and returns the samples.
    pub(crate) fn stop(mut self) -> Samples {
        self.stop.store(true, Ordering::Relaxed);
        for thread in std::mem::take(&mut self.threads) {
            thread.join().unwrap();
        }
        let mut samples = std::mem::take(&mut *self.samples.lock().unwrap());
        samples.sightings.sort_by_key(|sample| sample.at);
        samples.signs.sort_by_key(|sample| sample.asked);
        samples
    }
}

impl Drop for Watch {
    /// Stops the threads if the run panics.
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

impl Watcher {
    fn watch(&self, stop: &AtomicBool, samples: &Mutex<Samples>) {
        while !stop.load(Ordering::Relaxed) {
            let life = &self.lives[self.number];
            let (disk, start) = life.read();
            if let Ok(status) = Status::fetch(self.web) {
                let ready = self.operated && status::ready(self.web).is_ok();
                // Discard a response that raced with a restart or disk change, or that has no term yet.
                if (disk, start) == life.read() && status.term > 0 {
                    samples.lock().unwrap().sightings.push(StatusSample {
                        at: nanos(self.epoch.elapsed()),
                        replica: self.name.clone(),
                        disk,
                        start,
                        term: status.term,
                        applied: status.applied,
                        leader: status.leader,
                        leader_id: status.leader_id,
                        digest: status.digest,
                        checkpoint: status.checkpoint,
                        log: status.log,
                        cluster: status.cluster,
                        votes: status.voter_id.map(|id| (id, status.voters.len())),
                        ready,
                        knows: life.knows(),
                    });
                }
            }
            std::thread::sleep(PERIOD);
        }
    }

    fn poll_health(&self, stop: &AtomicBool, samples: &Mutex<Samples>) {
        while !stop.load(Ordering::Relaxed) {
            for board in health::SIGNALS {
                let (_, start) = self.lives[self.number].read();
                let asked = nanos(self.epoch.elapsed());
                let Some((light, reasons)) = health::read(self.web, board) else { continue };
                let told = nanos(self.epoch.elapsed());
                let replica = self.name.clone();
                let sample = HealthSample { replica, start, board, asked, told, light, reasons };
                samples.lock().unwrap().signs.push(sample);
            }
            std::thread::sleep(HEALTH_PERIOD);
        }
    }
}

/// The number of leader changes, including reelections in a later term.
pub(crate) fn leader_changes(samples: &[StatusSample]) -> u64 {
    let led = samples.iter().filter(|sample| !sample.leader.is_empty());
    let leads: BTreeSet<(u64, &str)> =
        led.map(|sample| (sample.term, sample.leader.as_str())).collect();
    (leads.len() as u64).saturating_sub(1)
}

pub(crate) fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap()
}
