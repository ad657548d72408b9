//! Finishes an upgrade by ending its downgrade window.

use serde_json::json;

use super::change::Change;
use crate::api::cluster::UpgradeState;
use crate::ctl::args::Finish;
use crate::ctl::progress::{CONNECTING, Progress};
use crate::ctl::remote::peers::Cluster;
use crate::ctl::table::cell;
use crate::ctl::{Answer, DRY_RUN, Failure};

/// Ends `--storage.downgrade-window` now, after which the previous version cannot open the data.
pub(in crate::ctl) async fn finish(args: &Finish) -> Result<Answer, Failure> {
    let progress = Progress::start(args.output, CONNECTING);
    let cluster = Cluster::find(&args.remote.endpoints, args.remote.timeout).await?;
    let rejected = |text: String| Failure::rejected(&cluster.endpoint, text);
    let upgrade = cluster.info.upgrade.clone();
    let upgrade = upgrade
        .ok_or_else(|| rejected("the replica is not running Raft; see `ctl status`".into()))?;
    let from = upgrade.log_format;
    let to = upgrade.newest_log_format;
    let text = if upgrade.state == UpgradeState::Finished {
        format!("the upgrade has already finished: the log format is {to}")
    } else if upgrade.state == UpgradeState::WaitingForMember {
        let why = cell(upgrade.waiting_for);
        return Err(rejected(format!("{why}: upgrade and start it, or remove it, first")));
    } else {
        let plan = format!(
            "the log format changes from {from} to {to}; after that, only a backup can roll back to \
             the previous version"
        );
        if args.dry_run {
            format!("{plan}\n{DRY_RUN}")
        } else {
            progress.step(&Change::FinishUpgrade.step());
            Change::FinishUpgrade.execute(&cluster).await?;
            format!("{plan}\n{}", Change::FinishUpgrade.done())
        }
    };
    let report = json!({ "done": text, "dry_run": args.dry_run, "from": from, "to": to });
    Ok(Answer::formatted(args.output, &report, &text))
}
