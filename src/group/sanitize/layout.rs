//! Merges the pushed labels of a series with those that its group implies, and checks their names.

use std::cmp::Ordering;

use super::names::check_escaped;
use super::rules::SeriesError;
use crate::exposition::flat::Label;
use crate::group::model::labels::{Labels, compare_names};
use crate::group::model::{GroupingKey, INSTANCE};

/// The order and the sources of the labels that a series has in its group. They depend only on the
/// pushed names, which the next series usually repeats.
pub(super) struct Layout<'p, 'a> {
    /// The labels that the group implies, sorted by name.
    implied: Vec<Label<'p>>,
    /// Whether the key lacks `instance`, so that a pushed one stays.
    keeps_instance: bool,
    labels_max: usize,
    has_utf8_names: bool,
    /// The pushed names, in their order, and the label that their type reserves.
    names: Vec<&'a [u8]>,
    bound_label: Option<&'static str>,
    /// Sorted by name. Empty before the first series.
    slots: Vec<(Label<'p>, Source)>,
    /// Counts the changes of the names.
    pub(super) generation: u32,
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

impl Source {
    #[inline]
    fn own<'a>(self, pushed: &[Label<'a>]) -> Option<Label<'a>> {
        match self {
            Source::Own(at) => pushed.get(at).copied(),
            Source::Instance(at) => pushed.get(at).copied().filter(|label| !label.value.is_empty()),
            Source::Implied | Source::Overwritten => None,
        }
    }
}

impl<'p, 'a: 'p> Layout<'p, 'a> {
    /// `has_utf8_names`: whether a name may be outside the legacy character set.
    pub(super) fn new(key: &'p GroupingKey, labels_max: usize, has_utf8_names: bool) -> Self {
        let implied = Labels { rest: key.implied_labels() };
        Layout {
            implied: implied.map(|it| Label { name: it.name, value: it.value }).collect(),
            keeps_instance: key.get(INSTANCE).is_none(),
            labels_max,
            has_utf8_names,
            names: Vec::new(),
            bound_label: None,
            slots: Vec::new(),
            generation: 0,
            error: None,
        }
    }

    /// Adapts the layout to a series with these labels.
    #[inline]
    pub(super) fn arrange(&mut self, pushed: &[Label<'a>], bound_label: Option<&'static str>) {
        let names = pushed.iter().map(|label| &label.name);
        if self.slots.is_empty() || self.bound_label != bound_label || !names.eq(&self.names) {
            self.rearrange(pushed, bound_label);
        }
    }

    /// The labels of the arranged series that its group does not imply, sorted by name.
    #[inline]
    pub(super) fn own(&self, pushed: &[Label<'a>]) -> impl Iterator<Item = Label<'a>> {
        self.slots.iter().filter_map(|(_, source)| source.own(pushed))
    }

    /// All labels that the arranged series has in its group, sorted by name.
    pub(super) fn all(&self, pushed: &[Label<'a>]) -> impl Iterator<Item = Label<'p>> {
        self.slots.iter().map(|(implied, source)| source.own(pushed).unwrap_or(*implied))
    }

    /// Compares two series, given their own labels, in the order of exposition: fewer labels first, then
    /// by label values, then by names.
    #[inline]
    pub(super) fn compare(&self, [a, b]: [&[Label<'a>]; 2], is_same_generation: bool) -> Ordering {
        if is_same_generation && a.len() == b.len() {
            // With equal names, the implied labels are in the same places, so the own values decide.
            let mut orders = a.iter().zip(b).map(|(a, b)| compare_names(a.value, b.value));
            return orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal);
        }
        let count =
            |own: &[Label<'_>]| own.iter().filter(|it| it.name != INSTANCE.as_bytes()).count();
        let values = |own| self.with_implied(own).map(|label| label.value);
        let names = |own| self.with_implied(own).map(|label| label.name);
        count(a)
            .cmp(&count(b))
            .then_with(|| values(a).cmp(values(b)))
            .then_with(|| names(a).cmp(names(b)))
    }

    /// Merges own labels with the implied ones, which they replace if the names are equal.
    fn with_implied<'s>(&'s self, mut own: &'s [Label<'a>]) -> impl Iterator<Item = &'s Label<'p>> {
        let mut implied = self.implied.as_slice();
        std::iter::from_fn(move || {
            let order = match (own.first(), implied.first()) {
                (Some(own), Some(implied)) => compare_names(own.name, implied.name),
                (Some(_), None) => Ordering::Less,
                (None, _) => Ordering::Greater,
            };
            let next_implied = order.is_ge().then(|| implied.split_off_first()).flatten();
            if order.is_le() { own.split_off_first() } else { next_implied }
        })
    }

    fn rearrange(&mut self, pushed: &[Label<'a>], bound_label: Option<&'static str>) {
        self.generation = self.generation.wrapping_add(1);
        self.names.clear();
        self.names.extend(pushed.iter().map(|label| label.name));
        self.bound_label = bound_label;
        self.slots.clear();
        self.slots.extend(self.implied.iter().map(|label| (*label, Source::Implied)));
        self.slots.extend(pushed.iter().enumerate().map(|(at, label)| (*label, Source::Own(at))));
        self.slots.sort_by(|(a, _), (b, _)| compare_names(a.name, b.name));
        // The key overwrites only the first of a name, so that a repeated label is still detected.
        self.slots.dedup_by(|(later, later_source), (first, source)| {
            let (Source::Implied, Source::Own(at)) = (*source, *later_source) else { return false };
            if first.name == later.name {
                let is_kept = first.name == INSTANCE.as_bytes() && self.keeps_instance;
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
