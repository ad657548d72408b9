//! No acknowledged push is lost: every replica's final read shows it, unless a later or concurrent
//! write may have replaced or removed it. Ignores the reported log indexes.

use super::case::{Case, Read};
use super::{Finding, model};
use crate::history::{Action, Family, Group, Request};

pub(super) const NAME: &str = "no_lost_push";

pub(super) fn check(case: &Case<'_>) -> Finding {
    let reads: Vec<&Read<'_>> = case.final_reads().collect();
    if reads.is_empty() && case.evidence.operator_log.is_some() {
        return Finding::Skipped("no replica is ready after the operator's actions".to_owned());
    }
    if reads.is_empty() {
        return Finding::Undecided("there are no final reads".to_owned());
    }
    let mut lost = Lost::default();
    for group in case.groups() {
        let changes = case.writes(group);
        for family in model::families(&changes) {
            let register = Register::new(case, &changes, family);
            for read in &reads {
                if let Some(text) = register.violation(case, group, family, read) {
                    lost.add(text);
                }
            }
        }
    }
    lost.finding()
}

#[derive(Default)]
struct Lost {
    count: usize,
    first: String,
}

impl Lost {
    fn add(&mut self, text: String) {
        if self.count == 0 {
            self.first = text;
        }
        self.count += 1;
    }

    fn finding(self) -> Finding {
        match self.count {
            0 => Finding::Pass,
            count => Finding::Fail(format!("{count} times; {}", self.first)),
        }
    }
}

/// The write history of one family of one group.
struct Register<'a> {
    /// The acknowledged write that was invoked last.
    newest: Option<&'a Request<'a>>,
    /// The latest time at which a removal may have taken effect.
    removed: u64,
}

impl<'a> Register<'a> {
    fn new(case: &Case<'_>, changes: &[&'a Request<'a>], family: &Family) -> Register<'a> {
        let mut register = Register { newest: None, removed: 0 };
        for request in changes {
            let (sets, removes) = effect(request.action(), family);
            if removes {
                register.removed = register.removed.max(case.done_by(request));
            }
            let newer = register.newest.is_none_or(|newest| newest.called < request.called);
            let acknowledged = (sets || removes) && request.index().is_some();
            if acknowledged && newer && case.must_survive(request) {
                register.newest = Some(request);
            }
        }
        register
    }

    /// Describes why the read is not a possible final state, if it is not.
    fn violation(
        &self,
        case: &Case<'_>,
        group: &Group,
        family: &Family,
        read: &Read<'_>,
    ) -> Option<String> {
        let newest = self.newest?;
        let cell = read.state(group).and_then(|cells| cells.get(family));
        let (until, shows) = match cell {
            None => (self.removed, "nothing".to_owned()),
            // `no_phantom` reports values that were never pushed.
            Some(cell) => {
                let writer = case.writer(cell.value)?;
                (case.done_by(writer), writer.op.name())
            }
        };
        (until < newest.called).then(|| {
            let (at, kept) = (&read.op.replica, newest.op.name());
            format!("{at} shows for {group} {family}: {shows}; lost write: {kept}")
        })
    }
}

/// Whether the action sets the family, and whether it removes the family.
fn effect(action: &Action, family: &Family) -> (bool, bool) {
    match action {
        Action::Put { cells, .. } => (cells.contains_key(family), !cells.contains_key(family)),
        Action::Post { cells, .. } => (cells.contains_key(family), false),
        Action::Delete { .. } | Action::Wipe => (false, true),
        Action::Inconsistent { .. } | Action::Add { .. } | Action::Sum(_) | Action::Scrape => {
            (false, false)
        }
    }
}
