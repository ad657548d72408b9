//! The sequential specification: what each write does to one group.

use std::collections::BTreeSet;

use crate::history::{Action, Cells, Family, Request};

/// A group's state: `None` if it does not exist, empty if it only had failed pushes.
pub(super) type State = Option<Cells>;

/// The group's state after `action`, which must not target another group.
pub(super) fn after(state: Option<&Cells>, action: &Action) -> State {
    match action {
        Action::Put { cells, .. } => Some(cells.clone()),
        Action::Post { cells, .. } => {
            let mut merged = state.cloned().unwrap_or_default();
            merged.extend(cells.iter().map(|(family, cell)| (family.clone(), *cell)));
            Some(merged)
        }
        Action::Delete { .. } | Action::Wipe => None,
        Action::Inconsistent { .. } => Some(state.cloned().unwrap_or_default()),
        Action::Add { .. } | Action::Sum(_) | Action::Scrape => state.cloned(),
    }
}

/// All families that the requests push.
pub(super) fn families<'a>(requests: &[&'a Request<'_>]) -> BTreeSet<&'a Family> {
    let cells = requests.iter().filter_map(|request| request.op.action.cells());
    cells.flat_map(Cells::keys).collect()
}

/// Whether an indeterminate write that no read saw can be ignored: it only sets unique values, so if
/// it happened, another write replaced them before any read.
pub(super) fn is_ignorable(action: &Action, families: &BTreeSet<&Family>) -> bool {
    match action {
        Action::Post { .. } | Action::Add { .. } | Action::Sum(_) | Action::Scrape => true,
        // A PUT removes the families that it omits, which a read could see.
        Action::Put { cells, .. } => cells.len() == families.len(),
        Action::Delete { .. } | Action::Inconsistent { .. } | Action::Wipe => false,
    }
}
