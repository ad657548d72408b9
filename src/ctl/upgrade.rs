//! Finishes an upgrade by ending its downgrade window.

use serde_json::json;

use super::invocation::Invocation;
use super::members::make;
use super::peers::Cluster;
use super::table::{self, cell};
use super::verbs::FINISH_UPGRADE;
use super::{DRY_RUN, Done, Failure};
use crate::api::cluster::UpgradeState;

/// Ends the downgrade window now.
pub(super) async fn finish(asked: &Invocation) -> Result<Done, Failure> {
    let cluster = Cluster::find(&asked.endpoints, asked.timeout).await?;
    let refused = |text: String| Failure::Refused { endpoint: cluster.endpoint.clone(), text };
    let upgrade = cluster.info.upgrade.clone();
    let upgrade =
        upgrade.ok_or_else(|| refused("it runs an older version: upgrade it first".into()))?;
    let (from, to) = (upgrade.log_format, upgrade.newest_log_format);
    let text = if upgrade.state == UpgradeState::Finished {
        format!("the upgrade has already finished: the log format is {to}")
    } else if upgrade.state == UpgradeState::WaitingForMember {
        let why = cell(upgrade.waiting_for);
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
        let report = json!({ "done": text, "dry_run": asked.dry_run, "from": from, "to": to });
        return Ok(Done::well(table::json(&report)));
    }
    Ok(Done::well(format!("{text}\n")))
}
