//! `ctl group import`: pushes the groups of another gateway to a running cluster.
//!
//! The cluster decides what is absent or older, so only `--replace` overwrites a newer push. Reading the
//! cluster first avoids sending existing groups, and provides the result of a dry run.

mod difference;
mod join;
mod listing;
mod missing;
pub(in crate::ctl) mod pusher;
mod pushgateway;
mod report;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use futures_util::future::try_join_all;

use self::difference::{Metrics, compare};
use self::missing::{remove_existing, scraped_labels};
use self::pusher::Pusher;
use crate::api::ServerStatus;
use crate::ctl::args::Import;
use crate::ctl::progress::{CONNECTING, Progress};
use crate::ctl::status::probes::server_status;
use crate::ctl::{Answer, Environment, Failure, local_path};
use crate::exposition::name::is_legacy_label_name;
use crate::group::{Group, GroupingKey, View};
use crate::recovery::offline::StoredGroups;

/// The number of concurrent pushes. They share the fsync of a log entry.
const CONCURRENCY: usize = 64;

/// The result of importing one group.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Outcome {
    Imported,
    /// Dry run only: the group would replace an existing one.
    Replaces,
    Skipped(&'static str),
    Rejected(String),
    /// It can be imported later, for example once the cluster's upgrade has ended.
    Postponed(String),
}

impl Outcome {
    const EXISTS: Outcome = Outcome::Skipped("the cluster has it");
    const TOTALS: Outcome = Outcome::Skipped("totals are not merged, so the cluster keeps its own");
}

/// The groups to import.
struct Source {
    view: View,
    /// The groups that could not be read.
    unusable: BTreeMap<GroupingKey, Outcome>,
    keeps_times: bool,
}

/// A group of the source.
struct Item<'a> {
    key: &'a GroupingKey,
    /// The group's label set, as it appears in a scrape.
    series: Arc<str>,
    /// `None` until the group has been processed.
    outcome: Option<Outcome>,
    metrics: Metrics,
}

/// One run of the command.
struct Run<'a> {
    args: &'a Import,
    source: &'a Source,
    server: ServerStatus,
    progress: Progress,
    /// Those of the source's view come first, in its order.
    items: Vec<Item<'a>>,
}

pub(in crate::ctl) async fn import(
    args: &Import,
    environment: &Environment,
) -> Result<Answer, Failure> {
    let is_url = local_path::is_url(&args.source);
    // A URL may contain a password.
    let name = if is_url { "the Pushgateway" } else { &args.source };
    let progress = Progress::start(args.output, &format!("Reading {name}"));
    let stored;
    let source = &if is_url {
        pushgateway::read(args, environment).await?
    } else {
        stored = StoredGroups::read(Path::new(&args.source))?;
        Source {
            view: stored.view.clone(),
            unusable: BTreeMap::new(),
            keeps_times: args.keep_times,
        }
    };
    progress.step(CONNECTING);
    let server = server_status(&args.remote).await?;
    if !server.supports_imports() {
        return Err(Failure::local(
            "the endpoint is not quorumgate 0.5.0 or later: check --endpoint, or upgrade the \
             cluster; nothing was imported",
        ));
    }
    let item = |key, series, outcome| Item { key, series, outcome, metrics: Metrics::default() };
    let usable = source.view.groups().map(|it| item(it.key(), scraped_labels(it), None));
    let unusable = source.unusable.iter();
    let unusable = unusable.map(|(key, it)| item(key, format!("{key:?}").into(), Some(it.clone())));
    let items = usable.chain(unusable).collect();
    let mut run = Run { args, source, server, progress, items };
    let abort_reason = run.import_groups().await.err();
    let unchecked = if abort_reason.is_none() { run.find_left_out().await.err() } else { None };
    let notice = unchecked.map(|err| format!("cannot check whether metrics were left out: {err}"));
    Ok(report::report(args, &run.items, abort_reason, notice))
}

