//! The rules that a push is checked against, and the ways in which a series can break them.

use crate::group::check::{COLLECTED_BEFORE, wrong_family_kind};
use crate::group::model::suffix_collision;
use crate::pb::client::MetricType;

/// The rules that the receiving replica checks a push against.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PushRules<'a> {
    /// The most labels per metric, including grouping labels.
    pub(crate) labels_max: usize,
    /// Names and types of the self-metrics, sorted by name. A push may add series of the same type.
    pub(crate) own: &'a [(&'static str, MetricType)],
}

impl PushRules<'_> {
    /// Returns an error text if a family conflicts with a self-metric by type or by sample names.
    pub(crate) fn collision(&self, name: &str, kind: MetricType) -> Option<String> {
        let self_metric_kind = |name: &str| {
            let at = self.own.binary_search_by(|(other, _)| (*other).cmp(name)).ok()?;
            self.own.get(at).map(|(_, kind)| *kind)
        };
        match self_metric_kind(name) {
            Some(expected) => (expected != kind).then(|| wrong_family_kind(name, kind, expected)),
            None => suffix_collision(name, kind, self_metric_kind),
        }
    }
}

/// Why one series is invalid. The text follows the series in a rejection.
#[derive(Debug, Clone, thiserror::Error)]
pub(super) enum SeriesError {
    #[error("is not a {}", .0.as_str_name())]
    OtherType(MetricType),
    #[error("has {labels} labels, {max} are allowed (--limits.labels-per-series)")]
    TooManyLabels { labels: usize, max: usize },
    #[error("has two or more labels with the same name: {0}")]
    RepeatedLabel(String),
    #[error("has a label with an invalid name: {0}")]
    InvalidLabel(String),
    #[error("must not have an explicit \"{0}\" label")]
    BoundLabel(&'static str),
    #[error("has two or more labels with the same name when escaped with {scheme}: {name}")]
    RepeatedWhenEscaped { scheme: &'static str, name: String },
    #[error("{COLLECTED_BEFORE}")]
    Repeated,
    #[error("{COLLECTED_BEFORE}: {label}=\"{bound}\" comes twice")]
    RepeatedBound { label: &'static str, bound: String },
    #[error("{0}")]
    NativeHistogram(String),
    #[error(
        "has the unknown clearmode {0}; use sum, aggregate, min, max, replace, family, info or delete"
    )]
    UnknownClearmode(String),
    #[error("has clearmode={0}, but /set only replaces; push it to /add, or remove the label")]
    ClearmodeAdds(String),
    #[error("has clearmode=\"delete\", which only /set accepts; push it there")]
    DeleteOutsideSet,
    #[error("is pushed although clearmode=\"delete\" deletes its metric; send two pushes")]
    PushedAndDeleted,
    #[error(
        "cannot be summed by /sum, because it may fall; make it a counter, or push its increments \
         to /add"
    )]
    NotCumulative,
}
