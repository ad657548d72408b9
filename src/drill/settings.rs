//! The settings of a drill, and the table of flags that set them.

use std::path::PathBuf;
use std::time::Duration;

use super::fault::{Fault, Target};
use crate::cli;
use crate::ctl::credentials::{self, Credentials};
use crate::ctl::endpoint::Endpoint;
use crate::ctl::flags::{Flag, enable};

/// The settings of a drill.
#[derive(Debug, Clone)]
pub(super) struct Settings {
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) credentials: Credentials,
    /// The number of replicas to start on this machine; `None` for a live cluster.
    pub(super) local: Option<usize>,
    pub(super) faults: Vec<Fault>,
    pub(super) target: Target,
    pub(super) fault_command: Option<String>,
    pub(super) heal_command: Option<String>,
    /// Whether the fault command may leave all replicas up and the leader unchanged.
    pub(super) may_go_unnoticed: bool,
    pub(super) rounds: usize,
    pub(super) load: LoadSettings,
    /// The length of a round, excluding the wait for the cluster to recover.
    pub(super) duration: Duration,
    /// How long to wait for a healthy cluster, or for the operator.
    pub(super) wait: Duration,
    pub(super) replica_flags: Vec<String>,
    /// The parent of the data directories of local replicas.
    pub(super) storage_path: PathBuf,
    pub(super) json: Option<PathBuf>,
    pub(super) html: Option<PathBuf>,
    pub(super) quiet: bool,
    pub(super) thresholds: Thresholds,
}

/// The push and scrape load.
#[derive(Debug, Clone, Copy)]
pub(super) struct LoadSettings {
    /// Pushes per second, across all endpoints.
    pub(super) rate: u32,
    /// The maximum number of concurrent pushes per endpoint.
    pub(super) clients: usize,
    /// Scrapes per second, per endpoint.
    pub(super) scrapes: u32,
    /// The timeout of one request.
    pub(super) timeout: Duration,
}

