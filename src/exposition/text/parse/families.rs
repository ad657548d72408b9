//! Builds metric families from sample lines.
//!
//! Most lines are one metric each. The lines of a summary or histogram are folded: those with the
//! same labels, apart from `quantile` or `le`, form one metric, wherever they are in the body.

use std::collections::BTreeSet;
use std::hash::BuildHasher as _;

use hashbrown::HashTable;

use super::altered;
use super::lexer::LineResult;
use super::value::{Number, Role, make_uniform, set_part, suffix_role};
use crate::exposition::alterations::Alteration;
use crate::exposition::builder::{Builder, GROWTH};
use crate::exposition::flat::{Family, FlatBody, Label, Series, Value};
use crate::exposition::meter::{FOLDED_BYTES, PART_BYTES};
use crate::exposition::name::bound_label;
use crate::pb::client::{Metric, MetricType};

/// The memory of a series in the index by labels.
pub(super) const INDEXED_BYTES: usize = 3 * size_of::<(u64, Position)>();

const STABLE: &str = "a family or series keeps its index until the body is parsed";

/// What a metric name resolves to: a family, and the role of the line's value in it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Target {
    pub(super) family: usize,
    pub(super) role: Role,
}

/// The indexes of a series: of its family, and within that family.
#[derive(Debug, Clone, Copy)]
pub(super) struct Position {
    pub(super) family: usize,
    pub(super) series: usize,
}

/// The families seen so far.
pub(super) struct Families<'a, 'r> {
    pub(super) out: Builder<'a, 'r>,
    /// `--push.openmetrics`.
    pub(super) openmetrics: bool,
    /// The families whose TYPE line says `info`. Their type is gauge.
    pub(super) infos: BTreeSet<usize>,
    /// Pairs of a family and the one whose TYPE line gave it its type, as `a` does for `a_total`.
    pub(super) declared_by: Vec<[usize; 2]>,
    /// The summaries and histograms, with their label hashes. Never iterated.
    by_labels: HashTable<(u64, Position)>,
}

impl<'a, 'r> Families<'a, 'r> {
    pub(super) fn new(out: Builder<'a, 'r>, openmetrics: bool) -> Self {
        Families {
            out,
            openmetrics,
            infos: BTreeSet::new(),
            declared_by: Vec::new(),
            by_labels: HashTable::new(),
        }
    }

    /// Resolves a metric name, creating its family if needed. A `_sum`, `_count` or `_bucket` name
    /// belongs to an already declared summary or histogram, unless a family has that exact name.
    pub(super) fn resolve(&mut self, name: &'a str) -> LineResult<Target> {
        if let Some(family) = self.out.find(name) {
            return Ok(Target { family, role: Role::Value });
        }
        if let Some(target) = self.resolve_suffix(name).or_else(|| self.gauge_histogram_part(name))
        {
            return Ok(target);
        }
        let family = self.out.add_family(Family { name, ..Family::default() })?;
        Ok(Target { family, role: Role::Value })
    }

    fn resolve_suffix(&self, name: &str) -> Option<Target> {
        let stem = name.strip_suffix("_count").or_else(|| name.strip_suffix("_sum"));
        let (stem, suffix) = name.split_at(stem.or_else(|| name.strip_suffix("_bucket"))?.len());
        let family = self.out.find(stem)?;
        Some(Target { family, role: suffix_role(self.get(family).kind?, suffix)? })
    }

