//! Compares pushes with etcd puts of the same bytes.

use crate::common::payload::{Body, GROUPS};
use crate::common::table::{Cell, Table};
use crate::common::{Effort, is_row_selected, only_targets};
use crate::load::{Load, Store, Target};
use crate::servers::load::{Pushes, Run, Turns, Until};
use crate::servers::targets::{Bounds, Targets};
use crate::trio::Program;
use crate::{Better, compared, progress};

/// The number of clients, their target, and whether each push makes a new group. That comes last,
/// since it enlarges the store.
const LOADS: [(usize, Target, bool); 9] = [
    (1, Target::Leader, false),
    (1, Target::Followers, false),
    (16, Target::Leader, false),
    (16, Target::Followers, false),
    (64, Target::Leader, false),
    (64, Target::Followers, false),
    (256, Target::Leader, false),
    (256, Target::Followers, false),
    (64, Target::Leader, true),
];

pub(crate) async fn measure(
    programs: &[Program; 2],
    effort: Effort,
    targets: &mut Targets,
) -> Table {
    let mut table = Table::new(
        "Durable pushes over 1000 groups to three replicas, compared with puts to three etcd members",
        &[
            "gain",
            "pushes/s",
            "etcd",
            "p50 gain",
            "p50 ms",
            "p50 (etcd)",
            "p99 gain",
            "p99 ms",
            "p99 (etcd)",
            "CPU gain",
            "CPU us/push",
            "us (etcd)",
            "client us",
            "client us (etcd)",
        ],
    );
    let (times, seconds) = effort.pick((1, 0.1), (3, 1.0));
    for body in Body::all() {
        let mut pair = None;
        for (clients, target, new_groups) in LOADS {
            let new = if new_groups { ", new groups" } else { "" };
            let name = format!("{}, {clients} concurrent, {}{new}", body.name, target.name());
            let is_target = matches!(clients, 1 | 64)
                && (!new_groups || matches!(body.name, "cron" | "families"));
            if !is_row_selected(&name) || (only_targets() && !is_target) {
                continue;
            }
            progress(&format!("  {name}"));
            if pair.is_none() {
                pair = Some(Store::pair(programs, body, effort.pick(100, GROUPS)).await);
            }
            let (pair, mut until) = (pair.as_mut().unwrap(), Until::Seconds(seconds));
            for store in pair.iter_mut().filter(|_| new_groups) {
                (store.pushes, until) = Pushes::to_new_groups(body, effort.pick(10_000, 400_000));
            }
            let turns = Load { target, clients, until }.in_turns(pair, times, effort).await;
            if is_target {
                let [ours, theirs] = turns.each_ref().map(Turns::cpu_us);
                let bounds = Some(bounds(body, clients, new_groups));
                targets.add("CPU per push, etcd / ours", &name, [&theirs, &ours], bounds);
            }
            table.row(name, row(&turns));
        }
    }
    table
}

fn bounds(body: &Body, clients: usize, new_groups: bool) -> Bounds {
    match (new_groups, body.text(0, 0).len() <= 1024) {
        (true, true) => Bounds { required: 1.2, goal: 2.0 },
        (true, false) => Bounds { required: 0.57, goal: 1.2 },
        (false, true) if clients > 1 => Bounds { required: 1.5, goal: 2.5 },
        (false, _) => Bounds { required: 1.0, goal: 1.5 },
    }
}

fn row(turns: &[Turns; 2]) -> Vec<Cell> {
    let figures = |read: fn(&Run) -> f64| turns.each_ref().map(|turns| turns.figure(read));
    let mut cells = compared(figures(|run| run.per_second), Better::Higher);
    cells.extend(compared(figures(|run| run.p50_ms), Better::Lower));
    cells.extend(compared(figures(|run| run.p99_ms), Better::Lower));
    cells.extend(compared(turns.each_ref().map(Turns::cpu_us), Better::Lower));
    cells.extend(turns.each_ref().map(|turns| Cell::Measured(turns.client_us())));
    cells
}
