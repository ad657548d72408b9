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
mod failpoints;
mod history;
mod ledger;
mod nemesis;
mod net;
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
use net::{alter, cleanup};

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let good = match Command::parse(&args) {
        Ok(command) => execute(command),
        Err(why) => {
            print_line(&why);
            return ExitCode::from(2);
        }
    };
    if good { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Prints a line of the report.
fn print_line(line: &str) {
    // A closed stdout must not fail the run.
    drop(writeln!(std::io::stdout(), "{line}"));
}

fn execute(command: Command) -> bool {
    match command {
        Command::SelfTest(args) => selftest::run(&args),
        Command::Guard(pid) => {
            cleanup::guard(pid);
            true
        }
        Command::Alter(shape) => alter::alter(&shape),
        Command::List => suites::list(),
        Command::Check(path) => run::check(&path).unwrap_or_else(|err| {
            print_line(&format!("{}: {err}", path.display()));
            false
        }),
        other => {
            cleanup::remove_leftovers();
            let guard = cleanup::Guard::start();
            let good = suites::make(other);
            drop(guard);
            good
        }
    }
}
