//! Merges the pushed labels of a series with those that its group implies, and checks their names.

use super::names::check_escaped;
use super::rules::SeriesError;
use crate::exposition::flat::Label;
use crate::group::model::labels::{Labels, compare_names};
use crate::group::model::{GroupingKey, INSTANCE};

/// The order and the sources of the labels that a series has in its group. They depend only on the
/// pushed names, which the next series usually repeats.
pub(super) struct Layout<'p> {
    key: &'p GroupingKey,
    labels_max: usize,
    has_utf8_names: bool,
    /// The pushed names, in their order, and the label that their type reserves.
    names: Vec<&'p [u8]>,
    bound_label: Option<&'static str>,
    /// Sorted by name. Empty before the first series.
    slots: Vec<(Label<'p>, Source)>,
    /// Why these names are invalid, if they are.
    pub(super) error: Option<SeriesError>,
}

#[derive(Clone, Copy)]
enum Source {
    Implied,
    /// The key overwrites a pushed label.
    Overwritten,
    /// The pushed label at this index.
    Own(usize),
    /// A pushed `instance` that the key lacks. An empty one is implied.
    Instance(usize),
}

impl<'p> Layout<'p> {
    /// `has_utf8_names`: whether a name may be outside the legacy character set.
    pub(super) fn new(key: &'p GroupingKey, labels_max: usize, has_utf8_names: bool) -> Self {
        Layout {
            key,
            labels_max,
            has_utf8_names,
            names: Vec::new(),
            bound_label: None,
            slots: Vec::new(),
            error: None,
        }
    }

    /// The labels of a series in its group, sorted by name, and whether each is its own.
    #[inline]
    pub(super) fn merge(
        &mut self,
        pushed: &[Label<'p>],
        bound_label: Option<&'static str>,
    ) -> impl Iterator<Item = (Label<'p>, bool)> {
        let names = pushed.iter().map(|label| &label.name);
        if self.slots.is_empty() || self.bound_label != bound_label || !names.eq(&self.names) {
            self.arrange(pushed, bound_label);
        }
        self.slots.iter().map(|(implied, source)| match *source {
            Source::Own(at) if let Some(label) = pushed.get(at) => (*label, true),
            Source::Instance(at) if let Some(label) = pushed.get(at) => {
                (*label, !label.value.is_empty())
            }
            _ => (*implied, false),
        })
    }

    fn arrange(&mut self, pushed: &[Label<'p>], bound_label: Option<&'static str>) {
        self.names.clear();
        self.names.extend(pushed.iter().map(|label| label.name));
        self.bound_label = bound_label;
        let implied = Labels { rest: self.key.implied_labels() };
        self.slots.clear();
        self.slots
            .extend(implied.map(|it| (Label { name: it.name, value: it.value }, Source::Implied)));
        self.slots.extend(pushed.iter().enumerate().map(|(at, label)| (*label, Source::Own(at))));
        self.slots.sort_by(|(a, _), (b, _)| compare_names(a.name, b.name));
        // The key overwrites only the first of a name, so that a repeated label is still detected.
        self.slots.dedup_by(|(later, later_source), (first, source)| {
            let (Source::Implied, Source::Own(at)) = (*source, *later_source) else { return false };
            if first.name == later.name {
                let is_kept = first.name == INSTANCE.as_bytes() && self.key.get(INSTANCE).is_none();
                *source = if is_kept { Source::Instance(at) } else { Source::Overwritten };
            }
            first.name == later.name
        });
        self.error = self.check().err();
    }

    fn check(&self) -> Result<(), SeriesError> {
        if self.slots.len() > self.labels_max {
            return Err(SeriesError::TooManyLabels {
                labels: self.slots.len(),
                max: self.labels_max,
            });
        }
        let names = self.slots.iter().map(|(label, _)| label.name);
        let text = |name| String::from_utf8_lossy(name).into_owned();
        let mut previous: &[u8] = b"";
        for name in names.clone() {
            if name == previous {
                return Err(SeriesError::RepeatedLabel(text(name)));
            }
            if name.starts_with(b"__") {
                return Err(SeriesError::InvalidLabel(text(name)));
            }
            if let Some(label) = self.bound_label.filter(|label| label.as_bytes() == name) {
                return Err(SeriesError::BoundLabel(label));
            }
            previous = name;
        }
        if self.has_utf8_names {
            check_escaped(&names.filter_map(|name| str::from_utf8(name).ok()))?;
        }
        Ok(())
    }
}
