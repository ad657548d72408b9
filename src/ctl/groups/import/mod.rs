//! `ctl group import`: pushes the groups of a stopped gateway to a running cluster.
//!
//! The cluster decides whether a group is absent, so only `--replace` overwrites an acknowledged push.
//! A scrape every few seconds avoids sending existing groups, and provides the result of a dry run.

mod missing;
pub(in crate::ctl) mod pusher;
mod summary;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::sync::Arc;

use futures_util::future::try_join_all;
use serde_json::{Value, json};

use self::missing::{MissingGroups, scraped_labels};
use self::pusher::Pusher;
use crate::api::ServerStatus;
use crate::ctl::args::Import;
use crate::ctl::progress::{CONNECTING, Progress};
use crate::ctl::status::probes::server_status;
use crate::ctl::table::columns;
use crate::ctl::{Answer, Failure, local_path, table};
use crate::exposition::name::is_legacy_label_name;
use crate::group::Group;
use crate::os::terminal;
use crate::raft::offline::StoredGroups;

/// The minimum number of groups between two scrapes.
const BLOCK_SIZE: usize = 1024;
/// The number of concurrent pushes. They share the fsync of a log entry.
const CONCURRENCY: usize = 16;

/// The result of importing one group.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Outcome {
    Imported,
    /// Dry run only: the group would replace an existing one.
    Replaces,
    Skipped(&'static str),
    Rejected(String),
    /// It cannot be imported before the cluster's upgrade has ended.
    Postponed(String),
}

impl Outcome {
    const EXISTS: Outcome = Outcome::Skipped("the cluster has it");
}

/// A group of the source.
struct Item<'a> {
    group: &'a Group,
    /// The group's label set, as it appears in a scrape.
    series: Arc<str>,
    /// `None` until the group has been processed.
    outcome: Option<Outcome>,
}

pub(in crate::ctl) async fn import(args: &Import) -> Result<Answer, Failure> {
    let path = local_path::source(&args.source)?;
    let progress = Progress::start(args.output, &format!("Reading {}", path.display()));
    let source = StoredGroups::read(path)?;
    progress.step(CONNECTING);
    let server = server_status(&args.remote).await?;
    let item = |group| Item { group, series: scraped_labels(group), outcome: None };
    let mut items: Vec<Item<'_>> = source.view.groups().map(item).collect();
    let mut pushers: Vec<Pusher> = (0..CONCURRENCY).map(|_| Pusher::new(args)).collect();
    progress
        .count_to(if args.dry_run { "Checking groups" } else { "Importing groups" }, items.len());
    let abort_reason =
        import_groups(args, &server, &mut pushers, &mut items, &progress).await.err();
    let used_older_replica = pushers.iter().any(|pusher| pusher.used_older_replica);
    Ok(report(args, &items, abort_reason, used_older_replica))
}

