//! `ctl snapshot inspect` and `ctl snapshot restore`.

use std::io;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::timestamped;
use crate::api::cluster::hex;
use crate::ctl::args::{Format, Inspect, Restore};
use crate::ctl::progress::Progress;
use crate::ctl::table::{columns, or_dash, pairs, yes_no};
use crate::ctl::{Answer, DRY_RUN, Failure, host_name, local_path, table};
use crate::recovery::offline::{self, InspectedSnapshot, NewReplica, RestoreOptions, StateSummary};

pub(in crate::ctl) fn inspect(args: &Inspect) -> Result<Answer, Failure> {
    let file = local_path::source(&args.file)?;
    let _progress = Progress::start(args.output, "Verifying the snapshot");
    let inspected = offline::inspect(file)?;
    if args.output.json {
        return Ok(Answer::ok(table::json(&file_document(file, &inspected))));
    }
    Ok(Answer::ok(file_table(file, &inspected)))
}

/// The summary of a snapshot file, as JSON.
pub(super) fn file_document(file: &Path, snapshot: &InspectedSnapshot) -> Value {
    let fields = [("file", json!(file.display().to_string())), ("bytes", json!(snapshot.bytes))];
    table::with_fields(summary_json(&snapshot.summary), fields)
}

/// The summary of a snapshot file, as a table.
pub(super) fn file_table(file: &Path, snapshot: &InspectedSnapshot) -> String {
    let InspectedSnapshot { summary, bytes, .. } = snapshot;
    let mut rows = vec![("file", file.display().to_string()), ("bytes", bytes.to_string())];
    rows.extend(summary_rows(summary));
    format!("{}\n{}", pairs(&rows), member_table(summary))
}

/// The summary of a state, as rows of name and value.
pub(super) fn summary_rows(summary: &StateSummary) -> Vec<(&'static str, String)> {
    let unknown = || "unknown, so the digest was not compared".to_owned();
    vec![
        ("cluster", summary.cluster.map_or_else(unknown, hex)),
        ("index", summary.index.to_string()),
        ("term", summary.term.to_string()),
        ("groups", summary.groups.to_string()),
        ("series", summary.series.to_string()),
        ("digest", format!("{:032x}", summary.digest)),
    ]
}

pub(in crate::ctl) fn member_table(summary: &StateSummary) -> String {
    let rows = summary.members.iter().map(|member| {
        let id = format!("{:016x}", member.id);
        vec![member.name.clone(), id, yes_no(member.voter), or_dash(&member.address)]
    });
    columns(&["NAME", "ID", "VOTER", "ADDRESS"], &rows.collect::<Vec<_>>())
}

pub(super) fn summary_json(summary: &StateSummary) -> Value {
    let members = summary.members.iter().map(|member| {
        let id = format!("{:016x}", member.id);
        json!({ "name": member.name, "id": id, "address": member.address, "voter": member.voter })
    });
    json!({
        "cluster_id": summary.cluster.map(hex),
        "index": summary.index,
        "term": summary.term,
        "groups": summary.groups,
        "series": summary.series,
        "digest": format!("{:032x}", summary.digest),
        "members": members.collect::<Vec<_>>(),
    })
}

pub(in crate::ctl) fn restore(args: &Restore) -> Result<Answer, Failure> {
    let is_used = |path| {
        if args.dry_run { offline::would_set_aside(path, true) } else { offline::is_used(path) }
    };
    if args.if_new && is_used(&args.storage_path)? {
        let notice = format!("{} already holds data: nothing to do", args.storage_path.display());
        return Ok(Answer::with_notice(String::new(), 0, &notice));
    }
    let file = source_file(args)?;
    let mut answer = restore_file(args, &file)?;
    // This finds nothing unless the operand is a directory.
    for other in
        timestamped::last_of_other_clusters(Path::new(&args.file), &file).unwrap_or_default()
    {
        let why = format!(
            "{} is the last backup of another cluster; to restore it, name that file",
            other.display()
        );
        answer.err += &Answer::with_notice(String::new(), 0, &why).err;
    }
    Ok(answer)
}

fn restore_file(args: &Restore, file: &Path) -> Result<Answer, Failure> {
    let given_name = args.name.as_deref().filter(|name| !name.is_empty());
    let name = given_name.map_or_else(host_name, str::to_owned);
    if args.dry_run {
        return plan_restore(args, file, &name);
    }
    let _progress = Progress::start(args.output, &format!("Restoring {}", file.display()));
    let options = RestoreOptions { force: args.force, replace_cluster: args.replace_cluster };
    let new = offline::restore(file, &args.storage_path, &name, options)?;
    let out = render_new_replica(args.output, &args.storage_path, &new, Some(file));
    if args.output.json || given_name.is_some() {
        return Ok(Answer::ok(out));
    }
    Ok(Answer::ok(format!(
        "{out}The replica is named {name}, after this host, regardless of --cluster.name at startup.\n\
         For another name, restore again with --force and --cluster.name.\n"
    )))
}

/// Verifies the file and checks the data directory, without changing either.
fn plan_restore(args: &Restore, file: &Path, name: &str) -> Result<Answer, Failure> {
    let _progress = Progress::start(args.output, &format!("Verifying {}", file.display()));
    let view = offline::StoredGroups::read(file)?.view;
    let sets_aside = offline::would_set_aside(&args.storage_path, args.force)?;
    let [file, path] = [file, &args.storage_path].map(|path| path.display().to_string());
    let (groups, series) = (view.group_count(), view.series_count());
    if args.output.json {
        return Ok(Answer::ok(table::json(&json!({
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
    Ok(Answer::ok(format!("{}\n{DRY_RUN}\n", pairs(&rows))))
}

/// The file to restore: the operand or, if that is a directory, its newest timestamped snapshot.
fn source_file(args: &Restore) -> Result<PathBuf, Failure> {
    let path = local_path::source(&args.file)?.to_path_buf();
    if !path.is_dir() {
        return Ok(path);
    }
    let none =
        || io::Error::other("the directory has no timestamped snapshot from `ctl snapshot save`");
    let newest = timestamped::newest(&path).and_then(|newest| newest.ok_or_else(none));
    newest.map_err(|err| Failure::File(path, err))
}

/// Formats the result of a restore or recovery. `file` is the restored snapshot, if any.
pub(super) fn render_new_replica(
    output: Format,
    storage_path: &Path,
    new: &NewReplica,
    file: Option<&Path>,
) -> String {
    let file = file.map(|file| file.display().to_string());
    let path = storage_path.display().to_string();
    let aside = new.set_aside.as_ref().map(|aside| aside.display().to_string());
    if output.json {
        let fields = [
            ("storage_path", json!(path)),
            ("name", json!(new.name)),
            ("node", json!(format!("{:016x}", new.node))),
            ("set_aside", json!(aside)),
            ("file", json!(file)),
        ];
        return table::json(&table::with_fields(summary_json(&new.summary), fields));
    }
    let mut rows =
        vec![("storage path", path), ("replica", format!("{} (node {:016x})", new.name, new.node))];
    rows.extend(summary_rows(&new.summary));
    rows.extend(file.map(|file| ("file", file)));
    rows.extend(aside.map(|aside| ("old data", aside)));
    format!(
        "{}\nThis is the only member of a new cluster. Start it with the usual flags, and let others\n\
         join it with empty data directories.\n",
        pairs(&rows)
    )
}
