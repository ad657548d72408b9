//! Hides added totals from a stale read. Another replica may have shown higher ones, and Prometheus
//! takes a counter that falls for a reset.

use std::sync::Arc;

use crate::group::model::Group;
use crate::group::state::View;
use crate::pb::client::MetricType;

impl View {
    /// Removes the families that have totals, or that an addition would continue, from the aggregated
    /// groups that are shown. Returns the number of their series. The view is then fit only for rendering.
    pub(crate) fn omit_totals(&mut self, is_shown: impl Fn(&Group) -> bool) -> u64 {
        let mut omitted = 0;
        for group in self.groups.clone().iter().filter(|it| it.is_aggregated() && is_shown(it)) {
            let mut rest = Group::clone(group);
            let totals = rest.families.extract_if(.., |family| {
                family.kind() != MetricType::Gauge || group.has_total_in(family)
            });
            for family in totals {
                self.families.remove(family.name(), &group.key);
                omitted += u64::from(family.series());
            }
            self.groups.put(Arc::new(rest));
        }
        omitted
    }
}
