//! The state of an upgrade, and the end of its downgrade window.

use serde_json::{Value, json};

use super::invocation::Invocation;
use super::members::make;
use super::peers::Cluster;
use super::table::{self, field};
use super::verbs::FINISH_UPGRADE;
use super::{DRY_RUN, Done, Failure};

/// The rows of `ctl status`; none for a replica that does not report its log format.
pub(super) fn rows(cluster: &Value) -> Vec<(&'static str, String)> {
    let Some(upgrade) = cluster.get("upgrade") else { return Vec::new() };
    let (format, newest) = (field(upgrade, "log_format"), field(upgrade, "newest_log_format"));
    if is_finished(upgrade) {
        return vec![("log format", format)];
    }
    let end = upgrade.get("downgrade_window_ends_at").and_then(Value::as_str);
    let format = ("log format", format!("{format} (this version: {newest})"));
    let end = end.map(|end| ("rollback until", end.to_owned()));
    [format, ("upgrade", field(upgrade, "waiting_for"))].into_iter().chain(end).collect()
}

fn is_finished(upgrade: &Value) -> bool {
    field(upgrade, "state") == "finished"
}

/// Ends the downgrade window now.
pub(super) async fn finish(asked: &Invocation) -> Result<Done, Failure> {
    let cluster = Cluster::find(&asked.endpoints, asked.timeout).await?;
    let refused = |text: String| Failure::Refused { endpoint: cluster.endpoint.clone(), text };
    let upgrade = cluster.told.get("upgrade").cloned();
    let upgrade =
        upgrade.ok_or_else(|| refused("it runs an older version: upgrade it first".into()))?;
    let (from, to) = (field(&upgrade, "log_format"), field(&upgrade, "newest_log_format"));
    let text = if is_finished(&upgrade) {
        format!("the upgrade has already finished: the log format is {to}")
    } else if field(&upgrade, "state") == "waiting_for_member" {
        let why = field(&upgrade, "waiting_for");
        return Err(refused(format!("{why}: upgrade and start it, or remove it, first")));
    } else {
        let plan = format!(
            "the log format changes from {from} to {to}; after that, only a backup can roll back to \
             the previous version"
        );
        if asked.dry_run {
            format!("{plan}\n{DRY_RUN}")
        } else {
            make(cluster, &asked.endpoints, asked.timeout, &FINISH_UPGRADE, "").await?;
            format!("{plan}\n{}", FINISH_UPGRADE.done_bare)
        }
    };
    if asked.json {
        let (from, to) = (upgrade.get("log_format"), upgrade.get("newest_log_format"));
        let report = json!({ "done": text, "dry_run": asked.dry_run, "from": from, "to": to });
        return Ok(Done::well(table::json(&report)));
    }
    Ok(Done::well(format!("{text}\n")))
}
