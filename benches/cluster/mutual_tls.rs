//! What mutual TLS between replicas costs: one program with it and without.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::common::Effort;
use crate::common::figure::Figure;
use crate::common::table::Table;
use crate::load::{Load, Pushed, Through};
use crate::pushes::repeat;
use crate::servers::place::Folder;
use crate::trio::{Program, Trio};
use crate::{Better, compared, progress};

/// KiB of a push, clients, and where they push.
const ROWS: [(usize, usize, Through); 5] = [
    (1, 1, Through::Leader),
    (1, 64, Through::Leader),
    (1, 64, Through::Followers),
    (16, 64, Through::Leader),
    (16, 64, Through::Followers),
];

pub(crate) async fn measure(program: &Path, flags: &[String], effort: Effort) -> Table {
    let folder = Folder::new("certificates");
    let made = Command::new(program).args(["ctl", "certs"]).arg(folder.path()).output().unwrap();
    assert!(made.status.success(), "{made:?}");
    let files =
        [("ca", "ca.crt"), ("cert", "cluster.crt"), ("key", "cluster.key")].map(|(flag, file)| {
            format!("--cluster.tls.{flag}-file={}", folder.path().join(file).display())
        });
    let pair = [("tls", [flags, &files].concat()), ("plain", flags.to_vec())]
        .map(|(name, flags)| Trio::start(Program::Gate { path: program.into(), flags }, name));
    let mut table = Table::new(
        "Durable pushes to three replicas with mutual TLS between them, beside plain",
        &["of plain", "pushes/s", "plain", "CPU of plain", "CPU us/push", "us (plain)"],
    );
    for (size, clients, through) in ROWS {
        let name = format!("{size} KiB, {clients} at once, {}", through.name());
        progress(&format!("  {name}"));
        let duration = Duration::from_secs_f64(effort.pick(0.3, 1.0));
        let load = Load { through, clients, bytes: size << 10, duration };
        let pushed = repeat(load, &pair, effort.pick(1, 7)).await;
        let reads: [fn(&Pushed) -> f64; 2] = [|p| p.per_second, |p| p.cpu * 1e6];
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