impl Run<'_> {
    /// Imports the groups. Stops with an error if the cluster becomes unavailable.
    async fn import_groups(&mut self) -> Result<(), Failure> {
        let Run { args, source: Source { view, keeps_times, .. }, server, progress, items } = self;
        let mut pushers: Vec<_> =
            (0..CONCURRENCY).map(|_| Pusher::new(args, *keeps_times)).collect();
        let mut missing = items.iter().map(|item| Arc::clone(&item.series)).collect();
        let mut groups: Vec<_> = view.groups().zip(items).collect();
        progress.count_to(
            if args.dry_run { "Checking groups" } else { "Importing groups" },
            groups.len(),
        );
        let merges = *keeps_times && !args.replace;
        let mut existing =
            if merges { compare(&args.remote, view).await? } else { BTreeMap::new() };
        let has_updates = args.replace || existing.values().any(|it| it.is_behind);
        let utf8_names = server.allows_utf8_names();
        if args.replace && args.dry_run {
            // `--replace` needs no read permission, so its dry run must work without one.
            drop(remove_existing(&mut missing, &args.remote, server).await);
        } else if !args.replace && !merges {
            remove_existing(&mut missing, &args.remote, server).await?;
        }
        for (group, item) in &mut groups {
            let mut exists = !missing.contains(&item.series);
            if let Some(difference) = existing.remove(item.key) {
                (exists, item.metrics) = (!difference.is_behind, difference.metrics);
                if difference.has_other_totals {
                    item.outcome = Some(Outcome::TOTALS);
                    continue;
                }
            }
            item.outcome = if group.push_time().is_none() && !keeps_times {
                Some(Outcome::Skipped("no push of it has ever succeeded"))
            } else {
                outcome_without_push(group, exists && !args.replace, utf8_names)
            };
            if item.outcome.is_none() && args.dry_run {
                let replaces = exists && pusher::replaces(args, group);
                item.outcome = Some(if replaces { Outcome::Replaces } else { Outcome::Imported });
            }
        }
        progress.advance(groups.iter().filter(|(_, item)| item.outcome.is_some()).count());
        let rest = groups.iter_mut().filter(|(_, item)| item.outcome.is_none());
        push_all(&mut pushers, rest, utf8_names, || progress.advance(1)).await?;
        // A series that has moved to another group conflicts until its previous group is updated. That
        // group may wait for a third, so the rejected groups are retried while their number falls.
        loop {
            let before = groups.len();
            groups.retain(|(group, item)| {
                matches!(item.outcome, Some(Outcome::Rejected(_)))
                    && outcome_without_push(group, false, utf8_names).is_none()
            });
            if groups.len() == before || !has_updates || args.dry_run {
                break;
            }
            pushers.iter_mut().for_each(Pusher::renew_key);
            push_all(&mut pushers, groups.iter_mut(), utf8_names, || ()).await?;
        }
        Ok(())
    }

    /// Reads which metrics the cluster lacks in the end. Jobs may have pushed since it was last read.
    async fn find_left_out(&mut self) -> Result<(), Failure> {
        let Run { args, source, items, .. } = self;
        let may_lack = |item: &Item<'_>| match &item.outcome {
            _ if args.replace || source.keeps_times && args.dry_run => false,
            Some(Outcome::Imported) => source.keeps_times,
            outcome => *outcome == Some(Outcome::EXISTS),
        };
        if items.iter().any(may_lack) {
            let mut differences = compare(&args.remote, &source.view).await?;
            for item in items.iter_mut().filter(|it| may_lack(it)) {
                if let Some(difference) = differences.remove(item.key) {
                    item.metrics.update(difference.metrics);
                }
            }
        }
        Ok(())
    }
}

/// Pushes the groups concurrently, and calls `done` after each.
async fn push_all<'i, 'g: 'i, 'a: 'g>(
    pushers: &mut [Pusher<'_>],
    groups: impl Iterator<Item = &'i mut (&'g Group, &'g mut Item<'a>)>,
    utf8_names: bool,
    done: impl Fn(),
) -> Result<(), Failure> {
    let groups = RefCell::new(groups);
    let next = || groups.borrow_mut().next();
    let workers = pushers.iter_mut().map(|pusher| async {
        while let Some((group, item)) = next() {
            item.outcome = Some(pusher.push(group, utf8_names).await?);
            done();
        }
        Ok(())
    });
    try_join_all(workers).await.map(drop)
}

/// Returns the outcome for a group that is skipped or rejected without a push.
fn outcome_without_push(group: &Group, exists: bool, utf8_names: bool) -> Option<Outcome> {
    if exists {
        return Some(Outcome::EXISTS);
    }
    // Without UTF-8 names, the push path would address a different group.
    let utf8_label = group.key().labels().find(|(name, _)| !is_legacy_label_name(name));
    let (name, _) = utf8_label.filter(|_| !utf8_names)?;
    Some(Outcome::Rejected(format!("the label {name:?} needs --push.enable-utf8-names")))
}
