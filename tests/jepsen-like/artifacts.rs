//! The files that a failed run leaves for inspection.

use std::path::{Path, PathBuf};

use crate::failpoints;
use crate::nemesis::mixed;
use crate::net;
use crate::print_line;
use crate::schedule::Schedule;
use crate::support::root;
use crate::support::tools::copy_dir;

/// The directory for the suite's working files and artifacts.
pub(crate) fn base_dir() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join("jepsen-like")
}

/// Creates an empty artifact directory for a run.
pub(crate) fn create_run_dir(schedule: &Schedule) -> PathBuf {
    let Schedule { nemesis, workload, seed, .. } = schedule;
    let stem = format!("{nemesis}-{workload}-{seed}");
    let runs = base_dir().join("runs");
    let names = (0..).map(|n| if n == 0 { stem.clone() } else { format!("{stem}-{n}") });
    let mut free = names.map(|name| runs.join(name)).filter(|dir| !dir.exists());
    let dir = free.next().unwrap();
    std::fs::create_dir_all(&dir).unwrap();
    dir
}

/// Copies a replica's data directory into the artifacts.
pub(crate) fn keep_data(data: &Path, name: &str, dir: &Path) {
    let kept = dir.join("data");
    if data.exists() && std::fs::create_dir_all(&kept).is_ok() {
        let _logged = copy_dir(data, &kept.join(name)).map_err(|why| print_line(&why));
    }
}

/// The commands that recheck or replay a failed run.
pub(crate) fn rerun_commands(schedule: &Schedule, dir: &Path) -> String {
    let dir = dir.strip_prefix(root()).unwrap_or(dir).display();
    let profile = if cfg!(debug_assertions) { "" } else { "--release " };
    let features = if failpoints::ENABLED { "--features trials " } else { "" };
    let command = format!("cargo test {profile}{features}--test jepsen-like --");
    let set = [net::NETWORK_VAR, mixed::OTHER_BINARY_VAR].map(|name| {
        std::env::var(name).map_or_else(|_| String::new(), |value| format!("{name}={value} "))
    });
    format!(
        "  artifacts: {dir} (seed {})\n  \
         recheck:   {command} check --history {dir}\n  \
         replay:    {}{command} replay --schedule {dir}/schedule.json",
        schedule.seed,
        set.concat()
    )
}