/// Imports the groups block by block. Stops with an error if the cluster becomes unavailable.
async fn import_groups(
    args: &Import,
    server: &ServerStatus,
    pushers: &mut [Pusher],
    items: &mut [Item<'_>],
    progress: &Progress,
) -> Result<(), Failure> {
    let mut missing = MissingGroups::new(items.iter().map(|item| Arc::clone(&item.series)));
    let utf8_names = server.allows_utf8_names();
    let mut can_scrape = true;
    for block in items.chunks_mut(BLOCK_SIZE) {
        if !args.replace {
            missing.refresh(&args.remote, server).await?;
        } else if args.dry_run && can_scrape {
            // `--replace` needs no read permission, so its dry run must work without one.
            can_scrape = missing.refresh(&args.remote, server).await.is_ok();
        }
        for item in &mut *block {
            let exists = !missing.contains(&item.series);
            item.outcome = outcome_without_push(item.group, exists && !args.replace, utf8_names);
            if item.outcome.is_none() && args.dry_run {
                item.outcome = Some(if exists { Outcome::Replaces } else { Outcome::Imported });
            }
        }
        progress.advance(block.iter().filter(|item| item.outcome.is_some()).count());
        let rest = RefCell::new(block.iter_mut().filter(|item| item.outcome.is_none()));
        let next = || rest.borrow_mut().next();
        try_join_all(pushers.iter_mut().map(|pusher| async {
            while let Some(item) = next() {
                item.outcome = Some(pusher.push(item.group, utf8_names).await?);
                progress.advance(1);
            }
            Ok::<_, Failure>(())
        }))
        .await?;
    }
    Ok(())
}

/// Returns the outcome for a group that is skipped or rejected without a push.
fn outcome_without_push(group: &Group, exists: bool, utf8_names: bool) -> Option<Outcome> {
    if group.push_time().is_none() {
        return Some(Outcome::Skipped("no push of it has ever succeeded"));
    }
    if exists {
        return Some(Outcome::EXISTS);
    }
    // Without UTF-8 names, the push path would address a different group.
    let utf8_label = group.key().labels().find(|(name, _)| !is_legacy_label_name(name));
    let (name, _) = utf8_label.filter(|_| !utf8_names)?;
    Some(Outcome::Rejected(format!("the label {name:?} needs --push.enable-utf8-names")))
}

/// Formats the outcomes. `abort_reason` is the error that ended the import early, if any.
fn report(
    args: &Import,
    items: &[Item<'_>],
    abort_reason: Option<Failure>,
    used_older_replica: bool,
) -> Answer {
    let count = |is: fn(&Outcome) -> bool| {
        items.iter().filter(|item| item.outcome.as_ref().is_some_and(is)).count()
    };
    let imported = count(|outcome| matches!(outcome, Outcome::Imported | Outcome::Replaces));
    let skipped = count(|outcome| matches!(outcome, Outcome::Skipped(_)));
    let rejected = count(|outcome| matches!(outcome, Outcome::Rejected(_)));
    let remaining = items.len() - imported - skipped - rejected;
    let out = if args.output.json {
        table::json(&json!({
            "dry_run": args.dry_run,
            "taken": imported,
            "skipped": skipped,
            "refused": rejected,
            "left": remaining,
            "groups": items.iter().filter_map(document).collect::<Vec<_>>(),
        }))
    } else {
        let word = if args.dry_run { "would be taken" } else { "taken" };
        let totals = format!("{imported} {word}, {skipped} skipped, {rejected} refused");
        if terminal::is_stdout_terminal() {
            summary::render(items, word, &totals, remaining)
        } else {
            let rows: Vec<Vec<String>> = items.iter().filter_map(|item| row(item, word)).collect();
            format!("{}\n{totals}\n", columns(&["RESULT", "GROUP", "WHY"], &rows))
        }
    };
    let postponed = items.iter().find_map(|item| match &item.outcome {
        Some(Outcome::Postponed(why)) => Some(why.clone()),
        _ => None,
    });
    if let Some(why) = abort_reason.map(|failure| failure.to_string()).or(postponed) {
        let all = items.len();
        let why =
            format!("{why}; {remaining} of {all} groups were not imported: run the command again");
        return Answer::with_notice(out, 1, &why);
    }
    if rejected > 0 {
        let why = format!("{rejected} of {} groups were refused", items.len());
        return Answer::with_notice(out, 3, &why);
    }
    if used_older_replica {
        let why = "a replica of an older version handled groups as ordinary pushes: these may have replaced \
                   newer ones, kept an earlier TTL, or, with --push.disable-consistency-check, failed \
                   without notice";
        return Answer::with_notice(out, 0, why);
    }
    Answer::ok(out)
}

/// The result word (`imported` for a success) and the reason, which may be empty.
fn result_and_reason<'a>(outcome: &'a Outcome, imported: &'a str) -> (&'a str, &'a str) {
    match outcome {
        Outcome::Imported => (imported, ""),
        Outcome::Replaces => (imported, "it replaces the group that the cluster has"),
        Outcome::Skipped(why) => ("skipped", why),
        Outcome::Rejected(why) => ("refused", why),
        Outcome::Postponed(why) => ("left", why),
    }
}

/// The table row of a group; `None` if it was not processed.
fn row(item: &Item<'_>, imported: &str) -> Option<Vec<String>> {
    let (result, why) = result_and_reason(item.outcome.as_ref()?, imported);
    Some(vec![result.to_owned(), item.series.to_string(), why.to_owned()])
}

/// The JSON entry of a group; `None` if it was not processed.
fn document(item: &Item<'_>) -> Option<Value> {
    let (result, why) = result_and_reason(item.outcome.as_ref()?, "taken");
    let why = Some(why).filter(|why| !why.is_empty());
    let labels: Value = item.group.key().labels().collect();
    Some(json!({ "labels": labels, "result": result, "reason": why }))
}
