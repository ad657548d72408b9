//! Describes the machine that a benchmark runs on.

use std::fs::read_to_string;
use std::path::Path;

use serde_json::{Value, json};

use crate::common::{Effort, bench_dir};

/// Describes the machine, the file system and the versions. `baseline` names the compared program.
pub(crate) fn describe(effort: Effort, baseline: &str) -> Value {
    json!({
        "cpu": field("/proc/cpuinfo", "model name"),
        "cores": std::thread::available_parallelism().unwrap().get(),
        "memory": field("/proc/meminfo", "MemTotal"),
        "load": read_to_string("/proc/loadavg").unwrap().trim(),
        "kernel": read_to_string("/proc/sys/kernel/osrelease").unwrap().trim(),
        "file_system": file_system(&bench_dir()),
        "quorumgate": env!("CARGO_PKG_VERSION"),
        "beside": baseline,
        "effort": format!("{effort:?}").to_lowercase(),
    })
}

/// Formats the result of `describe` as one line.
pub(crate) fn summary(about: &Value) -> String {
    let text =
        |name: &str| about[name].as_str().map_or_else(|| about[name].to_string(), str::to_owned);
    format!(
        "quorumgate {} vs {}; {}, {} cores, {}, Linux {}, data on {}, load {}; {} run",
        text("quorumgate"),
        text("beside"),
        text("cpu"),
        text("cores"),
        text("memory"),
        text("kernel"),
        text("file_system"),
        text("load"),
        text("effort"),
    )
}

fn field(file: &str, name: &str) -> String {
    let text = read_to_string(file).unwrap();
    let line = text.lines().find(|line| line.starts_with(name));
    let value = line.and_then(|line| line.split_once(':')).map(|(_, value)| value.trim());
    value.unwrap_or("unknown").to_owned()
}

/// The type of the file system that holds `dir`.
fn file_system(dir: &Path) -> String {
    let mounts = read_to_string("/proc/mounts").unwrap();
    let dir = dir.canonicalize().unwrap();
    let holding = mounts.lines().filter_map(|line| {
        let mut words = line.split(' ').skip(1);
        let (point, kind) = (words.next()?, words.next()?);
        dir.starts_with(point).then(|| (point.len(), kind.to_owned()))
    });
    holding.max().map_or_else(|| "unknown".to_owned(), |(_, kind)| kind)
}
