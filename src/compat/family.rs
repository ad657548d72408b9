//! The families of a group as values that have its key. They are built when a program asks for them.

use std::borrow::Cow;
use std::sync::Arc;

use crate::group::{Group, GroupFamily, StoredFamily};
use crate::pb::client::{MetricFamily, MetricType};
use crate::time::clock::UnixNanos;

impl Group {
    /// The families sorted by name, including the push time families. The group keeps this list until it
    /// changes.
    pub fn families(&self) -> impl ExactSizeIterator<Item = &StoredFamily> {
        let keyed =
            |it: &GroupFamily| StoredFamily { key: Arc::clone(&self.key), family: it.clone() };
        self.keyed_families
            .get_or_init(|| Box::new(self.families.iter().map(keyed).collect()))
            .iter()
    }
}

impl StoredFamily {
    /// The metric name.
    pub fn name(&self) -> &str {
        self.family.name()
    }

    /// The help text as pushed, empty if there was none.
    pub fn help(&self) -> &str {
        self.family.help()
    }

    /// The type of all its metrics.
    pub fn kind(&self) -> MetricType {
        self.family.kind()
    }

    /// The encoded metrics (see [`crate::exposition::wire`]), in the order of exposition.
    pub fn metrics(&self) -> Cow<'_, [u8]> {
        self.family.metrics(&self.key).into()
    }

    /// Number of metrics.
    pub fn series(&self) -> u32 {
        self.family.series()
    }

    /// When the family was pushed; for the push time families, when their value last changed.
    pub fn pushed_at(&self) -> UnixNanos {
        self.family.pushed_at()
    }

    /// Decodes the family into its protobuf message.
    pub fn decode(&self) -> MetricFamily {
        self.family.decode(&self.key)
    }
}
