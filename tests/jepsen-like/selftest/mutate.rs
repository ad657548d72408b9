//! Mutations that make a valid history invalid.

use std::sync::Arc;

use crate::checkers::Evidence;
use crate::history::{
    Action, Cell, Group, History, MIXED, Op, OpError, Outcome, Request, ScrapeContents,
    ScrapedGroup, requests,
};

/// A history and its evidence.
pub(super) type Run = (History, Evidence);

/// Makes a run invalid; `None` if the mutation does not apply to it.
pub(super) type Mutation = fn(&Run) -> Option<Run>;

/// A group state that a read returned and a later write definitely replaced.
struct Overwritten {
    group: Group,
    /// The replaced state.
    old: ScrapedGroup,
    /// The index of the read that showed it.
    old_index: u64,
    /// When the replacing write was acknowledged.
    acknowledged: u64,
    /// The index of the replacing write.
    index: u64,
}

/// Finds every state read whose pushes completed before a replacing write was invoked.
fn overwritten(history: &History) -> Vec<Overwritten> {
    let all = requests(history);
    let mut found = Vec::new();
    for read in &history.ops {
        let Some((stamp, scraped)) = read.read() else { continue };
        for (group, shown) in &scraped.groups {
            let Some(seen) = acknowledged_by(&all, shown) else { continue };
            let replaces = |request: &&Request<'_>| replaces_all(request.action(), group);
            for newer in all.iter().filter(replaces).filter(|newer| newer.called > seen) {
                let (Some(index), 1) = (newer.index(), newer.attempts) else { continue };
                found.push(Overwritten {
                    group: group.clone(),
                    old: shown.clone(),
                    old_index: stamp.index,
                    acknowledged: newer.returned,
                    index,
                });
            }
        }
    }
    found
}

