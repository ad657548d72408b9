//! Decides which log format a change needs, and what it can do without in an older one.

use super::{Addition, Change, PushKind};
use crate::group::model::BatchFormat::{self, V1, V3, V4, V5, V6};
use crate::group::model::{Rule, Schedule};

impl Addition {
    /// The oldest log format with additions, or with those of cumulative writers.
    pub(crate) fn first_format(has_writers: bool) -> BatchFormat {
        if has_writers { V5 } else { V4 }
    }

    pub(crate) fn format(&self) -> BatchFormat {
        let is_new = |rule: &Rule| rule.number() >= Rule::Cumulative.number();
        Addition::first_format(self.sources.is_some() || self.rules.iter().any(is_new))
    }
}

impl Change {
    /// The oldest log format that can express this change.
    pub(crate) fn format(&self) -> BatchFormat {
        match self {
            Change::Push(push) if matches!(push.kind, PushKind::Run { .. }) => V5,
            Change::Push(push) if push.kind.import_times().is_some() => V6,
            Change::Push(push) if push.kind.is_import() => V4,
            Change::Addition(addition) => addition.format(),
            Change::DeleteGroups(_) | Change::JobLimits(_) | Change::AnnounceHashKey(_) => V4,
            Change::EvictWriters { .. } => V6,
            Change::Upgrade => BatchFormat::NEWEST,
            _ if self.is_bulk() || self.schedule().is_some() => V3,
            _ => V1,
        }
    }

    /// Rewrites the change for `format`, and returns whether that was possible. The leader
    /// [translates](crate::group::GroupStore::import_in_older_format) an import later.
    pub(crate) fn downgrade(&mut self, format: BatchFormat, is_leader: bool) -> bool {
        // Drop a TTL that comes from the operator's rules; only one that the client set fails the push.
        if format < V3 && self.schedule().is_some_and(|it| !it.is_set_by_client()) {
            self.set_schedule(Schedule::default());
        }
        match self {
            _ if self.format() <= format => {}
            Change::Push(push) => match push.kind {
                PushKind::Run { delay: None, .. } => push.kind = PushKind::Plain,
                PushKind::Import { aggregated: false, times: None, .. } if is_leader => {
                    return format >= V3 || self.schedule().is_none();
                }
                _ => {}
            },
            Change::DeleteGroups(deletion) if !deletion.has_exemptions() => {
                *self = Change::DeleteSelected(deletion.selection.clone());
            }
            _ => {}
        }
        self.format() <= format
    }
}
