//! The Pushgateway's JSON API: `/api/v1/status` and `/api/v1/metrics`.

use std::collections::BTreeMap;

use axum::extract::State;
use bytes::Bytes;
use http::StatusCode;

use crate::api::{ServerStatus, json};
use crate::exposition::wire::MetricsIter;
use crate::group::{Group, StoredFamily, View};
use crate::http::capacity::budget::{Exhausted, Lease};
use crate::http::response::document::json_response;
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::response::gojson::JsonWriter;
use crate::http::response::metric_json::write_metric;
use crate::http::response::reply::{self, Reply};
use crate::http::state::{HEAVY_SERIES, LogPosition, RequestContext, SharedState, offload};
use crate::time::clock::{UnixNanos, rfc3339};

/// Returns build information, flags and start time.
pub(crate) async fn status(State(state): SharedState) -> Reply {
    json_response(json::success(&ServerStatus {
        build_information: state.options.build.api_fields().into(),
        flags: state.settings().shown.clone(),
        start_time: rfc3339(state.options.started),
    }))
}

/// Returns all groups with all their metrics.
pub(crate) async fn metrics(State(state): SharedState, ctx: RequestContext) -> ApiResult<Reply> {
    let reading = state.read(&ctx).await?;
    let position = LogPosition::from_read(&reading);
    let heavy = reading.view.series_count() > HEAVY_SERIES;
    let mut lease = state.response_lease();
    let write = move || write_groups(&reading.view, &mut lease).map(|document| (document, lease));
    let written = offload(heavy, write).await?;
    let (document, lease) = written.map_err(|Exhausted| ApiError::OutOfResponseMemory)?;
    let reply = reply::hold(json_response(document), lease);
    Ok(state.with_position(reply, position))
}

/// Responds to a CORS preflight request.
pub(crate) async fn preflight() -> Reply {
    let mut reply = reply::empty(StatusCode::OK);
    reply::add_cors_headers(&mut reply);
    reply
}

/// Renders the body of [`metrics`], and charges its memory to `lease`.
pub(crate) fn write_groups(view: &View, lease: &mut Lease) -> Result<Vec<Bytes>, Exhausted> {
    let mut json = JsonWriter::default();
    json.begin_object();
    json.member_string("status", "success");
    json.key("data");
    json.begin_array();
    for group in view.groups() {
        write_group(&mut json, group, lease)?;
    }
    json.end_array();
    json.end_object();
    Ok(json.finish())
}

/// One member of a group's JSON object.
enum Member<'a> {
    Labels,
    Flag(bool),
    Deadline(UnixNanos),
    Family(&'a StoredFamily),
}

/// Writes a group. Families share the object with the fixed members, and win if names collide.
fn write_group(json: &mut JsonWriter, group: &Group, lease: &mut Lease) -> Result<(), Exhausted> {
    let mut members = BTreeMap::from([
        ("labels", Member::Labels),
        ("last_push_successful", Member::Flag(group.last_push_successful())),
    ]);
    members.extend(group.is_aggregated().then_some(("aggregated", Member::Flag(true))));
    let deadlines = group.deadlines();
    members.extend(deadlines.expires_at.map(|at| ("expires_at", Member::Deadline(at))));
    members.extend(deadlines.expected.map(|push| ("expected_by", Member::Deadline(push.by))));
    members.extend(group.families().map(|family| (family.name(), Member::Family(family))));
    json.begin_object();
    for (name, member) in members {
        json.key(name);
        match member {
            Member::Labels => json.strings(group.key().labels()),
            Member::Flag(value) => json.boolean(value),
            Member::Deadline(at) => json.string(&rfc3339(at)),
            Member::Family(family) => write_family(json, family, lease)?,
        }
    }
    json.end_object();
    Ok(())
}

fn write_family(
    json: &mut JsonWriter,
    family: &StoredFamily,
    lease: &mut Lease,
) -> Result<(), Exhausted> {
    json.begin_object();
    json.member_string("time_stamp", &rfc3339(family.pushed_at()));
    json.member_string("type", family.kind().as_str_name());
    if !family.help().is_empty() {
        json.member_string("help", family.help());
    }
    json.key("metrics");
    json.begin_array();
    for metric in MetricsIter::new(&family.metrics()) {
        write_metric(json, metric, family.kind());
        lease.grow_to(json.memory_bytes())?;
    }
    json.end_array();
    json.end_object();
    lease.grow_to(json.memory_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::{
        Batch, Change, GroupStore, GroupingKey, Mutation, PushMode, PushedFamily, RequestId,
        StateLimits,
    };
    use crate::http::capacity::budget::MemoryBudget;
    use crate::limits::Limits;
    use crate::pb::client::MetricType;
    use crate::time::clock::UnixNanos;

    fn stored(families: &[(&str, &str)]) -> View {
        let key = GroupingKey::new([("job".to_owned(), "<j>".to_owned())]);
        let pushed = |(name, help): &(&str, &str)| PushedFamily {
            name: (*name).to_owned(),
            help: (*help).to_owned(),
            kind: MetricType::Gauge,
            metrics: Bytes::new(),
        };
        let families = families.iter().map(pushed).collect();
        let change = Change::Push { key, mode: PushMode::Merge, families, schedule: None };
        let mutations = vec![Mutation { id: RequestId([1; 16]), change }];
        let mut store = GroupStore::new([0; 16]);
        let at = UnixNanos(1_700_000_000_120_000_000);
        store.apply(1, &Batch::new(at, StateLimits::default(), mutations));
        store.view()
    }

    fn document(view: &View) -> String {
        let mut lease = MemoryBudget::for_responses(&Limits::default()).lease();
        String::from_utf8(write_groups(view, &mut lease).unwrap().concat()).unwrap()
    }

    #[test]
    fn shows_groups() {
        assert_eq!(document(&GroupStore::new([0; 16]).view()), r#"{"status":"success","data":[]}"#);
        let time = r#""time_stamp":"2023-11-14T22:13:20.12Z""#;
        let families = format!(
            r#"{{"a":{{{time},"type":"GAUGE","metrics":[]}},"b":{{{time},"type":"GAUGE","help":"x\u003ey","metrics":[]}},"labels":{{"job":"\u003cj\u003e"}},"last_push_successful":true,"push_failure_time_seconds":"#
        );
        let text = document(&stored(&[("a", ""), ("b", "x>y")]));
        let start = format!(r#"{{"status":"success","data":[{families}"#);
        assert!(text.starts_with(&start), "{text}\n{start}");
        assert!(text.ends_with(
            r#","metrics":[{"labels":{"instance":"","job":"\u003cj\u003e"},"value":"1.70000000012e+09"}]}}]}"#
        ));
    }

    #[test]
    fn lets_families_replace_the_members_of_a_group() {
        let text = document(&stored(&[("labels", ""), ("last_push_successful", "")]));
        assert!(
            text.starts_with(r#"{"status":"success","data":[{"labels":{"time_stamp":"#),
            "{text}"
        );
        assert!(text.contains(r#""last_push_successful":{"time_stamp":"#), "{text}");
        assert!(!text.contains("true"));
    }
}
