//! Builds a [`FlatBody`] for either parser, within the limits on series, parts and memory.

use std::hash::BuildHasher as _;

use bumpalo::Bump;
use hashbrown::{DefaultHashBuilder, HashTable};

use crate::exposition::flat::{Family, FlatBody, Series};
use crate::exposition::meter::{Meter, ReserveMemory};
use crate::exposition::{ParseError, ParseRules};

/// A list that doubles has up to twice the capacity that it needs.
pub(super) const GROWTH: usize = 2;
/// The lists start with one element for this many bytes of body, up to a maximum that needs no
/// reservation.
const BYTES_PER_ELEMENT: usize = 64;
const FIRST_CAPACITY_MAX: usize = 256;
/// The memory of a family and its entry in the index.
const FAMILY_BYTES: usize = GROWTH * (size_of::<Family<'_>>() + 16);

pub(super) struct Builder<'a, 'r> {
    pub(super) body: FlatBody<'a>,
    pub(super) texts: &'a Bump,
    pub(super) rules: &'r ParseRules,
    meter: Meter<'r>,
    pub(super) hasher: DefaultHashBuilder,
    /// Indexes of the families by name hash. Never iterated.
    by_name: HashTable<usize>,
    series: usize,
    parts: usize,
    /// The memory of `texts` that the meter has counted.
    texts_bytes: usize,
}

impl<'a, 'r> Builder<'a, 'r> {
    pub(super) fn new(
        bytes: usize,
        texts: &'a Bump,
        rules: &'r ParseRules,
        reserve: ReserveMemory<'r>,
    ) -> Self {
        let capacity = (bytes / BYTES_PER_ELEMENT).min(FIRST_CAPACITY_MAX);
        let body = FlatBody {
            families: Vec::with_capacity(capacity),
            labels: Vec::with_capacity(capacity),
            ..FlatBody::default()
        };
        Builder {
            body,
            texts,
            rules,
            meter: Meter::new(reserve),
            hasher: DefaultHashBuilder::default(),
            by_name: HashTable::with_capacity(capacity),
            series: 0,
            parts: 0,
            texts_bytes: 0,
        }
    }

    /// The index of the family with this name.
    #[inline]
    pub(super) fn find(&self, name: &str) -> Option<usize> {
        let is_match = |at: &usize| self.body.families.get(*at).is_some_and(|it| it.name == name);
        self.by_name.find(self.hasher.hash_one(name), is_match).copied()
    }

    /// Adds a family with a new name, and returns its index.
    #[inline]
    pub(super) fn add_family(&mut self, family: Family<'a>) -> Result<usize, ParseError> {
        let index = self.body.families.len();
        // Families cost memory even without series, so they are bounded as series are.
        self.rules.check_series(index + 1)?;
        self.charge(FAMILY_BYTES)?;
        let Builder { body: FlatBody { families, .. }, hasher, .. } = self;
        self.by_name.insert_unique(hasher.hash_one(family.name), index, |other| {
            hasher.hash_one(families.get(*other).map_or("", |family| family.name))
        });
        families.push(family);
        Ok(index)
    }

    /// The first capacity for the series of a family: neighbours often have equally many.
    #[inline]
    pub(super) fn series_capacity(&self, family: usize) -> usize {
        let previous = self.body.families.get(family.wrapping_sub(1));
        previous.map_or(0, |previous| previous.series.len().min(FIRST_CAPACITY_MAX))
    }

    /// Counts a series, before it is added.
    #[inline]
    pub(super) fn count_series(&mut self) -> Result<(), ParseError> {
        self.series += 1;
        self.rules.check_series(self.series)
    }

    /// Counts buckets, quantiles, spans and exemplars, before they are added.
    #[inline]
    pub(super) fn count_parts(&mut self, parts: usize) -> Result<(), ParseError> {
        self.parts = self.parts.saturating_add(parts);
        self.rules.check_parts(self.parts)
    }

    /// Accounts for a series with its labels, and for `more` bytes of its value.
    #[inline]
    pub(super) fn charge_series(&mut self, series: &Series, more: usize) -> Result<(), ParseError> {
        self.charge(
            GROWTH * (size_of::<Series>() + size_of_val(self.body.labels_of(series))) + more,
        )
    }

    /// Accounts for `bytes` more, and for the texts that were copied since the last call.
    #[inline]
    pub(super) fn charge(&mut self, bytes: usize) -> Result<(), ParseError> {
        let counted = std::mem::replace(&mut self.texts_bytes, self.texts.allocated_bytes());
        self.meter.charge(bytes.saturating_add(self.texts_bytes - counted))
    }

    /// Accounts for the texts that were copied since the last charge.
    #[inline]
    pub(super) fn charge_texts(&mut self) -> Result<(), ParseError> {
        self.charge(0)
    }

    pub(super) fn finish(self) -> FlatBody<'a> {
        FlatBody { memory: self.meter.used(), ..self.body }
    }
}
