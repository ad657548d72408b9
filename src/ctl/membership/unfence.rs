//! `ctl unfence`: lifts a fence that was a mistake.

use serde_json::json;

use super::change::Change;
use crate::api::cluster::{CLUSTER_PATH, ClusterInfo};
use crate::client;
use crate::ctl::args::Unfence;
use crate::ctl::progress::{CONNECTING, Progress};
use crate::ctl::remote::peers::Cluster;
use crate::ctl::table::cell;
use crate::ctl::{Answer, DRY_RUN, Failure};

/// Lifts the fence of the first endpoint that has one.
pub(in crate::ctl) async fn unfence(args: &Unfence) -> Result<Answer, Failure> {
    let progress = Progress::start(args.output, CONNECTING);
    let mut errors = Vec::new();
    let mut unfenced = Vec::new();
    for endpoint in &args.remote.endpoints {
        let status: ClusterInfo =
            match client::fetch(endpoint, CLUSTER_PATH, args.remote.timeout).await {
                Ok(response) => response.data()?,
                Err(why) => {
                    errors.push(why);
                    continue;
                }
            };
        if !status.waiting.as_ref().is_some_and(|waiting| waiting.fenced) {
            unfenced.push(endpoint.url.as_str());
            continue;
        }
        let replica = status.replica.clone();
        let reason = cell(status.waits_for.as_ref());
        let change = Change::Unfence(&replica);
        let text = if args.dry_run {
            let reason = reason.strip_prefix("fenced: ").unwrap_or(&reason);
            format!("{replica} is fenced: {reason}\n{DRY_RUN}")
        } else {
            progress.step(&change.step());
            change.execute(&Cluster::new(status, endpoint, args.remote.timeout)).await?;
            change.done()
        };
        let document = json!({ "replica": replica, "reason": reason, "dry_run": args.dry_run });
        return Ok(Answer::formatted(args.output, &document, &text));
    }
    if unfenced.is_empty() {
        return Err(Failure::NoResponse(errors.join("; ")));
    }
    let text = "no fence to lift; `quorumgate ctl status` shows what a replica waits for";
    Err(Failure::rejected(&unfenced.join(", "), text))
}
