//! Searches for an order of writes that explains the reads of one group (just-in-time
//! linearization). Exact, but exponential in the number of concurrent operations, hence the budget.
//!
//! The axis is real time for the black-box check, and the log index when checking reported indexes.
//! Each write takes effect, and each read observes the state, at one point of its interval.

use std::collections::{BTreeMap, BTreeSet};

use super::model::{self, State};
use crate::history::{Action, Cells};

/// A write and the interval in which it can have taken effect.
#[derive(Debug, Clone, Copy)]
pub(super) struct Write<'a> {
    pub(super) id: u64,
    pub(super) from: u64,
    /// [`NEVER`] if it may not have taken effect at all.
    pub(super) to: u64,
    pub(super) action: &'a Action,
}

/// The state that a read returned, and its interval.
#[derive(Debug, Clone, Copy)]
pub(super) struct Observation<'a> {
    pub(super) id: u64,
    pub(super) from: u64,
    pub(super) to: u64,
    pub(super) state: Option<&'a Cells>,
}

/// The interval end of an indeterminate write, which may never take effect.
pub(super) const NEVER: u64 = u64::MAX;

/// The most states considered for one group.
pub(super) const BUDGET: u64 = 20_000_000;

/// The result of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SearchResult {
    /// A valid order exists.
    Legal,
    /// No valid order includes the operation with this id.
    Illegal(u64),
    /// The budget ran out, or too many operations were concurrent.
    OutOfBudget,
}

/// One bit per open operation.
type Mask = u128;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Config {
    state: u32,
    /// Open operations that have taken effect.
    done: Mask,
}

#[derive(Clone, Copy)]
enum Item<'a> {
    Change(Write<'a>),
    Look { id: u64, state: u32 },
}

struct Search<'a> {
    states: Vec<State>,
    numbers: BTreeMap<State, u32>,
    /// Caches the next state by previous state and item index.
    after: BTreeMap<(u32, usize), u32>,
    items: Vec<Item<'a>>,
    /// The item that each mask bit stands for.
    slots: Vec<Option<usize>>,
    /// The bits of indeterminate writes.
    optional: Mask,
    configs: BTreeSet<Config>,
    budget: &'a mut u64,
}