/// When all pushes that are visible had been acknowledged.
fn acknowledged_by(all: &[Request<'_>], shown: &ScrapedGroup) -> Option<u64> {
    let writer = |cell: &Cell| {
        all.iter().find(|request| {
            request
                .action()
                .cells()
                .is_some_and(|cells| cells.values().any(|c| c.value == cell.value))
        })
    };
    let returned = shown.cells.values().map(|cell| writer(cell).map(|w| w.returned));
    returned.collect::<Option<Vec<_>>>()?.into_iter().max().filter(|at| *at != u64::MAX)
}

fn replaces_all(action: &Action, group: &Group) -> bool {
    match action {
        Action::Put { group: other, .. } | Action::Delete { group: other } => other == group,
        Action::Wipe => true,
        _ => false,
    }
}

/// Changes what one read shows.
fn edit_read(op: &mut Op, change: impl FnOnce(&mut ScrapeContents)) {
    if let Some(scraped) = &mut op.scraped {
        change(Arc::make_mut(scraped));
    }
}

/// The first read invoked after `after` that has at least this index.
fn read_after(history: &mut History, after: u64, index: u64) -> Option<&mut Op> {
    history
        .ops
        .iter_mut()
        .find(|op| op.called > after && op.read().is_some_and(|(stamp, _)| stamp.index >= index))
}

/// A read returns an overwritten group, but reports a current index.
pub(super) fn stale_read((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let stale = overwritten(&history).into_iter().find_map(|case| {
        let read = read_after(&mut history, case.acknowledged, case.index)?;
        edit_read(read, |scraped| drop(scraped.groups.insert(case.group, case.old)));
        Some(())
    });
    stale.map(|()| (history, evidence.clone()))
}

/// A read returns an old state together with its old index.
pub(super) fn old_read((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let case = overwritten(&history).into_iter().find(|case| {
        let later = |op: &Op| op.called > case.acknowledged && op.read().is_some();
        history.ops.iter().any(later)
    })?;
    let old = history.ops.iter().find(|op| {
        op.position().is_some_and(|s| s.index == case.old_index) && op.scraped.is_some()
    })?;
    let scraped = old.scraped.clone();
    let read = read_after(&mut history, case.acknowledged, case.index)?;
    read.scraped = scraped;
    if let Outcome::Ok(stamp) = &mut read.outcome {
        stamp.index = case.old_index;
    }
    Some((history, evidence.clone()))
}

/// All replicas lose an acknowledged push in the end.
pub(super) fn lost_push((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let case = overwritten(&history).into_iter().next_back()?;
    for read in history.ops.iter_mut().filter(|op| op.last) {
        edit_read(read, |scraped| {
            drop(scraped.groups.insert(case.group.clone(), case.old.clone()));
        });
    }
    Some((history, evidence.clone()))
}

/// A group that was pushed and never removed is missing from one replica's final read.
pub(super) fn lost_group((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let all = requests(&history);
    let mut groups = history.ops.iter().rfind(|op| op.last)?.scraped.as_ref()?.groups.iter();
    let removed = |group: &Group, at: u64| {
        all.iter().any(|request| {
            matches!(request.action(), Action::Delete { .. } | Action::Wipe)
                && replaces_all(request.action(), group)
                && request.may_have_applied()
                && request.returned >= at
        })
    };
    let lost = groups.find_map(|(group, shown)| {
        let value = shown.cells.values().next()?.value;
        let writer = all.iter().find(|request| {
            let cells = request.action().cells();
            cells.is_some_and(|cells| cells.values().any(|cell| cell.value == value))
        })?;
        (writer.index().is_some() && !removed(group, writer.called)).then(|| group.clone())
    })?;
    let read = history.ops.iter_mut().rfind(|op| op.last)?;
    edit_read(read, |scraped| drop(scraped.groups.remove(&lost)));
    Some((history, evidence.clone()))
}

/// A value reappears after a read showed it replaced.
pub(super) fn resurrected((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let back = overwritten(&history).into_iter().find_map(|case| {
        let old = case.old.cells.values().next()?.value;
        let between = history.ops.iter().filter_map(Op::read).filter_map(|(stamp, scraped)| {
            let now = scraped.groups.get(&case.group);
            let gone = !now.is_some_and(|shown| shown.cells.values().any(|c| c.value == old));
            (gone && stamp.index >= case.index).then_some(stamp.index)
        });
        let seen_gone = between.min()?;
        let read = history.ops.iter_mut().find(|op| {
            op.called > case.acknowledged
                && op.read().is_some_and(|(stamp, _)| stamp.index > seen_gone)
        })?;
        edit_read(read, |scraped| drop(scraped.groups.insert(case.group, case.old)));
        Some(())
    });
    back.map(|()| (history, evidence.clone()))
}

/// One value of one read is replaced by another.
fn with_value((history, evidence): &Run, value: u64) -> Option<Run> {
    let mut history = history.clone();
    let shows = |op: &&mut Op| {
        op.read().is_some_and(|(_, p)| p.groups.values().any(|shown| !shown.cells.is_empty()))
    };
    let read = history.ops.iter_mut().find(shows)?;
    edit_read(read, |scraped| {
        if let Some(cell) = scraped.groups.values_mut().flat_map(|s| s.cells.values_mut()).next() {
            cell.value = value;
        }
    });
    Some((history, evidence.clone()))
}

/// A read returns a value that was never pushed.
pub(super) fn phantom(run: &Run) -> Option<Run> {
    with_value(run, 1 << 40)
}

/// A family mixes the series of two pushes.
pub(super) fn torn(run: &Run) -> Option<Run> {
    with_value(run, MIXED)
}

/// A rejected push is visible.
pub(super) fn rejected_but_applied((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let last = history.ops.iter().rfind(|op| op.last)?.scraped.clone()?;
    let value = last.groups.values().flat_map(|shown| shown.cells.values()).next()?.value;
    for op in &mut history.ops {
        if op.action.cells().is_some_and(|cells| cells.values().any(|c| c.value == value)) {
            let detail = "no quorum: no leader".to_owned();
            op.outcome = Outcome::Rejected(OpError { status: Some(503), detail });
        }
    }
    Some((history, evidence.clone()))
}

/// Two replicas give different bytes at one index.
pub(super) fn forked((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let read = history.ops.iter_mut().rfind(|op| op.last)?;
    edit_read(read, |scraped| scraped.bytes ^= 1);
    Some((history, evidence.clone()))
}

/// A client reads a lower index than it has seen before.
pub(super) fn read_index_decreases((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let seen: Vec<(u64, u64, u64)> = history
        .ops
        .iter()
        .filter_map(|op| Some((op.client, op.returned, op.position()?.index)))
        .collect();
    let read = history.ops.iter_mut().find(|op| {
        op.read().is_some_and(|(stamp, _)| stamp.index > 0)
            && seen.iter().any(|(client, returned, index)| {
                *client == op.client && *returned < op.called && *index > 0
            })
    })?;
    if let Outcome::Ok(stamp) = &mut read.outcome {
        stamp.index = 0;
    }
    Some((history, evidence.clone()))
}

/// Two consecutive writes have their indexes swapped.
pub(super) fn reordered((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let changes: Vec<(usize, u64, u64, u64)> = history
        .ops
        .iter()
        .enumerate()
        .filter(|(_, op)| op.action != Action::Scrape)
        .filter_map(|(at, op)| Some((at, op.called, op.returned, op.position()?.index)))
        .collect();
    let pair = changes.iter().find_map(|first| {
        let second = changes.iter().find(|second| first.2 < second.1 && first.3 < second.3)?;
        Some((*first, *second))
    });
    let ((one, .., low), (other, .., high)) = pair?;
    for (at, index) in [(one, high), (other, low)] {
        if let Outcome::Ok(stamp) = &mut history.ops.get_mut(at)?.outcome {
            stamp.index = index;
        }
    }
    Some((history, evidence.clone()))
}

/// A read shows only one of the two families of a push.
pub(super) fn half_applied((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let all = requests(&history);
    let half = overwritten(&history).into_iter().find_map(|case| {
        let old = case.old.cells.get("b")?;
        let is_new = |cell: &Cell| {
            let pushed = |r: &&Request<'_>| {
                r.action()
                    .cells()
                    .is_some_and(|cells| cells.values().any(|c| c.value == cell.value))
            };
            all.iter().find(pushed).is_some_and(|writer| writer.called >= case.acknowledged)
        };
        let read = history.ops.iter().position(|op| {
            op.called > case.acknowledged
                && op.read().is_some_and(|(stamp, scraped)| {
                    let shown = scraped.groups.get(&case.group);
                    let both =
                        shown.is_some_and(|s| s.cells.len() == 2 && s.cells.values().all(is_new));
                    stamp.index >= case.index && both
                })
        })?;
        Some((read, case.group, *old))
    });
    let (read, group, old) = half?;
    edit_read(history.ops.get_mut(read)?, |scraped| {
        if let Some(cell) = scraped.groups.get_mut(&group).and_then(|s| s.cells.get_mut("b")) {
            *cell = old;
        }
    });
    Some((history, evidence.clone()))
}

/// A wipe leaves a group behind.
pub(super) fn half_wiped((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let wipe = history.ops.iter().find_map(|wipe| {
        let index = wipe.position().filter(|_| wipe.action == Action::Wipe)?.index;
        let all = requests(&history);
        let (group, shown) = history
            .ops
            .iter()
            .filter(|op| op.returned < wipe.called)
            .filter_map(Op::read)
            .find_map(|(_, scraped)| {
                let (group, shown) = scraped.groups.iter().next()?;
                acknowledged_by(&all, shown).filter(|at| *at < wipe.called)?;
                Some((group.clone(), shown.clone()))
            })?;
        Some((wipe.returned, index, group, shown))
    });
    let (returned, index, group, shown) = wipe?;
    let read = read_after(&mut history, returned, index)?;
    edit_read(read, |scraped| drop(scraped.groups.insert(group, shown)));
    Some((history, evidence.clone()))
}

/// One replica uses its own apply time as the push time.
pub(super) fn own_time((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let read = history.ops.iter_mut().rfind(|op| op.last)?;
    let mut changed = false;
    edit_read(read, |scraped| {
        for shown in scraped.groups.values_mut().filter(|shown| !shown.cells.is_empty()) {
            (shown.pushed, changed) = (shown.pushed + 0.003, true);
        }
    });
    changed.then(|| (history, evidence.clone()))
}

/// Push times are an hour off at all replicas, from the beginning.
pub(super) fn wrong_clock((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let mut changed = false;
    for op in &mut history.ops {
        edit_read(op, |scraped| {
            for shown in scraped.groups.values_mut().filter(|shown| !shown.cells.is_empty()) {
                (shown.pushed, changed) = (shown.pushed - 3600.0, true);
            }
        });
    }
    changed.then(|| (history, evidence.clone()))
}

/// Push times stay an hour off although all clocks are right again.
pub(super) fn frozen_times(run: &Run) -> Option<Run> {
    let (history, mut evidence) = wrong_clock(run)?;
    evidence.clock_skew = 3_600_000_000_000;
    Some((history, evidence))
}

/// A snapshot forgets that pushes have failed.
pub(super) fn forgotten_failure((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let failed =
        |op: &Op| matches!(op.action, Action::Inconsistent { .. }) && op.position().is_some();
    let group = history.ops.iter().find(|op| failed(op))?.action.group()?.clone();
    for op in history.ops.iter_mut().filter(|op| op.last) {
        edit_read(op, |scraped| {
            if let Some(shown) = scraped.groups.get_mut(&group) {
                shown.failed = 0.0;
            }
        });
    }
    Some((history, evidence.clone()))
}

/// One index has entries of two terms.
pub(super) fn two_terms((history, evidence): &Run) -> Option<Run> {
    let mut history = history.clone();
    let op =
        history.ops.iter_mut().find(|op| op.action != Action::Scrape && op.position().is_some())?;
    let mut duplicate = op.clone();
    (duplicate.id, duplicate.client, duplicate.key) = (1 << 50, 1 << 50, None);
    duplicate.action = Action::Delete { group: Arc::from("elsewhere") };
    if let Outcome::Ok(stamp) = &mut duplicate.outcome {
        stamp.term += 1;
    }
    history.ops.push(duplicate);
    Some((history, evidence.clone()))
}
