//! The command lines of `push` and `run`.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, CommandFactory as _, Parser, ValueEnum, ValueHint, value_parser};

use super::error::PushError;
use crate::client::credentials::{ClientCredentials, VARIABLES_HELP};
use crate::ctl::Answer;
use crate::ctl::usage::{self, non_empty};
use crate::settings;
use crate::time::period;

const PUSH_HELP: &str = "\
Examples:
  some-exporter | quorumgate push --job nightly --ttl 7d
  quorumgate push --job backup --label db=orders --method post *.prom
  printf '# TYPE sent_total counter\\nsent_total 3\\n' |
    quorumgate push --job mailer --add

Exit codes:
  0  the gateway accepted the push
  1  the input is unusable, or the push was rejected or timed out
  2  invalid usage";

const RUN_HELP: &str = "\
Pushed gauges:
  batch_job_success                         1 or 0
  batch_job_exit_code                       128 + N after signal N
  batch_job_duration_seconds
  batch_job_last_success_timestamp_seconds  a failed run keeps it

The command can write more metrics to the file $QUORUMGATE_METRICS_FILE. A \
successful run replaces those of earlier runs, and a failed run only the metrics \
that it pushes. Totals and OTLP metrics in the group stay. A client library that \
pushes to $QUORUMGATE_SUM_ADDRESS has its counters summed over all runs.

Examples:
  quorumgate run --job backup --expect-every 25h -- pg_dump orders
  quorumgate run --job etl -- sh -c 'echo rows 7 > $QUORUMGATE_METRICS_FILE'

Exit codes:
  The command's exit code or fatal signal, except:
  2    invalid usage; the command was not started
  125  with --fail-on-push-error: the command succeeded, but the push failed
  126  the command cannot be run
  127  the command was not found";

/// Push metrics from files or standard input
///
/// Reads the Prometheus text format and sends it as one push, to quorumgate or a Pushgateway.
/// Warnings go to standard error.
#[derive(Debug, Parser)]
#[command(name = "push", after_help = format!("{VARIABLES_HELP}\n\n{PUSH_HELP}"))]
pub(super) struct PushArgs {
    #[command(flatten)]
    pub(super) gateway: GatewayArgs,
    /// Files to push; `-` is standard input, which is the default
    #[arg(value_name = "FILE")]
    pub(super) files: Vec<PathBuf>,
    /// `put` replaces the whole group, `post` only the metrics with the pushed names
    #[arg(long, value_enum, ignore_case = true, default_value_t = PushMethod::Put)]
    pub(super) method: PushMethod,
    /// Add the pushed values to the stored ones; push increments, not totals. Retries end after 15s
    /// at the latest, so that the push counts once. Needs quorumgate
    #[arg(long, conflicts_with_all = ["method", "set"])]
    add: bool,
    /// Replace only the pushed series, and keep all others. Needs quorumgate
    #[arg(long, conflicts_with = "method")]
    set: bool,
    /// Push even if the input has no samples; with `put`, this empties the group
    #[arg(long)]
    pub(super) allow_empty: bool,
}

impl PushArgs {
    pub(super) fn mode(&self) -> Mode {
        match (self.add, self.set) {
            (true, _) => Mode::Add,
            (_, true) => Mode::Set,
            _ => Mode::Ordinary,
        }
    }
}

/// Which of the gateway's push paths to use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Ordinary,
    /// The ordinary path, for the result of a run.
    Run,
    Add,
    Set,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub(super) enum PushMethod {
    Put,
    Post,
}

/// Run a command, and push whether it succeeded and how long it took
///
/// Standard streams, signals and the exit status pass through. The command runs even if the gateway
/// is down or, after `--`, if a flag has an invalid value. A signal that arrives after the command
/// has exited ends the retries.
#[derive(Debug, Parser)]
#[command(
    name = "run",
    override_usage = "quorumgate run [OPTIONS] --job <NAME> -- <COMMAND>...",
    after_help = format!("{VARIABLES_HELP}\n\n{RUN_HELP}")
)]
pub(super) struct RunArgs {
    #[command(flatten)]
    gateway: GatewayArgs,
    /// The program and its arguments; no shell interprets them
    #[arg(required = true, trailing_var_arg = true, value_hint = ValueHint::CommandWithArguments)]
    command: Vec<OsString>,
    /// Exit with 125 if the command succeeded, but not all its metrics were pushed
    #[arg(long)]
    fail_on_push_error: bool,
}

