//! Parses `/api/v1/metrics` of a Pushgateway or a cluster, one group at a time.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Read;

use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::Value;

use crate::group::{GroupTimes, GroupingKey, INSTANCE, PUSH_FAILURE_TIME, PUSH_TIME, Timeline};
use crate::pb::client::{Bucket, Histogram, LabelPair, Metric, Quantile, Summary, Untyped};
use crate::time::clock::UnixNanos;

pub(super) const PATH: &str = "/api/v1/metrics";

pub(super) struct ListedGroup {
    pub(super) key: GroupingKey,
    /// The creation time is the oldest time stamp, which is exact unless a push has failed.
    pub(super) times: GroupTimes,
    pub(super) is_aggregated: bool,
    /// With the push time families.
    pub(super) families: BTreeMap<String, ListedFamily>,
}

#[derive(Deserialize)]
pub(super) struct ListedFamily {
    #[serde(rename = "time_stamp", deserialize_with = "time_stamp")]
    pub(super) pushed_at: UnixNanos,
    #[serde(rename = "type")]
    pub(super) kind: String,
    pub(super) help: Option<String>,
    pub(super) metrics: Vec<Series>,
}

/// A series with sorted labels. A single number is untyped, and a native histogram has no value.
#[derive(Deserialize)]
#[serde(from = "Fields")]
pub(super) struct Series(pub(super) Metric);

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    labels: BTreeMap<String, String>,
    value: String,
    count: String,
    sum: String,
    quantiles: Value,
    buckets: Value,
}

impl From<Fields> for Series {
    fn from(fields: Fields) -> Series {
        let pair = |(name, value)| LabelPair { name: Some(name), value: Some(value) };
        Series(Metric {
            untyped: fields.value.parse().ok().map(|it| Untyped { value: Some(it) }),
            summary: fields.summary().map(Box::new),
            histogram: fields.histogram().map(Box::new),
            label: fields.labels.into_iter().map(pair).collect(),
            ..Metric::default()
        })
    }
}

impl Fields {
    fn summary(&self) -> Option<Summary> {
        let quantile = by_bound(&self.quantiles, |quantile, value| {
            Some(Quantile { quantile, value: Some(value.parse().ok()?) })
        })?;
        let (sample_count, sample_sum) = (count(&self.count)?.0, Some(self.sum.parse().ok()?));
        Some(Summary { sample_count, sample_sum, quantile, created_timestamp: None })
    }

    fn histogram(&self) -> Option<Histogram> {
        let bucket = by_bound(&self.buckets, |upper_bound, value| {
            let (cumulative_count, cumulative_count_float) = count(value)?;
            Some(Bucket { cumulative_count, cumulative_count_float, upper_bound, exemplar: None })
        })?;
        let (sample_count, sample_count_float) = count(&self.count)?;
        let sample_sum = Some(self.sum.parse().ok()?);
        Some(Histogram {
            sample_count,
            sample_count_float,
            sample_sum,
            bucket,
            ..Histogram::default()
        })
    }
}

/// Converts the quantiles or buckets of an object, in ascending order.
fn by_bound<T>(object: &Value, convert: fn(Option<f64>, &str) -> Option<T>) -> Option<Vec<T>> {
    let pairs = object.as_object()?.iter().map(|(bound, it)| bound.parse().ok().zip(it.as_str()));
    let mut pairs: Vec<(f64, &str)> = pairs.collect::<Option<_>>()?;
    pairs.sort_by(|a, b| a.0.total_cmp(&b.0));
    pairs.into_iter().map(|(bound, value)| convert(Some(bound), value)).collect()
}

/// A count as an integer, or else as a float.
fn count(text: &str) -> Option<(Option<u64>, Option<f64>)> {
    let (integer, float) = (text.parse().ok(), text.parse().ok()?);
    Some((integer, integer.is_none().then_some(float)))
}

fn time_stamp<'de, D: Deserializer<'de>>(json: D) -> Result<UnixNanos, D::Error> {
    let time: jiff::Timestamp = String::deserialize(json)?.parse().map_err(Error::custom)?;
    time.as_nanosecond().try_into().map(UnixNanos).map_err(Error::custom)
}

