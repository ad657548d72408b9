//! Hides groups or totals from a response, without copying any part of the state.

use crate::group::model::{Group, GroupFamily};
use crate::pb::client::MetricType;

/// What a view hides. A scrape through a mask uses no cache.
#[derive(Debug, Clone, Default)]
pub(crate) struct Mask {
    /// By slot, whether the group is shown; `None` shows all.
    pub(super) slots: Option<Vec<bool>>,
    pub(super) hides_totals: bool,
}

impl Mask {
    pub(crate) fn shows(&self, group: &Group, family: &GroupFamily) -> bool {
        self.slots.as_ref().is_none_or(|slots| slots.get(group.slot as usize) == Some(&true))
            && !(self.hides_totals && is_total(group, family))
    }
}

/// Whether the family has totals, or an addition would continue it.
pub(super) fn is_total(group: &Group, family: &GroupFamily) -> bool {
    group.is_aggregated() && (family.kind() != MetricType::Gauge || group.has_total_in(family))
}
