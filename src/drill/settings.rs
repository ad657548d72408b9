//! What can be asked of a drill: the table of flags, and what they set.

use std::path::PathBuf;
use std::time::Duration;

use super::fault::{Fault, Target};
use crate::cli;
use crate::ctl::credentials::{self, Credentials};
use crate::ctl::endpoint::Endpoint;
use crate::ctl::flags::{Flag, enable};

/// What is to be drilled.
#[derive(Debug, Clone)]
pub(super) struct Settings {
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) credentials: Credentials,
    /// Replicas that the drill starts itself.
    pub(super) local: Option<usize>,
    pub(super) faults: Vec<Fault>,
    pub(super) target: Target,
    pub(super) fault_command: Option<String>,
    pub(super) heal_command: Option<String>,
    /// The fault command need not take anybody away.
    pub(super) may_go_unnoticed: bool,
    pub(super) rounds: usize,
    pub(super) load: LoadSettings,
    /// Of the load of one round, but for the wait until the cluster is whole again.
    pub(super) duration: Duration,
    /// How long to wait for the cluster to be whole, or for a person.
    pub(super) wait: Duration,
    pub(super) replica_flags: Vec<String>,
    /// Where local replicas have their folders.
    pub(super) storage_path: PathBuf,
    pub(super) json: Option<PathBuf>,
    pub(super) html: Option<PathBuf>,
    pub(super) quiet: bool,
    pub(super) thresholds: Thresholds,
}

/// How much is pushed and scraped.
#[derive(Debug, Clone, Copy)]
pub(super) struct LoadSettings {
    /// Pushes a second at all endpoints together.
    pub(super) rate: u32,
    /// Of each endpoint.
    pub(super) clients: usize,
    /// A second, at each endpoint.
    pub(super) scrapes: u32,
    /// How long a client waits for an answer.
    pub(super) timeout: Duration,
}

/// What makes a drill fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Thresholds {
    /// The longest time without a success at the survivors.
    pub(super) gap: Duration,
    /// Pushes at survivors that were not acknowledged, and scrapes that failed there.
    pub(super) failed: usize,
    /// Acknowledged pushes that are not there.
    pub(super) missing: usize,
    /// Latency of pushes at survivors during the fault.
    pub(super) p99: Option<Duration>,
    /// Replicas that were away in a round.
    pub(super) away: usize,
}

/// All flags, in the order of the help.
pub(super) fn all_flags() -> Vec<&'static Flag<Settings>> {
    static SHARED: &[Flag<Settings>] = &credentials::flags();
    FLAGS.iter().chain(SHARED).collect()
}

