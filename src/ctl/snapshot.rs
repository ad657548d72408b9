//! Snapshot files: looked into, made into a replica.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::invocation::Invocation;
use super::table::{columns, pairs};
use super::{Done, Failure, cluster_id, saved, table};
use crate::raft::offline::{self, Facts, Inspected, Made};

pub(super) fn inspect(asked: &Invocation) -> Result<Done, Failure> {
    let file = Path::new(&asked.operand);
    let inspected = offline::inspect(file)?;
    Ok(Done::well(described(asked, file, &inspected)))
}

/// What is in a file.
pub(super) fn described(asked: &Invocation, file: &Path, inspected: &Inspected) -> String {
    let (file, facts, bytes) = (file.display().to_string(), &inspected.facts, inspected.bytes);
    if asked.json {
        let more = [("file", json!(file)), ("bytes", json!(bytes))];
        let document = table::with(document(facts), more);
        return table::json(&document);
    }
    let mut rows = vec![("file", file), ("bytes", bytes.to_string())];
    rows.extend(facts_rows(facts));
    format!("{}\n{}", pairs(&rows), members(facts))
}

/// A state as names and values.
pub(super) fn facts_rows(facts: &Facts) -> Vec<(&'static str, String)> {
    let unknown = || "unknown, so the digest was not compared".to_owned();
    vec![
        ("cluster", facts.cluster.map_or_else(unknown, cluster_id)),
        ("index", facts.index.to_string()),
        ("term", facts.term.to_string()),
        ("groups", facts.groups.to_string()),
        ("series", facts.series.to_string()),
        ("digest", format!("{:032x}", facts.digest)),
    ]
}

/// The members as a table.
pub(super) fn members(facts: &Facts) -> String {
    let rows: Vec<Vec<String>> = facts
        .members
        .iter()
        .map(|member| {
            let voter = if member.voter { "yes" } else { "no" };
            let id = format!("{:016x}", member.id);
            let address = Some(&member.address).filter(|address| !address.is_empty());
            let address = address.map_or("-", String::as_str);
            vec![member.name.clone(), id, voter.to_owned(), address.to_owned()]
        })
        .collect();
    columns(&["NAME", "ID", "VOTER", "ADDRESS"], &rows)
}

/// A state as a document.
pub(super) fn document(facts: &Facts) -> Value {
    let members: Vec<Value> = facts
        .members
        .iter()
        .map(|member| {
            json!({
                "name": member.name,
                "id": format!("{:016x}", member.id),
                "address": member.address,
                "voter": member.voter,
            })
        })
        .collect();
    json!({
        "cluster_id": facts.cluster.map(cluster_id),
        "index": facts.index,
        "term": facts.term,
        "groups": facts.groups,
        "series": facts.series,
        "digest": format!("{:032x}", facts.digest),
        "members": members,
    })
}

pub(super) fn restore(asked: &Invocation) -> Result<Done, Failure> {
    let name = asked.name.clone();
    let name =
        name.unwrap_or_else(|| rustix::system::uname().nodename().to_string_lossy().into_owned());
    if asked.if_new && offline::is_used(&asked.storage_path)? {
        let path = asked.storage_path.display();
        return Ok(Done::but(
            String::new(),
            0,
            &format!("{path} holds data already: nothing to do"),
        ));
    }
    let made = offline::restore(&file(asked)?, &asked.storage_path, &name, asked.force)?;
    let out = shown(asked, &made);
    if asked.json || asked.name.is_some() {
        return Ok(Done::well(out));
    }
    Ok(Done::well(format!(
        "{out}It is called {name}, as this machine, whatever --cluster.name it is started with. For\n\
         another name, restore again with --force and --cluster.name.\n"
    )))
}

/// The file that is meant.
fn file(asked: &Invocation) -> Result<PathBuf, Failure> {
    let path = PathBuf::from(&asked.operand);
    if !path.is_dir() {
        return Ok(path);
    }
    let newest = saved::newest(&path).map_err(|err| err.to_string());
    let newest = newest.and_then(|newest| {
        newest.ok_or_else(|| "no file in it was named by `ctl snapshot save`".to_owned())
    });
    newest.map_err(|why| Failure::Here(format!("{}: {why}", path.display())))
}

/// A replica that was made.
pub(super) fn shown(asked: &Invocation, made: &Made) -> String {
    let path = asked.storage_path.display().to_string();
    let aside = made.aside.as_ref().map(|aside| aside.display().to_string());
    if asked.json {
        let document = table::with(
            document(&made.facts),
            [
                ("storage_path", json!(path)),
                ("name", json!(made.name)),
                ("node", json!(format!("{:016x}", made.node))),
                ("set_aside", json!(aside)),
            ],
        );
        return table::json(&document);
    }
    let mut rows = vec![
        ("storage path", path),
        ("replica", format!("{} (node {:016x})", made.name, made.node)),
    ];
    rows.extend(facts_rows(&made.facts));
    if let Some(aside) = aside {
        rows.push(("set aside", aside));
    }
    format!(
        "{}\nThis is the only member of a new cluster. Start it with the usual flags, and let others\n\
         join it with empty folders.\n",
        pairs(&rows)
    )
}
