//! Groups by selector: listing and deleting them.

use http::{Method, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::client::{self, Opened, Told};
use super::invocation::Invocation;
use super::{Done, Failure, table};
use crate::exposition::goquote::quote;
use crate::exposition::name::is_legacy_label_name;

/// A million groups with long labels.
const LIST_BYTES_MAX: usize = 1 << 30;

pub(super) async fn list(asked: &Invocation) -> Result<Done, Failure> {
    let data = data(client::get(asked, &path(asked)).await?, Failure::NoAnswer).await?;
    if asked.json {
        return Ok(Done::well(table::json(&data)));
    }
    let row = |group: &Value| {
        let is = |name| group.get(name) == Some(&Value::Bool(true));
        let time = |name| {
            let exact = table::field(group, name);
            let shown = exact.split_once('.').map(|(seconds, _)| format!("{seconds}Z"));
            shown.unwrap_or(exact)
        };
        vec![
            selector(group),
            table::field(group, "series"),
            time("last_push") + if is("last_push_successful") { "" } else { " failed" },
            time("expires_at"),
            time("expected_by") + if is("overdue") { " overdue" } else { "" },
        ]
    };
    let rows: Vec<_> = groups(&data).map(row).collect();
    Ok(Done::well(table::columns(
        &["GROUP", "SERIES", "LAST PUSH", "EXPIRES", "NEXT PUSH BY"],
        &rows,
    )))
}

pub(super) async fn delete(asked: &Invocation) -> Result<Done, Failure> {
    let path = path(asked);
    let opened = client::once(&asked.endpoints, Method::DELETE, &path, asked.timeout).await?;
    let data = data(opened, Failure::Unknown).await?;
    if asked.json {
        return Ok(Done::well(table::json(&data)));
    }
    let mut lines: Vec<_> = groups(&data).map(|group| selector(group) + &mark(group)).collect();
    let verb = if asked.dry_run { "would delete" } else { "deleted" };
    lines.push(match (data.get("warning").and_then(Value::as_str), lines.len()) {
        (Some(warning), _) => warning.to_owned(),
        (None, 1) => format!("{verb} 1 group"),
        (None, count) => format!("{verb} {count} groups"),
    });
    let out = lines.join("\n") + "\n";
    Ok(match note(&data) {
        Some(note) => Done::but(out, 0, &note),
        None => Done::well(out),
    })
}

/// Why `--keep-scheduled` would keep a group of a dry run.
fn mark(group: &Value) -> String {
    let setting = |(field, label)| Some(format!("{label} {}", group.get(field)?.as_str()?));
    let settings = [("ttl", "TTL"), ("expect_every", "push expected every")];
    let settings: Vec<_> = settings.into_iter().filter_map(setting).collect();
    if settings.is_empty() { String::new() } else { format!("  # {}", settings.join(", ")) }
}

/// What there is to say about scheduled groups.
fn note(data: &Value) -> Option<String> {
    let number = |name| data.get(name).and_then(Value::as_u64).filter(|number| *number > 0);
    let marked = groups(data).filter(|group| group.get("scheduled").is_some()).count();
    match (number("kept"), number("kept_until_upgraded")) {
        (Some(kept), Some(others)) => Some(format!(
            "groups kept: {kept}; {others} of them only because they share a job with a scheduled \
             group, until the upgrade has ended"
        )),
        (Some(kept), None) => Some(format!("scheduled groups kept: {kept}")),
        (None, _) => (marked > 0).then(|| {
            format!("groups with a TTL or an expected push: {marked}; --keep-scheduled keeps them")
        }),
    }
}

fn path(asked: &Invocation) -> String {
    let operand = Some(&asked.operand).filter(|operand| !operand.is_empty());
    let pairs = (operand.into_iter().chain(&asked.selectors).map(|text| ("match", &**text)))
        .chain(asked.older_than.as_deref().map(|age| ("older_than", age)))
        .chain(asked.keep_scheduled.then_some(("keep_scheduled", "true")))
        .chain(asked.dry_run.then_some(("dry_run", "true")))
        .map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC)));
    format!("/api/v1/groups?{}", pairs.collect::<Vec<_>>().join("&"))
}

/// `broken` is what it means if the answer does not come to its end.
async fn data(opened: Opened, broken: fn(String) -> Failure) -> Result<Value, Failure> {
    let endpoint = opened.endpoint.shown.clone();
    let told = opened.read_up_to(LIST_BYTES_MAX).await;
    let told = told.map_err(|why| broken(format!("{endpoint}: {why}")))?;
    refusal(&told)
        .map_or_else(|| client::data(&told), |text| Err(Failure::Refused { endpoint, text }))
}

fn refusal(told: &Told) -> Option<String> {
    match told.status {
        StatusCode::OK => None,
        StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED => Some(
            "it knows no selectors: it is an older version, or the URL lacks its route prefix"
                .into(),
        ),
        _ => Some(serde_json::from_slice::<Value>(&told.body).ok()?.get("error")?.as_str()?.into()),
    }
}

fn groups(data: &Value) -> impl Iterator<Item = &Value> {
    data.get("groups").and_then(Value::as_array).into_iter().flatten()
}

/// A group's labels, the job first, as they can be typed again.
fn selector(group: &Value) -> String {
    let labels = group.get("labels").and_then(Value::as_object);
    let mut labels: Vec<_> = labels.into_iter().flatten().collect();
    labels.sort_by_key(|(name, _)| *name != "job");
    let label = |(name, value): (&String, &Value)| {
        let name = if is_legacy_label_name(name) { name.clone() } else { quote(name.as_bytes()) };
        format!("{name}={}", quote(value.as_str().unwrap_or_default().as_bytes()))
    };
    format!("{{{}}}", labels.into_iter().map(label).collect::<Vec<_>>().join(","))
}
