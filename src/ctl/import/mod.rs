//! Bringing over the groups of a gateway that is stopped, as pushes to a running cluster.
//!
//! The cluster itself decides whether a group is absent, so no push that it has acknowledged is replaced.
//! Looking at what it has, every few seconds, saves sending those groups, and serves a dry run.

mod carrier;
mod missing;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::path::Path;
use std::sync::Arc;

use futures_util::future::try_join_all;
use serde_json::{Map, Value, json};

use self::carrier::Carrier;
use self::missing::{Missing, series_of};
use super::invocation::Invocation;
use super::serving::server_status;
use super::table::columns;
use super::{Done, Failure, table};
use crate::api::ServerStatus;
use crate::exposition::name::is_legacy_label_name;
use crate::group::{Group, GroupingKey};
use crate::raft::offline::Stored;

/// Groups between two looks at what the cluster has, at least.
const BLOCK: usize = 1024;
/// Groups on their way at once. They share the fsync of a log entry.
const AT_ONCE: usize = 16;

/// What became of a group.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Fate {
    Taken,
    /// In a dry run: it would be taken, in the place of a group that the cluster has.
    Replaces,
    Skipped(&'static str),
    Refused(String),
    /// It cannot be imported before the cluster's upgrade has ended.
    Postponed(String),
}

impl Fate {
    const EXISTS: Fate = Fate::Skipped("the cluster has it");
}

/// A group of the source.
struct Item<'a> {
    group: &'a Group,
    /// The labels under which a scrape shows it.
    series: Arc<str>,
    /// `None`: it was not its turn.
    fate: Option<Fate>,
}

pub(super) async fn import(asked: &Invocation) -> Result<Done, Failure> {
    let source = Stored::read(Path::new(&asked.operand))?;
    let server = server_status(asked).await?;
    let item = |group| Item { group, series: series_of(group), fate: None };
    let mut items: Vec<Item<'_>> = source.view.groups().map(item).collect();
    let mut carriers: Vec<Carrier> = (0..AT_ONCE).map(|_| Carrier::new(asked)).collect();
    let stopped = bring(asked, &server, &mut carriers, &mut items).await.err();
    let met_older_version = carriers.iter().any(|carrier| carrier.met_older_version);
    Ok(report(asked, &items, stopped, met_older_version))
}

/// Decides about one group after the other, until there is no cluster any more to push to.
async fn bring(
    asked: &Invocation,
    server: &ServerStatus,
    carriers: &mut [Carrier],
    items: &mut [Item<'_>],
) -> Result<(), String> {
    let mut missing = Missing::new(items.iter().map(|item| Arc::clone(&item.series)));
    let utf8_names = server.allows_utf8_names();
    let mut can_look = true;
    for block in items.chunks_mut(BLOCK) {
        if !asked.replace {
            missing.look(asked, server).await.map_err(|failure| failure.to_string())?;
        } else if asked.dry_run && can_look {
            // Replacing needs no permission to read, so its plan does not either.
            can_look = missing.look(asked, server).await.is_ok();
        }
        for item in &mut *block {
            let is_there = !missing.has(&item.series);
            item.fate = decided(item.group, is_there && !asked.replace, utf8_names);
            if item.fate.is_none() && asked.dry_run {
                item.fate = Some(if is_there { Fate::Replaces } else { Fate::Taken });
            }
        }
        let rest = RefCell::new(block.iter_mut().filter(|item| item.fate.is_none()));
        let next = || rest.borrow_mut().next();
        try_join_all(carriers.iter_mut().map(|carrier| async {
            while let Some(item) = next() {
                item.fate = Some(carrier.carry(item.group, utf8_names).await?);
            }
            Ok::<_, String>(())
        }))
        .await?;
    }
    Ok(())
}

/// What becomes of a group that need not be pushed to know it.
fn decided(group: &Group, is_there: bool, utf8_names: bool) -> Option<Fate> {
    if group.push_time().is_none() {
        return Some(Fate::Skipped("no push of it has ever succeeded"));
    }
    if is_there {
        return Some(Fate::EXISTS);
    }
    // The path of its push would be that of another group.
    let foreign = group.key().labels().find(|(name, _)| !is_legacy_label_name(name));
    let (name, _) = foreign.filter(|_| !utf8_names)?;
    Some(Fate::Refused(format!("the label {name:?} needs --push.enable-utf8-names")))
}

fn report(
    asked: &Invocation,
    items: &[Item<'_>],
    stopped: Option<String>,
    met_older_version: bool,
) -> Done {
    let count = |is: fn(&Fate) -> bool| {
        items.iter().filter(|item| item.fate.as_ref().is_some_and(is)).count()
    };
    let taken = count(|fate| matches!(fate, Fate::Taken | Fate::Replaces));
    let skipped = count(|fate| matches!(fate, Fate::Skipped(_)));
    let refused = count(|fate| matches!(fate, Fate::Refused(_)));
    let left = items.len() - taken - skipped - refused;
    let out = if asked.json {
        table::json(&json!({
            "dry_run": asked.dry_run,
            "taken": taken,
            "skipped": skipped,
            "refused": refused,
            "left": left,
            "groups": items.iter().filter_map(document).collect::<Vec<_>>(),
        }))
    } else {
        let word = if asked.dry_run { "would be taken" } else { "taken" };
        let rows: Vec<Vec<String>> = items.iter().filter_map(|item| row(item, word)).collect();
        let rows = columns(&["RESULT", "GROUP", "WHY"], &rows);
        format!("{rows}\n{taken} {word}, {skipped} skipped, {refused} refused\n")
    };
    let postponed = items.iter().find_map(|item| match &item.fate {
        Some(Fate::Postponed(why)) => Some(why.clone()),
        _ => None,
    });
    if let Some(why) = stopped.or(postponed) {
        let all = items.len();
        let why = format!("{why}; {left} of {all} groups are still to come: run it again");
        return Done::but(out, 1, &why);
    }
    if refused > 0 {
        return Done::but(out, 3, &format!("{refused} of {} groups were refused", items.len()));
    }
    if met_older_version {
        let why = "a replica of an older version took groups as ordinary pushes: these may have replaced \
                   newer ones, kept an earlier TTL, or, with --push.disable-consistency-check, failed \
                   without notice";
        return Done::but(out, 0, why);
    }
    Done::well(out)
}

/// The word for a fate, and the reason if it needs one.
fn shown<'a>(fate: &'a Fate, taken: &'a str) -> (&'a str, &'a str) {
    match fate {
        Fate::Taken => (taken, ""),
        Fate::Replaces => (taken, "it replaces the group that the cluster has"),
        Fate::Skipped(why) => ("skipped", why),
        Fate::Refused(why) => ("refused", why),
        Fate::Postponed(why) => ("left", why),
    }
}

fn row(item: &Item<'_>, taken: &str) -> Option<Vec<String>> {
    let (result, why) = shown(item.fate.as_ref()?, taken);
    Some(vec![result.to_owned(), item.series.to_string(), why.to_owned()])
}

fn document(item: &Item<'_>) -> Option<Value> {
    let (result, why) = shown(item.fate.as_ref()?, "taken");
    let why = Some(why).filter(|why| !why.is_empty());
    Some(json!({ "labels": labels(item.group.key()), "result": result, "reason": why }))
}

fn labels(key: &GroupingKey) -> Map<String, Value> {
    key.labels().map(|(name, value)| (name.to_owned(), json!(value))).collect()
}
