//! `ctl snapshot inspect` and `ctl snapshot restore`.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::invocation::Invocation;
use super::table::{columns, pairs};
use super::{DRY_RUN, Failure, Output, cluster_id, table, timestamped};
use crate::raft::offline::{self, InspectedSnapshot, NewReplica, RestoreOptions, StateSummary};

pub(super) fn inspect(args: &Invocation) -> Result<Output, Failure> {
    let file = Path::new(&args.operand);
    let inspected = offline::inspect(file)?;
    Ok(Output::ok(if args.json {
        table::json(&file_document(file, &inspected))
    } else {
        file_table(file, &inspected)
    }))
}

/// The summary of a snapshot file, as JSON.
pub(super) fn file_document(
    file: &Path,
    InspectedSnapshot { summary: facts, bytes, .. }: &InspectedSnapshot,
) -> Value {
    table::with_fields(
        document(facts),
        [("file", json!(file.display().to_string())), ("bytes", json!(bytes))],
    )
}

/// The summary of a snapshot file, as a table.
pub(super) fn file_table(
    file: &Path,
    InspectedSnapshot { summary: facts, bytes, .. }: &InspectedSnapshot,
) -> String {
    let mut rows = vec![("file", file.display().to_string()), ("bytes", bytes.to_string())];
    rows.extend(facts_rows(facts));
    format!("{}\n{}", pairs(&rows), members(facts))
}

/// The summary of a state, as rows of name and value.
pub(super) fn facts_rows(facts: &StateSummary) -> Vec<(&'static str, String)> {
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
pub(super) fn members(facts: &StateSummary) -> String {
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

/// The summary of a state, as JSON.
pub(super) fn document(facts: &StateSummary) -> Value {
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

pub(super) fn restore(args: &Invocation) -> Result<Output, Failure> {
    let name = args.name.clone();
    let name =
        name.unwrap_or_else(|| rustix::system::uname().nodename().to_string_lossy().into_owned());
    let is_used = |path| {
        if args.dry_run { offline::would_set_aside(path, true) } else { offline::is_used(path) }
    };
    if args.if_new && is_used(&args.storage_path)? {
        let path = args.storage_path.display();
        return Ok(Output::with_notice(
            String::new(),
            0,
            &format!("{path} already holds data: nothing to do"),
        ));
    }
    let file = file(args)?;
    if args.dry_run {
        return plan_restore(args, &file, &name);
    }
    let options = RestoreOptions { force: args.force, replace_cluster: args.replace_cluster };
    let made = offline::restore(&file, &args.storage_path, &name, options)?;
    let out = render_new_replica(args, &made, Some(&file));
    if args.json || args.name.is_some() {
        return Ok(Output::ok(out));
    }
    Ok(Output::ok(format!(
        "{out}The replica is named {name}, after this host, regardless of --cluster.name at startup.\n\
         For another name, restore again with --force and --cluster.name.\n"
    )))
}

/// Verifies the file and checks the data directory, without changing either.
fn plan_restore(args: &Invocation, file: &Path, name: &str) -> Result<Output, Failure> {
    let view = offline::StoredGroups::read(file)?.view;
    let sets_aside = offline::would_set_aside(&args.storage_path, args.force)?;
    let [file, path] = [file, &args.storage_path].map(|path| path.display().to_string());
    let (groups, series) = (view.group_count(), view.series_count());
    if args.json {
        return Ok(Output::ok(table::json(&json!({
            "dry_run": true,
            "file": file,
            "storage_path": path,
            "name": name,
            "groups": groups,
            "series": series,
            "plan": { "set_aside": sets_aside, "replace_cluster": args.replace_cluster },
        }))));
    }
    let existing = if sets_aside { "would be moved to set-aside-N" } else { "none" };
    let rows = [
        ("file", file),
        ("storage path", path),
        ("replica", name.to_owned()),
        ("groups", groups.to_string()),
        ("series", series.to_string()),
        ("existing data", existing.to_owned()),
        ("old cluster", if args.replace_cluster { "replaced" } else { "not replaced" }.to_owned()),
    ];
    Ok(Output::ok(format!("{}\n{DRY_RUN}\n", pairs(&rows))))
}

/// The file to restore: the operand or, if that is a directory, its newest timestamped snapshot.
fn file(args: &Invocation) -> Result<PathBuf, Failure> {
    let path = PathBuf::from(&args.operand);
    if !path.is_dir() {
        return Ok(path);
    }
    let newest = timestamped::newest(&path).map_err(|err| err.to_string());
    let newest = newest.and_then(|newest| {
        newest.ok_or_else(|| {
            "the directory has no timestamped snapshot from `ctl snapshot save`".to_owned()
        })
    });
    newest.map_err(|why| Failure::Local(format!("{}: {why}", path.display())))
}

/// Formats the result of a restore or recovery. `file` is the restored snapshot, if any.
pub(super) fn render_new_replica(
    args: &Invocation,
    made: &NewReplica,
    file: Option<&Path>,
) -> String {
    let file = file.map(|file| file.display().to_string());
    let path = args.storage_path.display().to_string();
    let aside = made.set_aside.as_ref().map(|aside| aside.display().to_string());
    if args.json {
        let document = table::with_fields(
            document(&made.summary),
            [
                ("storage_path", json!(path)),
                ("name", json!(made.name)),
                ("node", json!(format!("{:016x}", made.node))),
                ("set_aside", json!(aside)),
                ("file", json!(file)),
            ],
        );
        return table::json(&document);
    }
    let mut rows = vec![
        ("storage path", path),
        ("replica", format!("{} (node {:016x})", made.name, made.node)),
    ];
    rows.extend(facts_rows(&made.summary));
    rows.extend(file.map(|file| ("file", file)));
    if let Some(aside) = aside {
        rows.push(("old data", aside));
    }
    format!(
        "{}\nThis is the only member of a new cluster. Start it with the usual flags, and let others\n\
         join it with empty data directories.\n",
        pairs(&rows)
    )
}
