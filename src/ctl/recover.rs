//! A cluster of its own out of what is left of one replica's disk.

use serde_json::json;

use super::invocation::Invocation;
use super::snapshot::{document, facts_rows, members, shown};
use super::table::pairs;
use super::{DRY_RUN, Done, Failure, table};
use crate::raft::offline::{Remains, Sight};

const WARNING: &str = "\
WARNING: this is for a cluster whose quorum is gone for good.
  - What only the lost replicas had, acknowledged or not, is lost.
  - Entries of this log that were never acknowledged become part of the state.
  - The other old members belong to the old cluster: never to this one. Move their
    data directories away before they start again, and keep those: they may hold
    pushes that this disk lacks.
  - Do this on ONE replica: the one with the highest term below, and of several the
    one with the highest index.
  - Save this disk first: `quorumgate ctl snapshot save FILE --storage.path DIR`.
";

pub(super) fn recover(asked: &Invocation) -> Result<Done, Failure> {
    if asked.dry_run {
        let plan = described(asked, Sight::of(&asked.storage_path)?.remains());
        return Ok(Done::well(if asked.json { plan } else { format!("{plan}\n{DRY_RUN}\n") }));
    }
    if !asked.force_new_cluster {
        let sight = Sight::of(&asked.storage_path)?;
        let why = "nothing was changed: --force-new-cluster makes it a cluster of its own";
        return Ok(Done::but(described(asked, sight.remains()), 2, why));
    }
    let remains = Remains::read(&asked.storage_path)?;
    let found = described(asked, &remains);
    let made = remains.force_new_cluster()?;
    let made = shown(asked, &made, None);
    Ok(Done::well(if asked.json { made } else { format!("{found}\n{made}") }))
}

fn described(asked: &Invocation, remains: &Remains) -> String {
    let Remains { identity, facts, committed, term, .. } = remains;
    let others = facts.members.iter().filter(|member| member.id != identity.node);
    let others: Vec<&str> = others.map(|member| member.name.as_str()).collect();
    if asked.json {
        let document = table::with(
            document(facts),
            [
                ("name", json!(identity.name)),
                ("node", json!(format!("{:016x}", identity.node))),
                ("committed_index", json!(committed)),
                ("voted_term", json!(term)),
                ("plan", json!({ "keep": [identity.name], "remove": others })),
            ],
        );
        return table::json(&document);
    }
    let mut rows = vec![
        ("storage path", asked.storage_path.display().to_string()),
        ("replica", format!("{} (node {:016x})", identity.name, identity.node)),
    ];
    rows.extend(facts_rows(facts));
    rows.push(("known committed", committed.to_string()));
    rows.push(("voted term", term.to_string()));
    let mut plan =
        vec![("keep", format!("{}, as the only member of a new cluster", identity.name))];
    plan.extend(others.into_iter().map(|name| ("remove", name.to_owned())));
    plan.push(("move", "the current data to set-aside-N".to_owned()));
    format!("{WARNING}\n{}\n{}\n{}", pairs(&rows), members(facts), pairs(&plan))
}
