//! The upper bounds on all request bodies together, and on all responses together. They apply on top of
//! [`crate::memory`].
//!
//! Per-body limits do not bound the sum. A request that would exceed a budget is rejected instead
//! of queued, because waiting while holding part of the budget could deadlock.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::limits::{ANSWER_BYTES_FREE, BODY_BYTES_FREE, INFLIGHT_BYTES_PER_SPARE, Limits};

const UNIT_BYTES: usize = 1024;

/// A shared memory budget, counted in units of [`UNIT_BYTES`].
#[derive(Debug, Clone)]
pub(in crate::http) struct MemoryBudget {
    units: Arc<Semaphore>,
    /// Bytes of each lease that are not counted against the budget.
    exempt_bytes: usize,
    /// One permit that lets a single lease exceed the budget; `None` if no lease may.
    overdraft: Option<Arc<Semaphore>>,
}

/// The part of a budget that one request holds. Dropping the lease releases it.
#[derive(Debug)]
pub(in crate::http) struct Lease {
    budget: MemoryBudget,
    held: Option<OwnedSemaphorePermit>,
    /// Held once this lease exceeds the budget; further growth is not counted.
    overdraft: Option<OwnedSemaphorePermit>,
}

/// The budget has too little memory left.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::http) struct Exhausted;

impl MemoryBudget {
    /// The budget for request bodies, including their decompressed and parsed forms.
    pub(in crate::http) fn for_bodies(limits: &Limits) -> MemoryBudget {
        let units = units(limits.inflight_bytes);
        MemoryBudget { units, exempt_bytes: BODY_BYTES_FREE, overdraft: None }
    }

    /// The budget for responses, not counting shared cached bytes. The stored state determines
    /// the size of a response, so one response at a time may exceed the entire budget.
    pub(in crate::http) fn for_responses(limits: &Limits) -> MemoryBudget {
        let units = units(limits.answer_bytes);
        let overdraft = Some(Arc::new(Semaphore::new(1)));
        MemoryBudget { units, exempt_bytes: ANSWER_BYTES_FREE, overdraft }
    }

    pub(in crate::http) fn lease(&self) -> Lease {
        Lease { budget: self.clone(), held: None, overdraft: None }
    }
}

fn units(bytes: usize) -> Arc<Semaphore> {
    Arc::new(Semaphore::new(bytes.div_ceil(UNIT_BYTES).min(Semaphore::MAX_PERMITS)))
}

impl Lease {
    /// Grows the lease to cover `bytes` in total.
    pub(in crate::http) fn grow_to(&mut self, bytes: usize) -> Result<(), Exhausted> {
        let held = self.held.as_ref().map_or(0, OwnedSemaphorePermit::num_permits);
        let counted = bytes.saturating_sub(self.budget.exempt_bytes);
        let missing = counted.div_ceil(UNIT_BYTES).saturating_sub(held);
        if missing == 0 || self.overdraft.is_some() {
            return Ok(());
        }
        let take = |missing| Arc::clone(&self.budget.units).try_acquire_many_owned(missing).ok();
        let Some(more) = u32::try_from(missing).ok().and_then(take) else {
            return self.take_overdraft();
        };
        match &mut self.held {
            Some(held) => held.merge(more),
            held @ None => *held = Some(more),
        }
        Ok(())
    }

    /// Like [`Lease::grow_to`] for a body being parsed, but large leases must together leave a reserve
    /// of the `total` budget. On failure the lease is released at once, so that the others can finish.
    pub(in crate::http) fn grow_leaving_reserve(
        &mut self,
        bytes: usize,
        total: usize,
    ) -> Result<(), Exhausted> {
        let held = self.held.as_ref().map_or(0, |held| held.num_permits() * UNIT_BYTES);
        let counted = bytes.saturating_sub(self.budget.exempt_bytes);
        if counted <= held {
            return Ok(());
        }
        let reserve = total / INFLIGHT_BYTES_PER_SPARE;
        let others =
            total.saturating_sub(self.budget.units.available_permits() * UNIT_BYTES + held);
        let uses_reserve =
            counted.min(others) > reserve && counted.saturating_add(others) > total - reserve;
        let grown = if uses_reserve { Err(Exhausted) } else { self.grow_to(bytes) };
        grown.inspect_err(|_| self.held = None)
    }

    fn take_overdraft(&mut self) -> Result<(), Exhausted> {
        let overdraft = self.budget.overdraft.as_ref().ok_or(Exhausted)?;
        self.overdraft = Some(Arc::clone(overdraft).try_acquire_owned().map_err(|_| Exhausted)?);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leases_cannot_exceed_the_budget() {
        let limits = Limits { inflight_bytes: 32 * 1024, ..Limits::default() };
        let budget = MemoryBudget::for_bodies(&limits);
        let (mut first, mut second) = (budget.lease(), budget.lease());
        let free = BODY_BYTES_FREE;
        assert_eq!(first.grow_to(free + 1), Ok(()));
        assert_eq!(first.grow_to(free + 1000), Ok(()));
        assert_eq!(first.grow_to(free + 16 * 1024), Ok(()));
        assert_eq!(second.grow_to(free + 16 * 1024 + 1), Err(Exhausted));
        assert_eq!(second.grow_to(free + 16 * 1024), Ok(()));
        assert_eq!(first.grow_to(free + 16 * 1024 + 1), Err(Exhausted));
        assert_eq!(budget.lease().grow_to(free), Ok(()), "small bodies are always possible");
        drop(second);
        assert_eq!(first.grow_to(free + 32 * 1024), Ok(()));
    }

    #[test]
    fn large_bodies_leave_a_reserve() {
        let total = 64 << 20;
        let budget =
            MemoryBudget::for_bodies(&Limits { inflight_bytes: total, ..Limits::default() });
        let grow = |lease: &mut Lease, mib: usize| {
            lease.grow_leaving_reserve(BODY_BYTES_FREE + (mib << 20), total)
        };
        let [mut first, mut second] = [(); 2].map(|()| budget.lease());
        assert_eq!((grow(&mut first, 30), grow(&mut second, 30)), (Ok(()), Ok(())));
        assert_eq!(grow(&mut budget.lease(), 4), Ok(()));
        assert_eq!(grow(&mut second, 31), Err(Exhausted));
        assert_eq!(grow(&mut first, 64), Ok(()), "a single lease may use the entire budget");
    }

    #[test]
    fn one_response_at_a_time_may_exceed_the_budget() {
        let limits = Limits { answer_bytes: 32 * 1024, ..Limits::default() };
        let budget = MemoryBudget::for_responses(&limits);
        let [mut first, mut second, mut third] = [(); 3].map(|()| budget.lease());
        let free = ANSWER_BYTES_FREE;
        assert_eq!(first.grow_to(free + 32 * 1024), Ok(()));
        assert_eq!(second.grow_to(free), Ok(()), "small responses are always possible");
        assert_eq!(second.grow_to(usize::MAX), Ok(()));
        assert_eq!(third.grow_to(free), Ok(()));
        assert_eq!(third.grow_to(free + 1), Err(Exhausted));
        drop(second);
        assert_eq!(third.grow_to(free + 1), Ok(()));
        assert_eq!(third.grow_to(1 << 40), Ok(()));
        drop((first, third));
        let mut fourth = budget.lease();
        assert_eq!(fourth.grow_to(free + 32 * 1024), Ok(()));
        assert!(fourth.overdraft.is_none(), "the entire budget was released");
    }
}
