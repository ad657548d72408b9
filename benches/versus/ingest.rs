//! Compares the CPU time of a push with that in `VictoriaMetrics`, which neither syncs nor checks.

use std::time::Duration;

use crate::common::payload::{Body, GROUPS};
use crate::common::table::{Cell, Table};
use crate::common::{Effort, is_row_selected, only_targets};
use crate::process::{start_quorumgate, start_victoria_metrics};
use crate::servers::data_dir::DataDir;
use crate::servers::load::{Pushes, Turns, Until};
use crate::servers::targets::{Bounds, Targets};
use crate::servers::usage::settle;
use crate::store::Store;
use crate::support::http;
use crate::{Better, REPETITIONS, compared, floor, progress};

/// How many clients push, and what is new in each push.
#[derive(Clone, Copy)]
struct Load {
    clients: usize,
    new_connections: bool,
    new_groups: bool,
}

const LOADS: [Load; 5] = [
    Load { clients: 64, new_connections: false, new_groups: false },
    Load { clients: 64, new_connections: true, new_groups: false },
    Load { clients: 64, new_connections: false, new_groups: true },
    Load { clients: 64, new_connections: true, new_groups: true },
    Load { clients: 1, new_connections: false, new_groups: false },
];

impl Load {
    fn row_name(self, body: &Body) -> String {
        let connections = if self.new_connections { "new" } else { "reused" };
        let groups = if self.new_groups { "new" } else { "stored" };
        let Load { clients, .. } = self;
        format!("{}, {clients} concurrent, {groups} groups, {connections} connections", body.name)
    }
}

pub(crate) async fn measure(effort: Effort, targets: &mut Targets) -> Table {
    let mut table = Table::new(
        "Pushes to one replica and to VictoriaMetrics (VM); 1000 groups, or a new one each time",
        &["pushes/s", "VM", "gain", "CPU us/push", "VM us", "CPU gain", "hyper us", "client us"],
    );
    for load in LOADS {
        for body in Body::realistic() {
            let name = load.row_name(body);
            let is_steady = !load.new_groups && !load.new_connections;
            let is_target = load.clients == 64 && (is_steady || body.name == "cron");
            if !is_row_selected(&name) || (only_targets() && !is_target) {
                continue;
            }
            progress(&format!("  {name}"));
            let [ours, theirs, bare] = run(body, load, effort).await;
            let turns = [ours, theirs];
            let cpu = turns.each_ref().map(Turns::cpu_us);
            if is_target {
                let bounds = bounds(body).filter(|_| !load.new_groups);
                targets.add("CPU per push, ours / VictoriaMetrics", &name, cpu.each_ref(), bounds);
            }
            let rates = turns.each_ref().map(|turns| turns.figure(|run| run.per_second));
            let client = [bare.cpu_us(), turns[0].client_us()].map(Cell::Measured).into();
            let cells = [compared(rates, Better::Higher), compared(cpu, Better::Lower), client];
            table.row(name, cells.concat());
        }
    }
    table
}

fn bounds(body: &Body) -> Option<Bounds> {
    match body.name {
        "cron" => Some(Bounds { required: 0.8, goal: 0.5 }),
        "histograms" => Some(Bounds { required: 1.0, goal: 0.7 }),
        "families" => Some(Bounds { required: 1.5, goal: 0.7 }),
        _ => None,
    }
}

async fn run(body: &Body, load: Load, effort: Effort) -> [Turns; 3] {
    let Load { clients, new_connections, new_groups } = load;
    let dir = DataDir::new("ingest");
    let plan = || {
        if new_groups {
            Pushes::to_new_groups(body, effort.pick(10_000, 400_000))
        } else {
            (Pushes::new(body, effort.pick(100, GROUPS)), Until::Seconds(effort.pick(0.1, 1.0)))
        }
    };
    let stores =
        [start_quorumgate(dir.path(), &[]), start_victoria_metrics(dir.path()), floor::start()]
            .map(|server| Store { server, pushes: plan().0 });
    let pids = stores.each_ref().map(|store| vec![store.server.pid()]);
    if !new_groups {
        for store in &stores {
            store.change(store.pushes.groups).await;
        }
        // VictoriaMetrics buffers rows for 2 s.
        settle(&pids.concat(), Duration::from_secs(effort.pick(0, 2))).await;
    }
    // It writes them to disk after 5 s.
    let (pause, until) = (Duration::from_secs(effort.pick(0, 6)), plan().1);
    let load = async |at: usize| {
        if new_connections {
            stores[at].load_as_jobs(clients, until).await
        } else {
            stores[at].load(clients, until).await
        }
    };
    let turns = Turns::take(pids, REPETITIONS, pause, load).await;
    verify_import(&stores[1]);
    turns
}

/// `VictoriaMetrics` also acknowledges lines that it drops.
fn verify_import(Store { server, pushes }: &Store) {
    let metrics = http::send(server.addr(), "GET", "/metrics", b"", Duration::from_secs(20));
    let rows = metrics.unwrap().metric("vm_rows_inserted_total{type=\"prometheus\"}");
    assert_eq!(rows, Some((pushes.count() * pushes.body.series) as f64));
}
