//! Jepsen-style fault injection tests of the real binary; see README.md in this directory.

#![expect(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "the harness may panic, and its guard cleans up"
)]

mod args;
mod artifacts;
mod checkers;
mod client;
mod disk;
mod history;
mod ledger;
mod nemesis;
mod place;
mod places;
mod plans;
mod random;
mod replica;
mod run;
mod schedule;
mod selftest;
mod suites;
#[expect(dead_code, clippy::panic, reason = "only tests/it uses all of it, and fails by panicking")]
#[path = "../support/mod.rs"]
mod support;
mod watch;
mod workload;
mod world;

use std::io::Write as _;
use std::process::ExitCode;

use args::Command;
use place::{alter, sweep};

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let good = match Command::parse(&args) {
        Ok(command) => execute(command),
        Err(why) => {
            say(&why);
            return ExitCode::from(2);
        }
    };
    if good { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Prints a line of the report.
fn say(line: &str) {
    // A closed stdout must not fail the run.
    drop(writeln!(std::io::stdout(), "{line}"));
}

fn execute(command: Command) -> bool {
    match command {
        Command::SelfTest(args) => selftest::run(&args),
        Command::Guard(pid) => {
            sweep::guard(pid);
            true
        }
        Command::Alter(shape) => alter::alter(&shape),
        Command::List => suites::list(),
        Command::Check(path) => run::check(&path).unwrap_or_else(|err| {
            say(&format!("{}: {err}", path.display()));
            false
        }),
        other => {
            sweep::sweep_leftovers();
            let guard = sweep::Guard::start();
            let good = suites::make(other);
            drop(guard);
            good
        }
    }
}
