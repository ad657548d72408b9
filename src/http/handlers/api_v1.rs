//! The Pushgateway's JSON API: `/api/v1/status` and `/api/v1/metrics`.

use http::StatusCode;

use super::scrape::read_values;
use crate::api::{ServerStatus, json};
use crate::http::response::document::json_response;
use crate::http::response::error::ApiResult;
use crate::http::response::metric_json::AllGroups;
use crate::http::response::reply::{self, Reply};
use crate::http::state::{LogPosition, RequestContext, SharedState};
use crate::time::clock::rfc3339;

/// Returns build information, flags and start time.
pub(crate) async fn status(state: &SharedState, _: &mut RequestContext) -> Reply {
    json_response(json::success(&ServerStatus {
        build_information: state.options.build.api_fields().into(),
        flags: state.settings().shown.clone(),
        start_time: rfc3339(state.options.started),
    }))
}

/// Returns all groups with all their metrics.
pub(crate) async fn metrics(state: &SharedState, ctx: &mut RequestContext) -> ApiResult<Reply> {
    let (reading, omitted) = read_values(state, ctx).await?;
    let position = LogPosition::from_read(&reading);
    let reply = state.outlet(ctx).json(move |out| out.document(&AllGroups(&reading.view))).await?;
    Ok(state.with_position(omitted.mark(reply), position))
}

/// Responds to a CORS preflight request.
pub(crate) async fn preflight(_: &SharedState, _: &mut RequestContext) -> Reply {
    let mut reply = reply::empty(StatusCode::OK);
    reply::add_cors_headers(&mut reply);
    reply
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::group::change::{Batch, Mutation, Push, PushedFamily};
    use crate::group::{GroupStore, GroupingKey, PushMode, RequestId, StateLimits, View};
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
        let families: Vec<_> = families.iter().map(pushed).collect();
        let change = Push::pack(key, PushMode::Merge, &families).into();
        let mutations = vec![Mutation::new(RequestId([1; 16]), change)];
        let mut store = GroupStore::new([0; 16]);
        let at = UnixNanos(1_700_000_000_120_000_000);
        store.apply_entry(1, &Batch::new(at, StateLimits::default(), mutations));
        store.view()
    }

    fn document(view: &View) -> String {
        String::from_utf8(json::success(&AllGroups(view)).concat()).unwrap()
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
