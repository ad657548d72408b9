//! The cluster and its members, as a replica tells.

use serde_json::{Value, json};

use super::invocation::Invocation;
use super::table::{columns, field, pairs};
use super::{Done, Failure, client, table, upgrade};

pub(crate) const CLUSTER: &str = "/api/v1/cluster";

/// The members of a cluster as told.
pub(crate) fn members_of(cluster: &Value) -> &[Value] {
    cluster.get("members").and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// How many voters the cluster wants; 0: any number, or the replica is too old to report it.
pub(super) fn voters_wanted(cluster: &Value) -> usize {
    let wanted = cluster.get("voters_wanted").and_then(Value::as_u64);
    wanted.and_then(|wanted| usize::try_from(wanted).ok()).unwrap_or(0)
}

/// A number of voters, with the wanted number if there is one.
pub(super) fn voters_of(voters: usize, wanted: usize) -> String {
    if wanted == 0 { voters.to_string() } else { format!("{voters} of {wanted}") }
}

async fn cluster(asked: &Invocation) -> Result<Value, Failure> {
    client::data(&client::read(asked, CLUSTER).await?)
}

pub(super) async fn status(asked: &Invocation) -> Result<Done, Failure> {
    let cluster = cluster(asked).await?;
    let out = if asked.json { table::json(&cluster) } else { shown(&cluster) };
    let worst = troubles(&cluster).first().map(|trouble| field(trouble, "text"));
    if cluster.get("healthy").and_then(Value::as_bool) == Some(true) {
        return Ok(match worst.filter(|_| asked.check) {
            Some(text) => Done::but(out, 5, &format!("the cluster needs attention: {text}")),
            None => Done::well(out),
        });
    }
    let why = match cluster.get("waits_for").and_then(Value::as_str) {
        Some(waits_for) => format!("the replica is not part of a cluster yet: {waits_for}"),
        None => match worst {
            Some(text) => format!("the cluster is not healthy: {text}"),
            None => "the cluster is not healthy".to_owned(),
        },
    };
    Ok(Done::but(out, 3, &why))
}

/// What a replica says is wrong, the worst first. A released version does not say.
pub(crate) fn troubles(cluster: &Value) -> &[Value] {
    cluster.get("troubles").and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

fn shown(cluster: &Value) -> String {
    let voters =
        members_of(cluster).iter().filter(|member| field(member, "voter") == "yes").count();
    let mut rows = vec![
        ("cluster", field(cluster, "cluster_id")),
        ("told by", field(cluster, "replica")),
        ("leader", field(cluster, "leader")),
        ("term", field(cluster, "term")),
        ("applied index", field(cluster, "applied_index")),
        ("digest", field(cluster, "digest")),
        ("healthy", field(cluster, "healthy")),
        ("voters", voters_of(voters, voters_wanted(cluster))),
        ("failure tolerance", field(cluster, "failure_tolerance")),
    ];
    rows.extend(upgrade::rows(cluster));
    let mut told = pairs(&rows);
    if !members_of(cluster).is_empty() {
        told = format!("{told}\n{}", listed(cluster));
    }
    for trouble in troubles(cluster) {
        let (severity, text) = (field(trouble, "severity"), field(trouble, "text"));
        told.extend(["\n", &severity, ": ", &text, "\n"]);
        let remedy = field(trouble, "remedy");
        if remedy != "-" {
            told.extend(["what to do: ", &remedy, "\n"]);
        }
    }
    told
}

fn listed(cluster: &Value) -> String {
    let mut shown = vec![
        ("NAME", "name"),
        ("ID", "id"),
        ("ROLE", "role"),
        ("VOTER", "voter"),
        ("REACHABLE", "reachable"),
        ("INDEX", "match_index"),
        ("LAG", "lag"),
        ("VERSION", "version"),
        ("ADDRESS", "address"),
    ];
    // Where all is well, there is nothing more to say of anybody.
    if members_of(cluster).iter().any(|member| member.get("detail").is_some()) {
        shown.push(("DETAIL", "detail"));
    }
    let rows: Vec<Vec<String>> = members_of(cluster)
        .iter()
        .map(|member| shown.iter().map(|(_, name)| field(member, name)).collect())
        .collect();
    columns(&shown.iter().map(|(header, _)| *header).collect::<Vec<_>>(), &rows)
}

pub(super) async fn members(asked: &Invocation) -> Result<Done, Failure> {
    let cluster = cluster(asked).await?;
    if asked.json {
        return Ok(Done::well(table::json(&json!(members_of(&cluster)))));
    }
    Ok(Done::well(listed(&cluster)))
}