    pub(super) fn get(&self, family: usize) -> &Family<'a> {
        self.out.body.families.get(family).expect(STABLE)
    }

    pub(super) fn get_mut(&mut self, family: usize) -> &mut Family<'a> {
        self.out.body.families.get_mut(family).expect(STABLE)
    }

    /// Gives the family a type if no TYPE line of its own preceded its first sample.
    #[inline]
    pub(super) fn infer_kind(&mut self, family: usize) {
        let Family { kind: None, name, .. } = self.get(family) else { return };
        let (declaring, kind) = self.declaring_family(name).unzip();
        self.declared_by.extend(declaring.map(|declaring| [family, declaring]));
        self.get_mut(family).kind = Some(kind.unwrap_or(MetricType::Untyped));
    }

    pub(super) fn series(&self, at: Position) -> &Series {
        self.get(at.family).series.get(at.series).expect(STABLE)
    }

    /// The metric of a series, to change more than its number.
    pub(super) fn metric_mut(&mut self, at: Position) -> LineResult<&mut Metric> {
        if self.series(at).value.metric().is_none() {
            self.out.charge(size_of::<Metric>())?;
        }
        Ok(self.get_mut(at.family).series.get_mut(at.series).expect(STABLE).value.metric_mut())
    }

    /// Records an alteration of the family.
    pub(super) fn alter(&mut self, family: usize, alteration: Alteration) {
        let name = self.get(family).name;
        self.out.body.alterations.add(alteration, name);
    }

    /// Adds a sample to its family. Its labels end the body's list, from `first_label` on.
    #[inline]
    pub(super) fn add(
        &mut self,
        family: usize,
        first_label: usize,
        number: Number,
    ) -> LineResult<Position> {
        let kind = self.get(family).kind();
        if bound_label(kind).is_none() {
            return self.add_series(family, first_label, Value::Number(kind, number.value), 0);
        }
        // One series at two times is a duplicate, which must be rejected even if times are stripped.
        let is_history = |metric: &Metric| {
            metric.timestamp_ms.is_some()
                && altered::of_sample(metric, kind, number) == Some(Alteration::RepeatedPart)
        };
        let continues = |at: &Position| !self.series(*at).value.metric().is_some_and(is_history);
        let found = self.find_series(family, self.out.body.labels.split_at(first_label).1);
        let at = if let Some(at) = found.filter(continues) {
            self.out.body.labels.truncate(first_label);
            at
        } else {
            let bytes = size_of::<Metric>() + FOLDED_BYTES + INDEXED_BYTES;
            let at = self.add_series(family, first_label, Value::Metric(Box::default()), bytes)?;
            if found.is_none() {
                self.index(at);
            }
            at
        };
        self.add_part(at, number).map(|()| at)
    }

    #[inline(always)]
    fn add_series(
        &mut self,
        family: usize,
        first_label: usize,
        value: Value,
        value_bytes: usize,
    ) -> LineResult<Position> {
        self.out.count_series()?;
        let series = Series { labels: first_label..self.out.body.labels.len(), value };
        self.out.charge_series(&series, value_bytes)?;
        let capacity = self.out.series_capacity(family);
        let list = &mut self.get_mut(family).series;
        if list.is_empty() {
            list.reserve_exact(capacity);
        }
        list.push(series);
        Ok(Position { family, series: list.len() - 1 })
    }

    /// Adds a sample to a summary or histogram.
    #[inline]
    pub(super) fn add_part(&mut self, at: Position, number: Number) -> LineResult<()> {
        self.out.count_parts(1)?;
        self.out.charge(GROWTH * PART_BYTES)?;
        let FlatBody { families, alterations, .. } = &mut self.out.body;
        let family = families.get_mut(at.family).expect(STABLE);
        let kind = family.kind();
        let metric = family.series.get_mut(at.series).expect(STABLE).value.metric_mut();
        if let Some(alteration) = altered::of_sample(metric, kind, number) {
            alterations.add(alteration, family.name);
            if matches!((number.role, number.bound), (Role::Bucket, None)) {
                alterations.lost_bucket.get_or_insert_with(|| family.name.to_owned());
            }
        }
        set_part(metric, kind, number, family.name)?;
        Ok(self.out.rules.check_buckets(count_buckets(metric))?)
    }

    /// Finds an indexed series that has these labels, in any order.
    pub(super) fn find_series(&self, family: usize, labels: &[Label<'_>]) -> Option<Position> {
        let labels_at = |at| self.out.body.labels_of(self.series(at));
        // The lines of one metric are usually adjacent, with labels in the same order.
        let last = Position { family, series: self.get(family).series.len().checked_sub(1)? };
        if self.get(family).kind.and_then(bound_label).is_some() && labels_at(last) == labels {
            return Some(last);
        }
        // No series has a name twice, so one direction is enough.
        let is_equal = |other: &[Label<'_>]| {
            other == labels
                || other.len() == labels.len() && labels.iter().all(|it| other.contains(it))
        };
        let is_match = |(_, at): &(u64, Position)| at.family == family && is_equal(labels_at(*at));
        self.by_labels.find(self.hash(family, labels), is_match).map(|(_, at)| *at)
    }

    /// Indexes a series by its labels, which no indexed series of its family has.
    pub(super) fn index(&mut self, at: Position) {
        let hash = self.hash(at.family, self.out.body.labels_of(self.series(at)));
        self.by_labels.insert_unique(hash, (hash, at), |(hash, _)| *hash);
    }

    /// A hash that does not depend on the order of the labels.
    fn hash(&self, family: usize, labels: &[Label<'_>]) -> u64 {
        let hashes = labels.iter().map(|label| self.out.hasher.hash_one(label));
        hashes.fold(self.out.hasher.hash_one(family), u64::wrapping_add)
    }

    /// Returns the families that have samples.
    pub(super) fn finish(self) -> FlatBody<'a> {
        let mut body = self.out.finish();
        body.families.retain(|family| !family.series.is_empty());
        for family in body.families.iter_mut().filter(|it| bound_label(it.kind()).is_some()) {
            for metric in family.series.iter_mut().map(|series| series.value.metric_mut()) {
                if altered::is_incomplete(metric) {
                    body.alterations.add(Alteration::MissingPart, family.name);
                }
                metric.histogram.as_deref_mut().into_iter().for_each(make_uniform);
            }
        }
        body
    }
}

fn count_buckets(metric: &Metric) -> usize {
    let quantiles = metric.summary.as_ref().map_or(0, |summary| summary.quantile.len());
    quantiles + metric.histogram.as_ref().map_or(0, |histogram| histogram.bucket.len())
}
