//! Pushes, and a state machine that they have filled.

pub(crate) use quorumgate::harness::state::{Change, State};

use crate::common::payload::{Body, JOB, instance};

/// A push of this text to `group`.
pub(crate) fn push_text(text: &[u8], group: usize) -> Change {
    Change::text_push(&[("job", JOB), ("instance", &instance(group))], text)
}

/// A push to `group`, whose values depend on `version`.
pub(crate) fn push(body: &Body, group: usize, version: usize) -> Change {
    push_text(&body.text(group, version), group)
}

pub(crate) fn with_groups(body: &Body, groups: usize) -> State {
    let mut state = State::default();
    for group in 0..groups {
        let entry = state.entry(push(body, group, 0));
        state.apply(&entry);
    }
    state.discard_dirty();
    state
}
