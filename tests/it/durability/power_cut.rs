//! A power cut under load: only synced data survives.

use super::disk::Disk;
use super::load::Ledger;
use super::{FLAGS, check, push_some, rounds, skip};
use crate::harness::print_uncaptured;
use crate::harness::process::Server;
use crate::support::disk::cut_power;

#[test]
#[ignore = "needs root"]
fn no_acknowledged_push_is_lost_by_a_power_cut() {
    let Some(disk) = Disk::new(512) else {
        return skip("root and loop mounts");
    };
    let mut ledger = Ledger::default();
    for round in 0..rounds("POWER_CUT_ROUNDS", 20) {
        let mut server = Server::start_in(&disk.dir, FLAGS);
        check(&server, &ledger);
        let load = push_some(&server, ledger, 10 + (round as usize * 13) % 80);
        cut_power(&[&disk]).unwrap();
        server.kill();
        ledger = load.finish();
        disk.power_on().unwrap();
    }
    let server = Server::start_in(&disk.dir, FLAGS);
    check(&server, &ledger);
    drop(server);
    print_uncaptured(&format!(
        "power cut: all {} acknowledged pushes survived",
        ledger.acknowledged()
    ));
}
