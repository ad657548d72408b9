//! Measures the cost of mutual TLS between replicas, with the same binary on both sides.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::common::Effort;
use crate::common::figure::Figure;
use crate::common::table::Table;
use crate::load::{Load, LoadResult, Target};
use crate::pushes::repeat;
use crate::servers::data_dir::DataDir;
use crate::trio::{Program, Trio};
use crate::{Better, compared, progress};

/// Push size in KiB, number of clients, and the members that they push to.
const ROWS: [(usize, usize, Target); 5] = [
    (1, 1, Target::Leader),
    (1, 64, Target::Leader),
    (1, 64, Target::Followers),
    (16, 64, Target::Leader),
    (16, 64, Target::Followers),
];

pub(crate) async fn measure(program: &Path, flags: &[String], effort: Effort) -> Table {
    let dir = DataDir::new("certificates");
    let output = Command::new(program).args(["ctl", "certs"]).arg(dir.path()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let files =
        [("ca", "ca.crt"), ("cert", "cluster.crt"), ("key", "cluster.key")].map(|(flag, file)| {
            format!("--cluster.tls.{flag}-file={}", dir.path().join(file).display())
        });
    let pair =
        [("tls", [flags, &files].concat()), ("plain", flags.to_vec())].map(|(name, flags)| {
            Trio::start(Program::Quorumgate { path: program.into(), flags }, name)
        });
    let mut table = Table::new(
        "Durable pushes to three replicas with mutual TLS between them, compared with plain TCP",
        &["vs plain", "pushes/s", "plain", "CPU vs plain", "CPU us/push", "us (plain)"],
    );
    for (size, clients, target) in ROWS {
        let name = format!("{size} KiB, {clients} concurrent, {}", target.name());
        progress(&format!("  {name}"));
        let duration = Duration::from_secs_f64(effort.pick(0.3, 1.0));
        let load = Load { target, clients, bytes: size << 10, duration };
        let pushed = repeat(load, &pair, effort.pick(1, 7)).await;
        let reads: [fn(&LoadResult) -> f64; 2] = [|p| p.per_second, |p| p.cpu * 1e6];
        let cells = reads.map(|read| {
            compared(
                pushed.each_ref().map(|all| all.iter().map(read).collect::<Figure>()),
                Better::Higher,
            )
        });
        table.row(name, cells.concat());
    }
    table
}
