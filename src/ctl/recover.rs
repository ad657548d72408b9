//! `quorumgate recover`: creates a new one-member cluster from a stopped replica's data directory.

use serde_json::json;

use super::invocation::Invocation;
use super::snapshot::{member_table, render_new_replica, summary_json, summary_rows};
use super::table::pairs;
use super::{DRY_RUN, Failure, Output, table};
use crate::raft::offline::{OfflineReplica, ReadOnlyDataDir};

const WARNING: &str = "\
WARNING: use this only if the cluster has permanently lost its quorum.
- Writes that only the lost replicas had are lost, even if acknowledged.
- Entries of this log that were never acknowledged become part of the state.
- The other old members cannot join the new cluster with their data. Move their
  data directories away before they start again, and keep them: they may hold
  pushes that this disk lacks.
- Run this on ONE replica: the one with the highest term below or, if terms are
  equal, the highest index.
- Back up this disk first: `quorumgate ctl snapshot save FILE --storage.path DIR`.
";

pub(super) fn recover(args: &Invocation) -> Result<Output, Failure> {
    if args.dry_run {
        let plan = render_plan(args, ReadOnlyDataDir::open(&args.storage_path)?.replica());
        return Ok(Output::ok(if args.json { plan } else { format!("{plan}\n{DRY_RUN}\n") }));
    }
    if !args.force_new_cluster {
        let data_dir = ReadOnlyDataDir::open(&args.storage_path)?;
        let why = "nothing was changed: add --force-new-cluster to create the new cluster";
        return Ok(Output::with_notice(render_plan(args, data_dir.replica()), 2, why));
    }
    let replica = OfflineReplica::read(&args.storage_path)?;
    let plan = render_plan(args, &replica);
    let result = render_new_replica(args, &replica.force_new_cluster()?, None);
    Ok(Output::ok(if args.json { result } else { format!("{plan}\n{result}") }))
}

fn render_plan(args: &Invocation, replica: &OfflineReplica) -> String {
    let OfflineReplica { identity, summary, committed, term, .. } = replica;
    let others = summary.members.iter().filter(|member| member.id != identity.node);
    let others: Vec<&str> = others.map(|member| member.name.as_str()).collect();
    if args.json {
        let fields = [
            ("name", json!(identity.name)),
            ("node", json!(format!("{:016x}", identity.node))),
            ("committed_index", json!(committed)),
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
    rows.push(("known committed", committed.to_string()));
    rows.push(("voted term", term.to_string()));
    let mut plan =
        vec![("keep", format!("{}, as the only member of a new cluster", identity.name))];
    plan.extend(others.into_iter().map(|name| ("remove", name.to_owned())));
    plan.push(("move", "the current data to set-aside-N".to_owned()));
    format!("{WARNING}\n{}\n{}\n{}", pairs(&rows), member_table(summary), pairs(&plan))
}
