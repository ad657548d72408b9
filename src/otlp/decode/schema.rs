//! The messages of a request, as far as they own memory or are translated.

use opentelemetry_proto::tonic::common::v1::{AnyValue, EntityRef, KeyValue};
use opentelemetry_proto::tonic::metrics::v1::summary_data_point::ValueAtQuantile;
use opentelemetry_proto::tonic::metrics::v1::{
    Exemplar, ExponentialHistogramDataPoint, HistogramDataPoint, Metric, NumberDataPoint,
    ResourceMetrics, ScopeMetrics, SummaryDataPoint,
};

use crate::exposition::ParseError;
use crate::limits::OTLP_ATTRIBUTE_DEPTH_MAX;
use crate::otlp::budget::Budget;

/// The most fields that a message has here.
pub(super) const FIELDS_MAX: usize = 12;
/// Allocator overhead per string.
const ALLOCATION_BYTES: usize = 16;

/// The fields of a message.
pub(super) struct Message(pub(super) &'static [Field]);

/// The type of a field.
#[derive(Clone, Copy)]
pub(super) enum Kind {
    Message(&'static Message),
    Text,
    Bytes,
    /// Bytes that are hexadecimal in JSON.
    Id,
    Bool,
    Temporality,
    Double,
    Fixed64,
    Sfixed64,
    Int64,
    Uint32,
    Uint64,
    Sint32,
}

/// The limit that a field counts against, besides memory.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Limit {
    None,
    Resources,
    Points,
    Parts,
    Depth,
}

pub(super) struct Field {
    pub(super) number: u32,
    /// The name in JSON.
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    /// The size of a decoded element; 0 unless the field is repeated.
    element_bytes: usize,
    /// Whether it belongs to the `oneof` of its message.
    pub(super) is_choice: bool,
    limit: Limit,
}

impl Field {
    pub(super) fn is_repeated(&self) -> bool {
        self.element_bytes > 0
    }

    pub(super) fn is_point(&self) -> bool {
        self.limit == Limit::Points
    }

    pub(super) fn is_exemplar(&self) -> bool {
        matches!(self.kind, Kind::Message(it) if std::ptr::eq(it, &raw const EXEMPLAR))
    }

    /// Counts `more` values that follow `before` others, and whose strings have `text_bytes`.
    #[inline]
    pub(super) fn count(
        &self,
        (before, more): (usize, usize),
        text_bytes: usize,
        budget: &mut Budget<'_>,
    ) -> Result<(), ParseError> {
        match self.limit {
            Limit::Resources => budget.count_resources(more)?,
            Limit::Points => budget.count_points(more)?,
            Limit::Parts => budget.count_parts(more)?,
            Limit::None | Limit::Depth => {}
        }
        // A `Vec` starts with a capacity of four, and doubles.
        let capacity = |len: usize| if len == 0 { 0 } else { len.max(4).next_power_of_two() };
        let list = (capacity(before + more) - capacity(before)) * self.element_bytes;
        let text = if text_bytes == 0 { 0 } else { text_bytes + ALLOCATION_BYTES };
        if list + text == 0 { Ok(()) } else { budget.reserve_decoded(list + text) }
    }

    /// The nesting of arrays and key-value lists within this field, given that around it.
    #[inline]
    pub(super) fn depth_within(&self, around: usize) -> Result<usize, ParseError> {
        let depth = around + usize::from(self.limit == Limit::Depth);
        if depth <= OTLP_ATTRIBUTE_DEPTH_MAX {
            return Ok(depth);
        }
        Err(ParseError::Syntax(format!(
            "an attribute has more than {OTLP_ATTRIBUTE_DEPTH_MAX} levels of arrays and key-value \
             lists; flatten it"
        )))
    }

    const fn limited(self, limit: Limit) -> Field {
        Field { limit, ..self }
    }
}

const fn one(number: u32, name: &'static str, kind: Kind) -> Field {
    Field { number, name, kind, element_bytes: 0, is_choice: false, limit: Limit::None }
}

const fn choice(number: u32, name: &'static str, kind: Kind) -> Field {
    Field { is_choice: true, ..one(number, name, kind) }
}

const fn list<T>(number: u32, name: &'static str, kind: Kind) -> Field {
    Field { element_bytes: size_of::<T>(), ..one(number, name, kind) }
}

const fn attributes(number: u32, name: &'static str) -> Field {
    list::<KeyValue>(number, name, Kind::Message(&KEY_VALUE))
}

const fn points<T>(point: &'static Message) -> Field {
    list::<T>(1, "dataPoints", Kind::Message(point)).limited(Limit::Points)
}

const fn exemplars(number: u32) -> Field {
    list::<Exemplar>(number, "exemplars", Kind::Message(&EXEMPLAR)).limited(Limit::Parts)
}

const TEMPORALITY: Field = one(2, "aggregationTemporality", Kind::Temporality);
pub(super) const START: Field = one(2, "startTimeUnixNano", Kind::Fixed64);
const TIME: Field = one(3, "timeUnixNano", Kind::Fixed64);
const COUNT: Field = one(4, "count", Kind::Fixed64);
const TOTAL: Field = one(5, "sum", Kind::Double);

/// The body, as if it were a field.
pub(super) static BODY: Field = one(1, "the request", Kind::Message(&REQUEST));

pub(super) static REQUEST: Message =
    Message(&[list::<ResourceMetrics>(1, "resourceMetrics", Kind::Message(&RESOURCE_METRICS))
        .limited(Limit::Resources)]);

static RESOURCE_METRICS: Message = Message(&[
    one(1, "resource", Kind::Message(&RESOURCE)),
    list::<ScopeMetrics>(2, "scopeMetrics", Kind::Message(&SCOPE_METRICS)),
    one(3, "schemaUrl", Kind::Text),
]);

static RESOURCE: Message = Message(&[
    attributes(1, "attributes"),
    list::<EntityRef>(3, "entityRefs", Kind::Message(&ENTITY_REF)),
]);

static ENTITY_REF: Message = Message(&[
    one(1, "schemaUrl", Kind::Text),
    one(2, "type", Kind::Text),
    list::<String>(3, "idKeys", Kind::Text),
    list::<String>(4, "descriptionKeys", Kind::Text),
]);

static SCOPE_METRICS: Message = Message(&[
    one(1, "scope", Kind::Message(&SCOPE)),
    list::<Metric>(2, "metrics", Kind::Message(&METRIC)),
    one(3, "schemaUrl", Kind::Text),
]);

static SCOPE: Message = Message(&[
    one(1, "name", Kind::Text),
    one(2, "version", Kind::Text),
    attributes(3, "attributes"),
]);

static METRIC: Message = Message(&[
    one(1, "name", Kind::Text),
    one(2, "description", Kind::Text),
    one(3, "unit", Kind::Text),
    choice(5, "gauge", Kind::Message(&GAUGE)),
    choice(7, "sum", Kind::Message(&SUM)),
    choice(9, "histogram", Kind::Message(&HISTOGRAM)),
    choice(10, "exponentialHistogram", Kind::Message(&EXPONENTIAL)),
    choice(11, "summary", Kind::Message(&SUMMARY)),
    attributes(12, "metadata"),
]);

static GAUGE: Message = Message(&[points::<NumberDataPoint>(&NUMBER_POINT)]);

static SUM: Message = Message(&[
    points::<NumberDataPoint>(&NUMBER_POINT),
    TEMPORALITY,
    one(3, "isMonotonic", Kind::Bool),
]);

static HISTOGRAM: Message = Message(&[points::<HistogramDataPoint>(&HISTOGRAM_POINT), TEMPORALITY]);

static EXPONENTIAL: Message =
    Message(&[points::<ExponentialHistogramDataPoint>(&EXPONENTIAL_POINT), TEMPORALITY]);

static SUMMARY: Message = Message(&[points::<SummaryDataPoint>(&SUMMARY_POINT)]);

static NUMBER_POINT: Message = Message(&[
    attributes(7, "attributes"),
    START,
    TIME,
    choice(4, "asDouble", Kind::Double),
    choice(6, "asInt", Kind::Sfixed64),
    exemplars(5),
    one(8, "flags", Kind::Uint32),
]);

static HISTOGRAM_POINT: Message = Message(&[
    attributes(9, "attributes"),
    START,
    TIME,
    COUNT,
    TOTAL,
    list::<u64>(6, "bucketCounts", Kind::Fixed64).limited(Limit::Parts),
    list::<f64>(7, "explicitBounds", Kind::Double),
    exemplars(8),
    one(10, "flags", Kind::Uint32),
]);

static EXPONENTIAL_POINT: Message = Message(&[
    attributes(1, "attributes"),
    START,
    TIME,
    COUNT,
    TOTAL,
    one(6, "scale", Kind::Sint32),
    one(7, "zeroCount", Kind::Fixed64),
    one(8, "positive", Kind::Message(&BUCKETS)),
    one(9, "negative", Kind::Message(&BUCKETS)),
    one(10, "flags", Kind::Uint32),
    exemplars(11),
    one(14, "zeroThreshold", Kind::Double),
]);

static BUCKETS: Message = Message(&[
    one(1, "offset", Kind::Sint32),
    list::<u64>(2, "bucketCounts", Kind::Uint64).limited(Limit::Parts),
]);

static SUMMARY_POINT: Message = Message(&[
    attributes(7, "attributes"),
    START,
    TIME,
    COUNT,
    TOTAL,
    list::<ValueAtQuantile>(6, "quantileValues", Kind::Message(&QUANTILE)).limited(Limit::Parts),
    one(8, "flags", Kind::Uint32),
]);

static QUANTILE: Message =
    Message(&[one(1, "quantile", Kind::Double), one(2, "value", Kind::Double)]);

static EXEMPLAR: Message = Message(&[
    attributes(7, "filteredAttributes"),
    one(2, "timeUnixNano", Kind::Fixed64),
    choice(3, "asDouble", Kind::Double),
    choice(6, "asInt", Kind::Sfixed64),
    one(4, "spanId", Kind::Id),
    one(5, "traceId", Kind::Id),
]);

static KEY_VALUE: Message =
    Message(&[one(1, "key", Kind::Text), one(2, "value", Kind::Message(&ANY_VALUE))]);

static ANY_VALUE: Message = Message(&[
    choice(1, "stringValue", Kind::Text),
    choice(2, "boolValue", Kind::Bool),
    choice(3, "intValue", Kind::Int64),
    choice(4, "doubleValue", Kind::Double),
    choice(5, "arrayValue", Kind::Message(&ARRAY)).limited(Limit::Depth),
    choice(6, "kvlistValue", Kind::Message(&KEY_VALUE_LIST)).limited(Limit::Depth),
    choice(7, "bytesValue", Kind::Bytes),
]);

static ARRAY: Message = Message(&[list::<AnyValue>(1, "values", Kind::Message(&ANY_VALUE))]);

static KEY_VALUE_LIST: Message = Message(&[attributes(1, "values")]);
