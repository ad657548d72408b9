//! Polls every replica's cluster status and health signals.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::checkers::{HealthSample, StatusSample};
use crate::replica::health;
use crate::replica::status::{self, Status};
use crate::support::workers::Workers;
use crate::world::{Incarnation, World};

const PERIOD: Duration = Duration::from_millis(100);
/// Health signals are polled less often, because that fetches all self-metrics.
const HEALTH_PERIOD: Duration = Duration::from_millis(250);

pub(crate) struct Watch {
    samples: Arc<Mutex<Samples>>,
    threads: Workers<()>,
}

/// All samples, in chronological order.
#[derive(Default)]
pub(crate) struct Samples {
    pub(crate) status_samples: Vec<StatusSample>,
    pub(crate) health_samples: Vec<HealthSample>,
}

#[derive(Clone)]
struct Watcher {
    number: usize,
    name: String,
    web: SocketAddr,
    incarnations: Arc<Vec<Incarnation>>,
    epoch: Instant,
    /// Whether to sample readiness too.
    operated: bool,
}

impl Watch {
    pub(crate) fn start(world: &World) -> Watch {
        let (samples, mut threads) = (Arc::<Mutex<Samples>>::default(), Workers::default());
        for number in 0..world.count() {
            let watcher = Watcher {
                number,
                name: world.name(number).to_owned(),
                web: world.network.web(number),
                incarnations: Arc::clone(&world.incarnations),
                epoch: world.epoch,
                operated: world.operated,
            };
            for poll in [Watcher::watch, Watcher::poll_health] {
                let (watcher, samples) = (watcher.clone(), Arc::clone(&samples));
                threads.spawn(move |stop| poll(&watcher, stop, &samples));
            }
        }
        Watch { samples, threads }
    }

    /// Stops polling and returns the samples.
    pub(crate) fn stop(self) -> Samples {
        self.threads.finish();
        let mut samples = std::mem::take(&mut *self.samples.lock().unwrap());
        samples.status_samples.sort_by_key(|sample| sample.at);
        samples.health_samples.sort_by_key(|sample| sample.called);
        samples
    }
}

impl Watcher {
    fn watch(&self, stop: &AtomicBool, samples: &Mutex<Samples>) {
        while !stop.load(Ordering::Relaxed) {
            let incarnation = &self.incarnations[self.number];
            let (disk, start) = incarnation.read();
            if let Ok(status) = Status::fetch(self.web) {
                let ready = self.operated && status::ready(self.web).is_ok();
                // Discard a response that raced with a restart or disk change, or that has no term yet.
                if (disk, start) == incarnation.read() && status.term > 0 {
                    samples.lock().unwrap().status_samples.push(StatusSample {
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
                        knows: incarnation.knows(),
                    });
                }
            }
            std::thread::sleep(PERIOD);
        }
    }

    fn poll_health(&self, stop: &AtomicBool, samples: &Mutex<Samples>) {
        while !stop.load(Ordering::Relaxed) {
            for signal in health::SIGNALS {
                let (_, start) = self.incarnations[self.number].read();
                let called = nanos(self.epoch.elapsed());
                let Some((level, reasons)) = health::read(self.web, signal) else { continue };
                let returned = nanos(self.epoch.elapsed());
                let replica = self.name.clone();
                let sample =
                    HealthSample { replica, start, signal, called, returned, level, reasons };
                samples.lock().unwrap().health_samples.push(sample);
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