/// Limits above which a drill fails (`--max-*`). A survivor is a replica that stayed up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Thresholds {
    /// The longest interval in which no survivor acknowledged a push.
    pub(super) gap: Duration,
    /// Unacknowledged pushes at survivors; also applies, separately, to their failed scrapes.
    pub(super) failed: usize,
    /// Acknowledged pushes that were lost.
    pub(super) missing: usize,
    /// The p99 latency of pushes at survivors during the fault.
    pub(super) p99: Option<Duration>,
    /// Replicas that were down in one round.
    pub(super) down: usize,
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
        help: "Client address of the cluster (`http://host:9091`): a load balancer, or all \
               replicas, comma-separated or repeated. With all replicas, the drill detects which \
               one is down and compares their state. Default: QUORUMGATE_ENDPOINT, or else \
               http://localhost:9091.",
        set: |to, value| Endpoint::parse_list(value).map(|list| to.endpoints.extend(list)),
    },
    Flag {
        name: "--local",
        value: "N",
        help: "Start 3, 5 or 7 replicas of this binary on this machine, and test those.",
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
        help: "Fault to inject in each round. `transfer` transfers leadership (default for a live \
               cluster). `manual` prompts you to kill, pause or isolate a replica, and detects it. \
               With --local: `kill` (default), `stop`, `term`, `partition` (needs root and `ip`), \
               `power-cut` (needs root, loop mounts, and perl or python3), or `all`. With a \
               comma-separated list, each fault runs for --rounds rounds.",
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
        help: "Inject the fault with `sh -c CMD`. Its environment has QUORUMGATE_DRILL_LEADER (a \
               name), QUORUMGATE_DRILL_LEADER_ADDRESS, QUORUMGATE_DRILL_LEADER_ENDPOINT (if \
               known), QUORUMGATE_DRILL_ROUND and QUORUMGATE_DRILL_RUN.",
        set: |to, value| not_empty(value).map(|command| to.fault_command = Some(command)),
    },
    Flag {
        name: "--heal-command",
        value: "CMD",
        help: "Undo the fault with this command, which gets the same environment. Without it, the \
               cluster is expected to recover by itself.",
        set: |to, value| not_empty(value).map(|command| to.heal_command = Some(command)),
    },
    Flag {
        name: "--may-go-unnoticed",
        value: "",
        help: "Allow a fault command that neither takes a replica down nor changes the leader, \
               such as one that slows the network or a disk. Otherwise such a round fails.",
        set: |to, _| enable(&mut to.may_go_unnoticed),
    },
    Flag {
        name: "--target",
        value: "ROLE",
        help: "Replica that the faults of --local hit: `leader` (default) or `follower`.",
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
        help: "Number of rounds per fault. Default 1.",
        set: |to, value| number(value, 1, 1000).map(|n| to.rounds = n),
    },
    Flag {
        name: "--duration",
        value: "DURATION",
        help: "Length of a round: 20% before the fault, 50% with the fault, and 30% after the \
               cluster is healthy again. The recovery time is added. Default 10s.",
        set: |to, value| {
            to.duration = cli::parse_timeout(value)?;
            let fits = to.duration >= Duration::from_secs(1);
            if fits { Ok(()) } else { Err("must be at least 1s".to_owned()) }
        },
    },
    Flag {
        name: "--rate",
        value: "N",
        help: "Pushes per second, across all endpoints. The interval between pushes is the \
               resolution of the measured gaps. Default 200.",
        set: |to, value| number(value, 1, 5000).map(|n| to.load.rate = n),
    },
    Flag {
        name: "--clients",
        value: "N",
        help: "Maximum number of concurrent pushes per endpoint. Default 256.",
        set: |to, value| number(value, 1, 1024).map(|n| to.load.clients = n),
    },
    Flag {
        name: "--scrapes",
        value: "N",
        help: "Scrapes per second of each endpoint. With 0, scrape only to verify. Default 2.",
        set: |to, value| number(value, 0, 100).map(|n| to.load.scrapes = n),
    },
    Flag {
        name: "--timeout",
        value: "DURATION",
        help: "Timeout of a push or scrape. Default 5s.",
        set: |to, value| cli::parse_timeout(value).map(|time| to.load.timeout = time),
    },
    Flag {
        name: "--wait",
        value: "DURATION",
        help: "How long to wait for a healthy cluster, for you (--fault manual), and for a \
               running command after Ctrl-C. Default 60s.",
        set: |to, value| cli::parse_timeout(value).map(|parsed| to.wait = parsed),
    },
    Flag {
        name: "--replica-flag",
        value: "FLAG",
        help: "Flag to pass to the replicas of --local, for example \
               --replica-flag=--cluster.election-timeout=1s. May be repeated.",
        set: |to, value| not_empty(value).map(|flag| to.replica_flags.push(flag)),
    },
    Flag {
        name: "--storage.path",
        value: "DIR",
        help: "Directory for the data and logs of --local replicas, which are deleted unless the \
               drill fails. Use a real disk, not tmpfs. Default: the temporary directory.",
        set: |to, value| not_empty(value).map(|path| to.storage_path = path.into()),
    },
    Flag {
        name: "--max-gap",
        value: "DURATION",
        help: "Fail if no surviving replica acknowledges a push for longer than this. Default 2s.",
        set: |to, value| cli::parse_timeout(value).map(|time| to.thresholds.gap = time),
    },
    Flag {
        name: "--max-failed",
        value: "N",
        help: "Fail if more than N pushes, or more than N scrapes, do not succeed at surviving \
               replicas. Default 0.",
        set: |to, value| number(value, 0, usize::MAX).map(|n| to.thresholds.failed = n),
    },
    Flag {
        name: "--max-missing",
        value: "N",
        help: "Fail if more than N acknowledged pushes are lost. Default 0.",
        set: |to, value| number(value, 0, usize::MAX).map(|n| to.thresholds.missing = n),
    },
    Flag {
        name: "--max-p99",
        value: "DURATION",
        help: "Fail if the p99 latency of pushes to surviving replicas during the fault exceeds \
               this. Default: no limit.",
        set: |to, value| cli::parse_timeout(value).map(|time| to.thresholds.p99 = Some(time)),
    },
    Flag {
        name: "--max-away",
        value: "N",
        help: "Fail if more than N replicas are down in a round. Replicas that are down are exempt \
               from --max-gap, --max-failed and --max-p99. Default 1.",
        set: |to, value| number(value, 0, usize::MAX).map(|n| to.thresholds.down = n),
    },
    Flag {
        name: "--json",
        value: "FILE",
        help: "Write the JSON report to FILE; `-` prints it instead of the text report.",
        set: |to, value| not_empty(value).map(|path| to.json = Some(path.into())),
    },
    Flag {
        name: "--html",
        value: "FILE",
        help: "Write a self-contained HTML report with a timeline to FILE.",
        set: |to, value| not_empty(value).map(|path| to.html = Some(path.into())),
    },
    Flag {
        name: "--quiet",
        value: "",
        help: "Do not print progress.",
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
    number.ok_or_else(|| format!("must be an integer from {min} to {max}"))
}

impl AsMut<Credentials> for Settings {
    fn as_mut(&mut self) -> &mut Credentials {
        &mut self.credentials
    }
}