/// The command line of `run`, which may be good enough to run the command but not to push.
pub(super) struct Job {
    pub(super) command: Vec<OsString>,
    pub(super) fail_on_push_error: bool,
    pub(super) gateway: Result<GatewayArgs, PushError>,
}

impl Job {
    /// Parses `line`, which starts with `run`. The error is the help or a usage error.
    pub(super) fn parse(line: &[OsString]) -> Result<Job, Answer> {
        let job = usage::parse(line.iter().cloned()).and_then(|args: RunArgs| {
            let RunArgs { command, fail_on_push_error, gateway } = args;
            gateway.check("run")?;
            Ok(Job { command, fail_on_push_error, gateway: Ok(gateway) })
        });
        job.or_else(|answer| Job::without_gateway(line, &answer).ok_or(answer))
    }

    /// Accepts any value for a flag: values concern only the push, and often come from variables.
    fn without_gateway(line: &[OsString], error: &Answer) -> Option<Job> {
        let lenient = usage::with_conventions(RunArgs::command()).mut_args(|arg| {
            let takes_value = arg.get_action().takes_values();
            if takes_value { arg.value_parser(value_parser!(OsString)) } else { arg }
        });
        let matches = lenient.try_get_matches_from(line).ok()?;
        let command: Vec<_> = matches.get_many::<OsString>("command")?.cloned().collect();
        // Without `--`, a missing value may have shifted the start of the command.
        line.iter().rev().nth(command.len()).filter(|before| *before == "--")?;
        let why = error.err.trim_start_matches("quorumgate: error: ").trim_end().to_owned();
        let fail_on_push_error = matches.get_flag("fail_on_push_error");
        Some(Job { command, fail_on_push_error, gateway: Err(PushError::Usage(why)) })
    }
}

// Which group to push, and where. Not a doc comment, which clap would show as the description.
#[derive(Debug, Args)]
pub(super) struct GatewayArgs {
    /// The group's job name
    #[arg(long, value_name = "NAME", value_parser = parse_job)]
    pub(super) job: String,
    /// Another label of the grouping key, with any value; may be repeated
    #[arg(long = "label", value_name = "NAME=VALUE", value_parser = parse_label)]
    pub(super) labels: Vec<(String, String)>,
    /// Delete the group this long after its last push, such as 7d, or `never`
    #[arg(long, value_name = "DURATION", value_parser = period::parse_or_never)]
    pub(super) ttl: Option<Duration>,
    /// Mark the group as overdue after this long without a push, such as 25h, or `never`
    #[arg(long, value_name = "DURATION", value_parser = period::parse_or_never)]
    pub(super) expect_every: Option<Duration>,
    /// URL of the gateway, with its route prefix if it has one. Repeat the flag or separate URLs with
    /// commas to fail over. Default: `QUORUMGATE_ENDPOINT`, else the server's address in a container,
    /// else localhost:9091
    // Parsed at the push, so that an invalid URL does not keep a job from running.
    #[arg(long = "endpoint", value_name = "URL")]
    pub(super) endpoints: Vec<String>,
    /// How long to retry the push
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = settings::parse_timeout)]
    pub(super) timeout: Duration,
    #[command(flatten)]
    pub(super) credentials: ClientCredentials,
}

impl GatewayArgs {
    /// Checks what clap cannot: a gateway would silently use one of a label's two values.
    pub(super) fn check(&self, tool: &str) -> Result<(), Answer> {
        let mut seen = BTreeSet::new();
        match self.labels.iter().find(|(name, _)| !seen.insert(name)) {
            Some((name, _)) => {
                Err(usage::error(tool, &format!("--label {name} is given more than once")))
            }
            None => Ok(()),
        }
    }
}

fn parse_job(text: &str) -> Result<String, &'static str> {
    // An empty shell variable in `--job $NAME -- command`.
    if text == "--" { Err("the name is missing") } else { non_empty(text) }
}

fn parse_label(text: &str) -> Result<(String, String), &'static str> {
    match text.split_once('=') {
        None | Some(("", _)) => Err("must be NAME=VALUE, such as db=orders"),
        Some(("job", _)) => Err("set the job name with --job"),
        Some((name, _)) if name.starts_with("__") => Err("names that start with __ are reserved"),
        Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
    }
}