/// Searches for an order that explains the reads. Each state considered costs one unit of `budget`.
pub(super) fn search(
    changes: &[Write<'_>],
    reads: &[Observation<'_>],
    budget: &mut u64,
) -> SearchResult {
    let mut search = Search {
        states: Vec::new(),
        numbers: BTreeMap::new(),
        after: BTreeMap::new(),
        items: Vec::new(),
        slots: Vec::new(),
        optional: 0,
        configs: BTreeSet::new(),
        budget,
    };
    let start = search.number(None);
    search.configs.insert(Config { state: start, done: 0 });
    // Intervals that touch count as overlapping.
    let mut events: Vec<(u64, bool, usize)> = Vec::new();
    for change in changes {
        events.push((change.from, false, search.items.len()));
        if change.to != NEVER {
            events.push((change.to, true, search.items.len()));
        }
        search.items.push(Item::Change(*change));
    }
    for read in reads {
        events.push((read.from, false, search.items.len()));
        events.push((read.to, true, search.items.len()));
        let state = search.number(read.state.cloned());
        search.items.push(Item::Look { id: read.id, state });
    }
    events.sort_unstable();
    for (_, closes, item) in events {
        let end = if closes { search.close(item) } else { search.open(item) };
        if let Some(end) = end {
            return end;
        }
    }
    SearchResult::Legal
}

impl Search<'_> {
    fn number(&mut self, state: State) -> u32 {
        if let Some(number) = self.numbers.get(&state) {
            return *number;
        }
        let number = u32::try_from(self.states.len()).unwrap_or(u32::MAX);
        self.states.push(state.clone());
        self.numbers.insert(state, number);
        number
    }

    fn open(&mut self, item: usize) -> Option<SearchResult> {
        let free = self.slots.iter().position(Option::is_none);
        let slot = free.unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        if slot >= Mask::BITS as usize {
            return Some(SearchResult::OutOfBudget);
        }
        *self.slots.get_mut(slot)? = Some(item);
        match *self.items.get(item)? {
            Item::Change(change) if change.to == NEVER => self.optional |= 1 << slot,
            Item::Change(_) => {}
            Item::Look { state, .. } => {
                let seen = |config: Config| {
                    let done = if config.state == state { 1 << slot } else { 0 };
                    Config { done: config.done | done, ..config }
                };
                self.configs = self.configs.iter().copied().map(seen).collect();
            }
        }
        None
    }

    /// Ends the operation's interval, keeping only configurations in which it has taken effect.
    fn close(&mut self, item: usize) -> Option<SearchResult> {
        let slot = self.slots.iter().position(|slot| *slot == Some(item))?;
        let bit: Mask = 1 << slot;
        let (done, mut todo): (Vec<Config>, Vec<Config>) =
            self.configs.iter().partition(|config| config.done & bit != 0);
        let mut found: BTreeSet<Config> = done.into_iter().collect();
        let mut tried: BTreeSet<Config> = todo.iter().copied().collect();
        while let Some(config) = todo.pop() {
            for next in self.successors(config) {
                if *self.budget == 0 {
                    return Some(SearchResult::OutOfBudget);
                }
                *self.budget -= 1;
                if next.done & bit != 0 {
                    found.insert(next);
                } else if tried.insert(next) {
                    todo.push(next);
                }
            }
        }
        *self.slots.get_mut(slot)? = None;
        let cleared = found.into_iter().map(|c| Config { done: c.done & !bit, ..c });
        self.configs = self.without_dominated(cleared.collect());
        if self.configs.is_empty() {
            let id = match self.items.get(item)? {
                Item::Change(change) => change.id,
                Item::Look { id, .. } => *id,
            };
            return Some(SearchResult::Illegal(id));
        }
        None
    }

    /// The configurations reached by applying one more open write.
    fn successors(&mut self, config: Config) -> Vec<Config> {
        let mut all = Vec::new();
        for slot in 0..self.slots.len() {
            let Some(Some(item)) = self.slots.get(slot).copied() else { continue };
            let Some(Item::Change(change)) = self.items.get(item).copied() else { continue };
            if config.done & (1 << slot) != 0 {
                continue;
            }
            let state = self.next(config.state, item, change.action);
            let done = config.done | (1 << slot) | self.reads_of(state);
            all.push(Config { state, done });
        }
        all
    }

    fn next(&mut self, state: u32, item: usize, action: &Action) -> u32 {
        if let Some(known) = self.after.get(&(state, item)) {
            return *known;
        }
        let before = self.states.get(state as usize).and_then(Option::as_ref);
        let next = model::after(before, action);
        let number = self.number(next);
        self.after.insert((state, item), number);
        number
    }

    /// The open reads that returned this state.
    fn reads_of(&self, state: u32) -> Mask {
        let mut mask = 0;
        for (slot, item) in self.slots.iter().enumerate() {
            let item = item.and_then(|item| self.items.get(item));
            if matches!(item, Some(Item::Look { state: seen, .. }) if *seen == state) {
                mask |= 1 << slot;
            }
        }
        mask
    }

    /// Drops each configuration that equals another except for using more indeterminate writes.
    fn without_dominated(&self, configs: BTreeSet<Config>) -> BTreeSet<Config> {
        if self.optional == 0 {
            return configs;
        }
        let optional = self.optional;
        let mut least: BTreeMap<(u32, Mask), Vec<Mask>> = BTreeMap::new();
        for config in configs {
            let used = config.done & optional;
            let kept = least.entry((config.state, config.done & !optional)).or_default();
            if kept.iter().any(|other| other & !used == 0) {
                continue;
            }
            kept.retain(|other| used & !other != 0);
            kept.push(used);
        }
        let all = least.into_iter().flat_map(|((state, done), used)| {
            used.into_iter().map(move |used| Config { state, done: done | used })
        });
        all.collect()
    }
}
