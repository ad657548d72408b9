//! `kill -9` under load: only data that reached the kernel survives.

use super::load::Ledger;
use super::{FLAGS, check, push_some, rounds};
use crate::harness::print_uncaptured;
use crate::harness::process::Server;

#[test]
fn no_acknowledged_push_is_lost_by_kill_9() {
    kill_under_load(5);
}

#[test]
#[ignore = "slow"]
fn no_acknowledged_push_is_lost_by_many_kills() {
    kill_under_load(rounds("KILL_ROUNDS", 50));
}

fn kill_under_load(rounds: u32) {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let mut ledger = Ledger::default();
    for round in 0..rounds {
        let mut server = Server::start_in(dir.path(), FLAGS);
        check(&server, &ledger);
        // Vary the number of pushes, so that the kill hits at different points.
        let load = push_some(&server, ledger, 10 + (round as usize * 7) % 60);
        server.kill();
        ledger = load.finish();
    }
    let server = Server::start_in(dir.path(), FLAGS);
    check(&server, &ledger);
    print_uncaptured(&format!(
        "kill -9: all {} acknowledged pushes survived",
        ledger.acknowledged()
    ));
}
