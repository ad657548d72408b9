//! Parses the command line.

use std::path::PathBuf;

use crate::plans::{self, Plan};
use crate::print_line;
use crate::workload::Kind;

/// A subcommand.
pub(crate) enum Command {
    /// No subcommand: runs the self-tests with the test runner's arguments.
    SelfTest(Vec<String>),
    /// Internal: cleans up after the process with this id exits.
    Guard(u32),
    /// Internal: alters packets in the current network namespace.
    Alter(String),
    List,
    Short {
        seed: Option<u64>,
    },
    Each {
        seed: Option<u64>,
        seconds: u64,
    },
    /// Audits every partial failure, with three and five replicas.
    Partial {
        seed: Option<u64>,
    },
    /// Crashes the replicas at each failpoint of cluster bootstrap.
    FirstStarts {
        seed: Option<u64>,
    },
    Soak {
        seed: Option<u64>,
        hours: f64,
        /// Duration of each run.
        seconds: u64,
    },
    Run(Choice),
    /// Injects the named bugs, or all of them.
    Ledger {
        bugs: Vec<String>,
        seed: Option<u64>,
    },
    Check(PathBuf),
    Replay(PathBuf),
}

/// The arguments of `run`.
pub(crate) struct Choice {
    pub(crate) plan: &'static Plan,
    pub(crate) kind: Kind,
    pub(crate) seed: Option<u64>,
    pub(crate) seconds: u64,
    pub(crate) replicas: usize,
}

/// Longest fault phase. The history keeps every scrape with all its groups, so memory and checking
/// time grow quadratically.
const SECONDS_MAX: u64 = 180;

const USAGE: &str = "\
usage: cargo test [--release] --test jepsen-like -- COMMAND
  list                                  lists nemeses and workloads
  short [--seed N]                      the most productive faults, at most 4 minutes
  run --nemesis NAME [--workload NAME] [--seed N] [--seconds N] [--replicas 3|5]
  each [--seed N] [--seconds N]         every nemesis on its own, except those of `partial`
  partial [--seed N]                    partial failures of disks, links and DNS
  first-starts [--seed N]               crashes at each bootstrap failpoint; needs `trials`
  soak --hours N [--seed N] [--seconds N]  overlapping faults, one seed after the other
  ledger [--bug NAME]... [--seed N]     injects every known bug; needs the feature `trials`
  check --history FILE-OR-DIR           checks the artifacts of an earlier run
  replay --schedule FILE                repeats the faults of an earlier run
--seconds is the duration of a run's fault phase, at most 180
without a command: runs the checkers' self-tests";

const COMMANDS: [&str; 12] = [
    "guard",
    "alter",
    "list",
    "short",
    "run",
    "each",
    "partial",
    "first-starts",
    "soak",
    "ledger",
    "check",
    "replay",
];

impl Command {
    pub(crate) fn parse(args: &[String]) -> Result<Command, String> {
        let named = args.first().filter(|first| COMMANDS.contains(&first.as_str()));
        let Some(command) = named else { return Ok(Command::SelfTest(args.to_vec())) };
        if command == "guard" {
            let pid = args.get(1).and_then(|pid| pid.parse().ok());
            return Ok(Command::Guard(pid.ok_or(USAGE)?));
        }
        if command == "alter" {
            return Ok(Command::Alter(args.get(1).ok_or(USAGE)?.clone()));
        }
        let options = Options::parse(&args[1..])?;
        let seed = options.number("seed")?;
        Ok(match command.as_str() {
            "list" => Command::List,
            "short" => Command::Short { seed },
            "each" => Command::Each { seed, seconds: options.seconds(20)? },
            "partial" => Command::Partial { seed },
            "first-starts" => Command::FirstStarts { seed },
            "soak" => {
                let hours = options.get("hours").and_then(|hours| hours.parse().ok());
                let hours = hours.ok_or("soak needs --hours")?;
                Command::Soak { seed, hours, seconds: options.seconds(60)? }
            }
            "ledger" => Command::Ledger { bugs: options.all("bug"), seed },
            "run" => Command::Run(options.choice(seed)?),
            "check" => Command::Check(options.path("history")?),
            _ => Command::Replay(options.path("schedule")?),
        })
    }
}

/// Pairs of `--name value` or `--name=value`.
struct Options(Vec<(String, String)>);

impl Options {
    fn parse(args: &[String]) -> Result<Options, String> {
        let mut pairs = Vec::new();
        let mut args = args.iter();
        while let Some(arg) = args.next() {
            let name = arg
                .strip_prefix("--")
                .ok_or_else(|| format!("unexpected argument {arg}\n{USAGE}"))?;
            let (name, value) = match name.split_once('=') {
                Some((name, value)) => (name, value.to_owned()),
                None => (name, args.next().ok_or_else(|| format!("{arg} needs a value"))?.clone()),
            };
            let known = [
                "seed", "seconds", "hours", "nemesis", "workload", "replicas", "history",
                "schedule", "bug",
            ];
            if !known.contains(&name) {
                return Err(format!("unknown option --{name}\n{USAGE}"));
            }
            pairs.push((name.to_owned(), value));
        }
        Ok(Options(pairs))
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    fn all(&self, name: &str) -> Vec<String> {
        let named = self.0.iter().filter(|(key, _)| key == name);
        named.map(|(_, value)| value.clone()).collect()
    }

    fn number(&self, name: &str) -> Result<Option<u64>, String> {
        let value = self.get(name).map(str::parse).transpose();
        value.map_err(|_| format!("--{name} needs a number"))
    }

    /// The duration of the fault phase, capped at `SECONDS_MAX`.
    fn seconds(&self, default: u64) -> Result<u64, String> {
        let wanted = self.number("seconds")?.unwrap_or(default);
        if wanted > SECONDS_MAX {
            print_line(&format!(
                "a history of {wanted} s would not fit in memory: using {SECONDS_MAX} s"
            ));
        }
        Ok(wanted.min(SECONDS_MAX))
    }

    fn path(&self, name: &str) -> Result<PathBuf, String> {
        self.get(name).map(PathBuf::from).ok_or_else(|| format!("--{name} is missing\n{USAGE}"))
    }

    fn choice(&self, seed: Option<u64>) -> Result<Choice, String> {
        let name = self.get("nemesis").ok_or_else(|| format!("--nemesis is missing\n{USAGE}"))?;
        let plan =
            plans::named(name).ok_or_else(|| format!("unknown nemesis {name}: see `list`"))?;
        let workload = self.get("workload").unwrap_or("puts");
        let kind =
            Kind::from_name(workload).ok_or_else(|| format!("unknown workload {workload}"))?;
        let replicas = self.number("replicas")?.unwrap_or(plan.replicas as u64);
        if ![3, 5].contains(&replicas) || replicas < plan.replicas as u64 {
            return Err(format!("{name} cannot run with {replicas} replicas"));
        }
        let seconds = self.seconds(30)?;
        let replicas = usize::try_from(replicas).unwrap();
        Ok(Choice { plan, kind, seed, seconds, replicas })
    }
}
