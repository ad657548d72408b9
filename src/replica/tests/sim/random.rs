//! Seeded randomness for the simulator.

use std::cell::Cell;
use std::time::Duration;

use parking_lot::Mutex;
use rand::SeedableRng;
use rand::rngs::SmallRng;

use crate::storage::testing::Rng;

thread_local! {
    /// The generator state for the replicas on this thread; `None` outside the simulator.
    static STATE: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Seeds the randomness of the replicas on this thread.
pub(super) fn begin(seed: u64) {
    STATE.set(Some(seed));
}

pub(super) fn end() {
    STATE.set(None);
}

/// A generator for a replica's next random value; `None` outside the simulator.
pub(crate) fn seeded() -> Option<SmallRng> {
    let mut state = Rng(STATE.get()?);
    let drawn = state.next();
    STATE.set(Some(state.0));
    Some(SmallRng::seed_from_u64(drawn))
}

/// The generator for faults, latencies and client requests.
pub(super) struct Random(Mutex<Rng>);

impl Random {
    pub(super) fn new(seed: u64) -> Random {
        Random(Mutex::new(Rng(seed)))
    }

    pub(super) fn below(&self, bound: u64) -> u64 {
        self.0.lock().below(bound.max(1))
    }

    pub(super) fn index(&self, len: usize) -> usize {
        usize::try_from(self.below(len as u64)).unwrap()
    }

    /// Returns true with a probability of `permille` in 1000.
    pub(super) fn permille(&self, permille: u64) -> bool {
        self.below(1000) < permille
    }

    pub(super) fn millis(&self, from: u64, to: u64) -> Duration {
        self.micros(from * 1000, to * 1000)
    }

    pub(super) fn micros(&self, from: u64, to: u64) -> Duration {
        Duration::from_micros(from + self.below(to - from))
    }
}
