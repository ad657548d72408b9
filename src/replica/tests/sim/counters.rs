//! The counter workload: additions of distinct increments, their retries, and the check of the totals.

use std::time::Duration;

use super::clients::{Client, Groups, History, Operation, Response};
use super::totals::{self, Answer, Increment, Scrape, Totals, series_and_value};
use crate::group::change::Change;
use crate::group::sanitize::prepare_addition;
use crate::group::{
    AddLimits, AddMode, AddOptions, Group, GroupingKey, Outcome, PushRules, RequestId,
};
use crate::pb::client::{Counter, LabelPair, Metric, MetricFamily, MetricType};
use crate::raft::Unavailable;
use crate::replica::tests::id;

const FAMILY: &str = "increments_total";
/// The series alternate between these groups, which no client deletes.
const GROUPS: [&str; 2] = ["counters-a", "counters-b"];
/// The request number of increment 0; those of other changes are lower.
const FIRST_REQUEST: u64 = 1 << 40;

/// The number of the increment that a request adds, if it adds one.
pub(super) fn increment_of(id: RequestId) -> Option<u64> {
    u64::from_be_bytes(id.0[..8].try_into().unwrap()).checked_sub(FIRST_REQUEST)
}

/// The request that adds the increment with this number.
pub(super) fn addition(number: u64) -> (RequestId, Change) {
    let (series, value) = series_and_value(number);
    (id(FIRST_REQUEST + number), add_to(GROUPS[usize::from(series % 2 == 1)], series, value))
}

pub(super) fn add_to(group: &str, series: u64, value: u64) -> Change {
    #[expect(clippy::cast_precision_loss, reason = "below 2^53")]
    let counter = Counter { value: Some(value as f64), ..Counter::default() };
    let label = LabelPair { name: Some("series".to_owned()), value: Some(series.to_string()) };
    let family = MetricFamily {
        name: Some(FAMILY.to_owned()),
        help: None,
        r#type: Some(MetricType::Counter.into()),
        metric: vec![Metric { label: vec![label], counter: Some(counter), ..Metric::default() }],
    };
    let key = GroupingKey::new([("job".to_owned(), group.to_owned())]);
    let limits =
        AddLimits { family_series: u64::MAX, buckets: u64::MAX, retention: Duration::ZERO };
    let options = AddOptions {
        mode: AddMode::Add,
        sum_gauges: false,
        limits,
        format: crate::group::BatchFormat::NEWEST,
    };
    let rules = PushRules { labels_max: 10, own: &[] };
    prepare_addition(key, vec![family], &options, &rules)
}

/// The series and totals that a group stores.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "sums of integers")]
pub(super) fn stored_totals(group: &Group) -> impl Iterator<Item = (u64, u64)> {
    let family = group.family(FAMILY.as_bytes());
    family.into_iter().flat_map(|family| family.decode(group.key()).metric).map(|metric| {
        let series = metric.label.iter().find(|label| label.name() == "series").unwrap();
        (series.value().parse().unwrap(), metric.counter.as_ref().unwrap().value() as u64)
    })
}

/// The totals of all increments.
pub(super) fn totals_of(groups: &Groups) -> Totals {
    let mut totals = Totals::default();
    for (series, total) in GROUPS.iter().filter_map(|it| groups.get(*it)).flat_map(|it| &it.totals)
    {
        totals.add(*series, *total);
    }
    totals
}

impl Client {
    /// Sends a new increment, or retries a recent or an old one of any client.
    pub(super) async fn add_or_retry(&self, at: usize, timeout: Duration) {
        let (random, count) = (&self.world.random, self.history.increments().len() as u64);
        let number = match random.below(6) {
            0 if count > 0 => random.below(count),
            1 if count > 0 => count - 1 - random.below(count.min(4)),
            _ => count,
        };
        self.add(at, number, timeout).await;
    }

    /// Sends the increment with this number, which is an earlier one or the next, and records the
    /// answer. Returns whether it was acknowledged.
    pub(super) async fn add(&self, at: usize, number: u64, timeout: Duration) -> bool {
        let position = usize::try_from(number).unwrap();
        if position == self.history.increments().len() {
            let new = Increment { number, sent: self.world.tick(), answer: Answer::Rejected };
            self.history.increments().push(new);
        }
        // Unlike TCP, the simulated network may deliver a rejected proposal again.
        let is_final = !self.world.net.duplicates_messages();
        let (id, change) = addition(number);
        self.history.increments_in_flight.lock().push(number);
        let response = self.push(at, id, change, timeout).await;
        {
            let mut in_flight = self.history.increments_in_flight.lock();
            let at = in_flight.iter().position(|it| *it == number).unwrap();
            in_flight.swap_remove(at);
        }
        let answer = match response {
            Some(Ok(Outcome::Applied)) => Answer::Acknowledged(self.world.tick()),
            None | Some(Err(Unavailable::Timeout(_) | Unavailable::Fatal(_))) => Answer::Unknown,
            Some(_) if is_final => return false,
            Some(_) => Answer::Unknown,
        };
        let known = &mut self.history.increments()[position].answer;
        if !matches!(known, Answer::Acknowledged(_)) {
            *known = answer;
        }
        answer != Answer::Unknown
    }
}

/// Checks the totals of all reads, ignoring the log. If `may_lose` is set, increments may be missing.
pub(super) fn check(history: &History, may_lose: bool) -> Result<(), String> {
    let (operations, mut increments) = (history.operations(), history.increments().clone());
    // A request to a replica that has crashed may outlast the run.
    for number in history.increments_in_flight.lock().iter() {
        let answer = &mut increments[usize::try_from(*number).unwrap()].answer;
        if *answer == Answer::Rejected {
            *answer = Answer::Unknown;
        }
    }
    let read = |operation: &Operation| match &operation.response {
        Response::Read { at, groups, .. } => Some((*at, totals_of(groups))),
        Response::Pushed { .. } => None,
    };
    let reads: Vec<_> = operations.iter().filter_map(|it| Some((it, read(it)?))).collect();
    let scrapes: Vec<_> = reads
        .iter()
        .map(|(Operation { started, ended, index, .. }, (at, totals))| {
            let name = format!("a read at {at}, entry {index},");
            Scrape { name, started: *started, ended: *ended, totals }
        })
        .collect();
    totals::check_at_most_once(&increments, &scrapes)?;
    if may_lose { Ok(()) } else { totals::check_none_lost(&increments, &scrapes) }
}
