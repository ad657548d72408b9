//! A populated state machine, without a Raft log.

use std::hint::black_box;

use quorumgate::exposition::{ParseRules, parse_text};
use quorumgate::group::{
    Batch, Change, GroupStore, GroupingKey, Mutation, Outcome, PushMode, PushRules, RequestId,
    StateLimits, View, prepare_push,
};
use quorumgate::limits::Limits;
use quorumgate::time::clock::UnixNanos;

use crate::common::payload::{Body, JOB, instance};

/// A store and its latest view, which a replica also always holds.
#[derive(Debug)]
pub(crate) struct State {
    store: GroupStore,
    view: View,
    index: u64,
}

pub(crate) fn parse_rules() -> ParseRules {
    ParseRules::new(&Limits::default(), false)
}

pub(crate) fn push_rules() -> PushRules<'static> {
    PushRules { labels_max: Limits::default().labels_per_series, own: &[] }
}

pub(crate) fn key(group: usize) -> GroupingKey {
    let labels = [("job", JOB.to_owned()), ("instance", instance(group))];
    GroupingKey::new(labels.map(|(name, value)| (name.to_owned(), value)))
}

/// A push to `group`, whose values depend on `version`.
pub(crate) fn push(body: &Body, group: usize, version: usize) -> Change {
    let families = parse_text(&body.text(group, version), &parse_rules()).unwrap();
    prepare_push(key(group), PushMode::Replace, families, &push_rules()).packed()
}

impl State {
    pub(crate) fn empty() -> State {
        let store = GroupStore::new([7; 16]);
        let view = store.view();
        State { store, view, index: 0 }
    }

    pub(crate) fn with_groups(body: &Body, groups: usize) -> State {
        let mut state = State::empty();
        for group in 0..groups {
            let batch = state.batch(push(body, group, 0));
            state.apply(&batch);
        }
        state.discard_dirty();
        state
    }

    /// The next log entry, containing only `change`.
    pub(crate) fn batch(&mut self, change: Change) -> Batch {
        self.index += 1;
        let mut id = [0; 16];
        id[..8].copy_from_slice(&self.index.to_be_bytes());
        let at = UnixNanos(1_700_000_000_000_000_000 + i64::try_from(self.index).unwrap());
        let mutations = vec![Mutation { id: RequestId(id), change }];
        Batch::new(at, StateLimits::default(), mutations)
    }

    /// Applies the most recently created batch and publishes a new view.
    pub(crate) fn apply(&mut self, batch: &Batch) {
        let outcomes = self.store.apply(self.index, batch);
        assert_eq!(outcomes, [Outcome::Applied]);
        self.view = self.store.view();
    }

    /// Discards the changes that a replica would write to the state database in the background.
    pub(crate) fn discard_dirty(&mut self) {
        black_box(self.store.take_dirty());
    }

    pub(crate) fn view(&self) -> &View {
        &self.view
    }
}