static FLAGS: &[Flag<Settings>] = &[
    Flag {
        name: "--endpoint",
        value: "URL",
        help: "Where clients reach the cluster: `http://host:9091`, the address of a load balancer \
               or those of all replicas, separated by commas or repeated. With those of all \
               replicas the drill can tell who was away, and compares all of them. Default: \
               QUORUMGATE_ENDPOINT; without it http://localhost:9091.",
        set: |to, value| {
            to.endpoints.extend(Endpoint::parse_list(value)?);
            Ok(())
        },
    },
    Flag {
        name: "--local",
        value: "N",
        help: "Start 3, 5 or 7 replicas of this program on this machine, and drill those.",
        set: |to, value| {
            to.local = match value {
                "3" => Some(3),
                "5" => Some(5),
                "7" => Some(7),
                _ => return Err("must be 3, 5 or 7".to_owned()),
            };
            Ok(())
        },
    },
    Flag {
        name: "--fault",
        value: "FAULT",
        help: "What happens in each round: `transfer` hands the lead over (default for a live \
               cluster), `manual` asks you to kill, pause or \
               isolate a replica and notices when you have; with --local also `kill` (its default), \
               `stop`, `term`, `partition` (root and `ip`), `power-cut` (root, loop mounts, and \
               perl or python3), or `all`. Several, separated by commas: each has all rounds.",
        set: |to, value| {
            if value == "all" {
                to.faults.extend(Fault::LOCAL);
                return Ok(());
            }
            for name in value.split(',').map(str::trim) {
                to.faults.push(Fault::parse(name)?);
            }
            Ok(())
        },
    },
    Flag {
        name: "--fault-command",
        value: "CMD",
        help: "Have `sh -c CMD` do it. It finds QUORUMGATE_DRILL_LEADER (a name), \
               QUORUMGATE_DRILL_LEADER_ADDRESS, QUORUMGATE_DRILL_LEADER_ENDPOINT (if known), \
               QUORUMGATE_DRILL_ROUND and QUORUMGATE_DRILL_RUN in its environment.",
        set: |to, value| {
            to.fault_command = Some(not_empty(value)?);
            Ok(())
        },
    },
    Flag {
        name: "--heal-command",
        value: "CMD",
        help: "Have this command, with the same environment, undo it. Without one the cluster is \
               expected to heal by itself.",
        set: |to, value| {
            to.heal_command = Some(not_empty(value)?);
            Ok(())
        },
    },
    Flag {
        name: "--may-go-unnoticed",
        value: "",
        help: "The fault command neither takes a replica away nor moves the lead, as one that only \
               slows a network or a disk down. Without this flag such a round fails.",
        set: |to, _| enable(&mut to.may_go_unnoticed),
    },
    Flag {
        name: "--target",
        value: "WHOM",
        help: "`leader` (default) or `follower`: who the faults of --local befall.",
        set: |to, value| {
            to.target = match value {
                "leader" => Target::Leader,
                "follower" => Target::Follower,
                _ => return Err("must be leader or follower".to_owned()),
            };
            Ok(())
        },
    },
    Flag {
        name: "--rounds",
        value: "N",
        help: "How often. Default 1.",
        set: |to, value| {
            to.rounds = number(value, 1, 1000)?;
            Ok(())
        },
    },
    Flag {
        name: "--duration",
        value: "DURATION",
        help: "Of the load of one round: a fifth before the fault, half until it is healed, and \
               the rest once the cluster is whole again; that may take its own time. Default 10s.",
        set: |to, value| {
            to.duration = cli::timeout(value)?;
            let fits = to.duration >= Duration::from_secs(1);
            if fits { Ok(()) } else { Err("must be 1s at least".to_owned()) }
        },
    },
    Flag {
        name: "--rate",
        value: "N",
        help: "Pushes a second, at all endpoints together. A gap is measured to within the time \
               between two of them. Default 200.",
        set: |to, value| {
            to.load.rate = number(value, 1, 5000)?;
            Ok(())
        },
    },
    Flag {
        name: "--clients",
        value: "N",
        help: "Connections to each endpoint that push at once, at most. Default 256.",
        set: |to, value| {
            to.load.clients = number(value, 1, 1024)?;
            Ok(())
        },
    },
    Flag {
        name: "--scrapes",
        value: "N",
        help: "Scrapes a second of each endpoint, 0 for none but those that verify. Default 2.",
        set: |to, value| {
            to.load.scrapes = number(value, 0, 100)?;
            Ok(())
        },
    },
    Flag {
        name: "--timeout",
        value: "DURATION",
        help: "How long a client waits for the answer to a push or scrape. Default 5s.",
        set: |to, value| {
            to.load.timeout = cli::timeout(value)?;
            Ok(())
        },
    },
    Flag {
        name: "--wait",
        value: "DURATION",
        help: "How long to wait for the cluster to be whole, for you (--fault manual), and after \
               Ctrl-C for a command to end. Default 60s.",
        set: |to, value| cli::timeout(value).map(|parsed| to.wait = parsed),
    },
    Flag {
        name: "--replica-flag",
        value: "FLAG",
        help: "A flag for the replicas of --local, as --replica-flag=--cluster.election-timeout=1s. \
               May be repeated.",
        set: |to, value| {
            to.replica_flags.push(not_empty(value)?);
            Ok(())
        },
    },
    Flag {
        name: "--storage.path",
        value: "DIR",
        help: "Where the replicas of --local have their folders, which are removed unless the \
               drill fails. Default: the folder for temporary files. It should be on a disk.",
        set: |to, value| {
            to.storage_path = PathBuf::from(not_empty(value)?);
            Ok(())
        },
    },
    Flag {
        name: "--max-gap",
        value: "DURATION",
        help: "Fail when no push at the surviving replicas succeeded for longer. Default 2s.",
        set: |to, value| {
            to.thresholds.gap = cli::timeout(value)?;
            Ok(())
        },
    },
    Flag {
        name: "--max-failed",
        value: "N",
        help: "Fail when more pushes at surviving replicas were not acknowledged, or more scrapes \
               there failed. Default 0.",
        set: |to, value| {
            to.thresholds.failed = number(value, 0, usize::MAX)?;
            Ok(())
        },
    },
    Flag {
        name: "--max-missing",
        value: "N",
        help: "Fail when more acknowledged pushes are missing afterwards. Default 0.",
        set: |to, value| {
            to.thresholds.missing = number(value, 0, usize::MAX)?;
            Ok(())
        },
    },
    Flag {
        name: "--max-p99",
        value: "DURATION",
        help: "Fail when the 99th percentile of the latency of pushes that were begun at surviving \
               replicas during the fault is longer. Default: any.",
        set: |to, value| {
            to.thresholds.p99 = Some(cli::timeout(value)?);
            Ok(())
        },
    },
    Flag {
        name: "--max-away",
        value: "N",
        help: "Fail when more replicas than these were away in a round, of which nothing else is \
               expected. Default 1.",
        set: |to, value| {
            to.thresholds.away = number(value, 0, usize::MAX)?;
            Ok(())
        },
    },
    Flag {
        name: "--json",
        value: "FILE",
        help: "Write all figures there; `-` for standard output, in place of the table.",
        set: |to, value| {
            to.json = Some(PathBuf::from(not_empty(value)?));
            Ok(())
        },
    },
    Flag {
        name: "--html",
        value: "FILE",
        help: "Write a page with a timeline there; it needs no other file.",
        set: |to, value| {
            to.html = Some(PathBuf::from(not_empty(value)?));
            Ok(())
        },
    },
    Flag {
        name: "--quiet",
        value: "",
        help: "Show no progress.",
        set: |to, _| enable(&mut to.quiet),
    },
];

fn not_empty(value: &str) -> Result<String, String> {
    if value.trim().is_empty() { Err("must not be empty".to_owned()) } else { Ok(value.to_owned()) }
}

fn number<N>(value: &str, min: N, max: N) -> Result<N, String>
where
    N: std::str::FromStr + PartialOrd + std::fmt::Display + Copy,
{
    let number: Option<N> = value.parse().ok().filter(|number| (&min..=&max).contains(&number));
    number.ok_or_else(|| format!("must be a whole number from {min} to {max}"))
}

impl AsMut<Credentials> for Settings {
    fn as_mut(&mut self) -> &mut Credentials {
        &mut self.credentials
    }
}
