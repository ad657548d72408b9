//! Finds voters that would fail together, because they run on one node.

use std::collections::BTreeMap;

use super::sample::Sample;
use crate::api::cluster::Issue;
use crate::peers::PeerTable;

/// A notice for each node with several voters if the other voters are no majority.
pub(crate) fn shared_nodes(sample: &Sample, own: &str, table: &PeerTable) -> Vec<Issue> {
    let quorum = &sample.quorum;
    let mut nodes = BTreeMap::<String, Vec<u64>>::new();
    for voter in quorum.voters() {
        let node = if voter.id == sample.me {
            own.to_owned()
        } else {
            table.last(voter.id, |it| it.node_name.clone()).unwrap_or_default()
        };
        nodes.entry(node).or_default().push(voter.id);
    }
    nodes.retain(|node, ids| {
        !node.is_empty() && ids.len() > 1 && !quorum.is_majority(|it| !ids.contains(&it.id))
    });
    let notice = |(node, ids): (String, Vec<u64>)| {
        let mut names: Vec<_> =
            ids.into_iter().filter_map(|id| Some(&*sample.member(id)?.name)).collect();
        names.sort_unstable();
        let text =
            format!("losing the node {node} would lose the quorum: it runs {}", names.join(", "));
        let remedy =
            "move a replica to another node; in the Helm chart, set `podAntiAffinity: hard`";
        Issue::notice("shared_node", text, remedy)
    };
    nodes.into_iter().map(notice).collect()
}
