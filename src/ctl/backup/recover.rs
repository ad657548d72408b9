//! Creates a new one-member cluster from a survivor: `recover` from the data directory of a stopped
//! replica, and `ctl recover` in a running one.

use serde_json::json;

use super::snapshot::{member_table, render_new_replica, summary_json, summary_rows};
use crate::api::cluster::{CLUSTER_PATH, ClusterInfo};
use crate::client;
use crate::ctl::args::{Recover, RecoverRunning};
use crate::ctl::membership::change::submit;
use crate::ctl::progress::{CONNECTING, Progress};
use crate::ctl::remote::peers::Cluster;
use crate::ctl::table::pairs;
use crate::ctl::{Answer, DRY_RUN, Failure, table};
use crate::pb::v1::{self, change_members_request::Change};
use crate::recovery::offline::OfflineReplica;

const WARNING: &str = "\
WARNING: use this only if the cluster has permanently lost its quorum.
- Writes that only the lost replicas had are lost, even if acknowledged.
- Entries of this log that were never acknowledged become part of the state.
- The other old members cannot join the new cluster with their data. Unless they
  were fenced as old copies, move their data directories away before they start
  again, and keep them: they may hold pushes that this disk lacks.
- Run this on ONE replica: the one with the highest term below, then the highest
  last leader, then the highest index.
- Back up this disk first: `quorumgate ctl snapshot save FILE --storage.path DIR`.
";

const UNCONFIRMED: &str = "nothing was changed: add --force-new-cluster to create the new cluster";

pub(in crate::ctl) fn recover(args: &Recover) -> Result<Answer, Failure> {
    let progress = Progress::start(args.output, "Reading the data directory");
    if args.dry_run {
        let plan = render_plan(args, &OfflineReplica::read_copy(&args.storage_path)?);
        return Ok(Answer::ok(if args.output.json {
            plan
        } else {
            format!("{plan}\n{DRY_RUN}\n")
        }));
    }
    if !args.force_new_cluster {
        let replica = OfflineReplica::read_copy(&args.storage_path)?;
        return Ok(Answer::with_notice(render_plan(args, &replica), 2, UNCONFIRMED));
    }
    let replica = OfflineReplica::read(&args.storage_path)?;
    let plan = render_plan(args, &replica);
    progress.step("Creating the new cluster");
    let result =
        render_new_replica(args.output, &args.storage_path, &replica.force_new_cluster()?, None);
    Ok(Answer::ok(if args.output.json { result } else { format!("{plan}\n{result}") }))
}

/// Asks one replica to recover. It decides whether that is safe, because only it can probe its peers.
pub(in crate::ctl) async fn recover_running(args: &RecoverRunning) -> Result<Answer, Failure> {
    let [endpoint] = args.remote.endpoints.as_slice() else {
        return Err(Failure::Local(
            "give one --endpoint: that of the surviving replica".to_owned(),
        ));
    };
    let progress = Progress::start(args.output, CONNECTING);
    let response = client::fetch(endpoint, CLUSTER_PATH, args.remote.timeout).await;
    let info: ClusterInfo = response.map_err(Failure::NoResponse)?.data()?;
    let replica = info.replica.clone();
    let member = info.members.iter().find(|member| member.name == replica && member.reachable);
    let node_id = member.map(|it| it.id).or_else(|| info.waiting.as_ref().map(|it| it.id));
    let dry_run = args.dry_run || !args.force_new_cluster;
    progress.step(if dry_run { "Checking the other members" } else { "Creating the new cluster" });
    let change = Change::Recover(v1::Recover { node_id: node_id.unwrap_or(0), dry_run });
    let mut cluster = Cluster::new(info, endpoint, args.remote.timeout);
    cluster.restrict_to_endpoint();
    submit(&cluster, change).await?;
    let out = if args.output.json {
        table::json(&json!({ "replica": replica, "dry_run": dry_run }))
    } else if dry_run {
        format!("{replica} can become the only member of a new cluster\n{DRY_RUN}\n")
    } else {
        format!(
            "recovered: {replica} is the only member of a new cluster\n\
             Replicas with empty or older disks now join it; check with `quorumgate ctl status`.\n"
        )
    };
    Ok(if dry_run && !args.dry_run {
        Answer::with_notice(out, 2, UNCONFIRMED)
    } else {
        Answer::ok(out)
    })
}

fn render_plan(args: &Recover, replica: &OfflineReplica) -> String {
    let OfflineReplica { identity, summary, committed, term, .. } = replica;
    let last_leader = format!("{:016x}", replica.last_leader());
    let others = summary.members.iter().filter(|member| member.id != identity.node);
    let others: Vec<&str> = others.map(|member| member.name.as_str()).collect();
    if args.output.json {
        let fields = [
            ("name", json!(identity.name)),
            ("node", json!(format!("{:016x}", identity.node))),
            ("committed_index", json!(committed)),
            ("last_leader", json!(last_leader)),
            ("voted_term", json!(term)),
            ("plan", json!({ "keep": [identity.name], "remove": others })),
        ];
        return table::json(&table::with_fields(summary_json(summary), fields));
    }
    let mut rows = vec![
        ("storage path", args.storage_path.display().to_string()),
        ("replica", format!("{} (node {:016x})", identity.name, identity.node)),
    ];
    rows.extend(summary_rows(summary));
    rows.push(("last leader", last_leader));
    rows.push(("known committed", committed.to_string()));
    rows.push(("voted term", term.to_string()));
    let mut plan =
        vec![("keep", format!("{}, as the only member of a new cluster", identity.name))];
    plan.extend(others.into_iter().map(|name| ("remove", name.to_owned())));
    plan.push(("move", "the current data to set-aside-N".to_owned()));
    format!("{WARNING}\n{}\n{}\n{}", pairs(&rows), member_table(summary), pairs(&plan))
}