impl ListedGroup {
    /// `None` if it has no push time.
    fn new(
        key: Option<GroupingKey>,
        families: BTreeMap<String, ListedFamily>,
        is_aggregated: bool,
    ) -> Option<Self> {
        let time = |name| {
            let family = families.get(name)?;
            let seconds = family.metrics.first()?.0.untyped?.value?;
            // Any other value is 0 for never, or has been pushed by a client.
            ((seconds - family.pushed_at.as_seconds()).abs() < 1.0).then_some(family.pushed_at)
        };
        let created = families.values().map(|it| it.pushed_at).min()?;
        let times =
            GroupTimes { created, succeeded: time(PUSH_TIME), failed: time(PUSH_FAILURE_TIME) };
        let implied = families.get(PUSH_TIME)?.metrics.first()?.0.label.iter();
        let labels = implied.filter(|it| (it.name(), it.value()) != (INSTANCE, ""));
        let labels = labels.map(|it| (it.name().to_owned(), it.value().to_owned()));
        Some(ListedGroup {
            key: key.unwrap_or_else(|| GroupingKey::new(labels)),
            times,
            is_aggregated,
            families,
        })
    }

    pub(super) fn timeline(&self) -> Timeline<'_> {
        let families = self.families.iter().map(|(name, it)| (name.as_bytes(), it.pushed_at));
        Timeline::new(self.times, families)
    }
}

impl<'de> Deserialize<'de> for ListedGroup {
    fn deserialize<D: Deserializer<'de>>(json: D) -> Result<Self, D::Error> {
        json.deserialize_map(GroupVisitor)
    }
}

struct GroupVisitor;

/// The fields of a group, in both gateways. A metric with such a name replaces the field.
const FIELDS: [&str; 5] =
    ["labels", "last_push_successful", "aggregated", "expires_at", "expected_by"];

/// It is buffered, and so too expensive for every family.
#[derive(Deserialize)]
#[serde(untagged)]
enum FieldOrFamily {
    Family(ListedFamily),
    Labels(BTreeMap<String, String>),
    Other(IgnoredAny),
}

impl<'de> Visitor<'de> for GroupVisitor {
    type Value = ListedGroup;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a group")
    }

    fn visit_map<M: MapAccess<'de>>(self, mut map: M) -> Result<ListedGroup, M::Error> {
        let (mut key, mut families, mut is_aggregated) = (None, BTreeMap::new(), false);
        while let Some(name) = map.next_key::<String>()? {
            let value = if FIELDS.contains(&&*name) {
                map.next_value()?
            } else {
                FieldOrFamily::Family(map.next_value()?)
            };
            match value {
                FieldOrFamily::Family(family) => drop(families.insert(name, family)),
                FieldOrFamily::Labels(labels) => key = Some(GroupingKey::new(labels)),
                FieldOrFamily::Other(IgnoredAny) => is_aggregated |= name == "aggregated",
            }
        }
        ListedGroup::new(key, families, is_aggregated)
            .ok_or_else(|| Error::missing_field(PUSH_TIME))
    }
}

/// Calls `visit` for each group of a response, before it is known whether that is complete.
pub(super) fn parse(body: impl Read, visit: &mut dyn FnMut(ListedGroup)) -> serde_json::Result<()> {
    let mut json = serde_json::Deserializer::from_reader(body);
    json.deserialize_map(EachGroup(visit))?;
    json.end()
}

/// Visits the response, and then the list in it.
struct EachGroup<'a>(&'a mut dyn FnMut(ListedGroup));

impl<'de> Visitor<'de> for EachGroup<'_> {
    type Value = ();

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a list of groups in the field `data`")
    }

    fn visit_map<M: MapAccess<'de>>(self, mut map: M) -> Result<(), M::Error> {
        let mut data = None;
        while let Some(name) = map.next_key::<String>()? {
            if name == "data" {
                data = Some(map.next_value_seed(EachGroup(self.0))?);
            } else {
                map.next_value::<IgnoredAny>()?;
            }
        }
        data.ok_or_else(|| Error::missing_field("data"))
    }

    fn visit_seq<S: SeqAccess<'de>>(self, mut list: S) -> Result<(), S::Error> {
        while let Some(group) = list.next_element()? {
            self.0(group);
        }
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for EachGroup<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        json.deserialize_seq(self)
    }
}
