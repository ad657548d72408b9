//! Parses the command line of `ctl` and `recover` against the subcommand and flag tables.

use std::ffi::OsString;
use std::time::Duration;

use super::container::ContainerServer;
use super::credentials::Environment;
use super::endpoint::Endpoint;
use super::flags::{self, FlagValue, Split};
use super::invocation::{Invocation, all_flags};
use super::subcommands::{Action, Operand, SUBCOMMANDS, Subcommand};
use super::{help, rollout, tree};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(15);
const DEFAULT_DRAIN: Duration = Duration::from_secs(10);
const DEFAULT_ENDPOINT: &str = "localhost:9091";

/// A parsed command line.
#[derive(Debug)]
pub(super) enum ParsedArgs {
    Help(String),
    Run(Box<Invocation>),
}

/// A command-line error (exit code 2).
#[derive(Debug)]
pub(super) struct UsageError {
    pub(super) text: String,
    /// The `--help` command to suggest.
    pub(super) help: String,
}

/// Parses the arguments that follow the binary's name.
///
/// `server` is the container's server, used when neither a flag nor `environment` names an endpoint.
pub(super) fn parse(
    args: impl Iterator<Item = OsString>,
    server: Option<ContainerServer>,
    environment: &Environment,
) -> Result<ParsedArgs, UsageError> {
    let usage = |text: String, words: &str| UsageError {
        text: super::one_line(&text),
        help: format!("quorumgate {words} --help"),
    };
    let Split { words, flags, help } =
        flags::split(args, &all_flags()).map_err(|text| usage(text, "ctl"))?;
    let subcommand = SUBCOMMANDS.iter().find(|subcommand| is_prefix(subcommand.words, &words));
    let Some(subcommand) = subcommand else {
        let given = words.join(" ");
        let is_group = SUBCOMMANDS.iter().any(|known| is_prefix(&given, known.words.split(' ')));
        if help {
            return Ok(ParsedArgs::Help(help::for_group(if is_group { &given } else { "ctl" })));
        }
        let text = if is_group {
            format!("{given:?} needs a command")
        } else {
            format!("unknown command {given:?}{}", tree::suggest_subcommand(&words))
        };
        return Err(usage(text, "ctl"));
    };
    let hook_advice = match subcommand.action {
        Action::CheckRollout => environment.get(rollout::HOOK_VARIABLE),
        _ => Ok(None),
    };
    let hook_advice = hook_advice.map_err(|text| usage(text, subcommand.words))?.map(str::to_owned);
    if help && hook_advice.is_none() {
        return Ok(ParsedArgs::Help(help::for_subcommand(subcommand)));
    }
    let invocation = invocation(subcommand, &words, &flags, server, environment);
    let invocation = invocation.map_err(|text| usage(text, subcommand.words))?;
    Ok(ParsedArgs::Run(Box::new(Invocation { hook_advice, ..invocation })))
}

/// Whether `words` starts with the space-separated words of `prefix`.
fn is_prefix(prefix: &str, words: impl IntoIterator<Item = impl AsRef<str>>) -> bool {
    let mut words = words.into_iter();
    prefix.split(' ').all(|word| words.next().is_some_and(|given| given.as_ref() == word))
}

fn invocation(
    subcommand: &Subcommand,
    words: &[String],
    flags: &[FlagValue<Invocation>],
    server: Option<ContainerServer>,
    environment: &Environment,
) -> Result<Invocation, String> {
    let operands = words.get(subcommand.words.split(' ').count()..).unwrap_or_default();
    let operand = match (subcommand.operand, operands) {
        (Operand::None | Operand::Optional(_), []) => String::new(),
        (Operand::Required(_) | Operand::Optional(_), [one]) if !one.is_empty() => one.clone(),
        (Operand::Required(name), [] | [_]) => {
            return Err(format!("`{}` needs an operand: {name}", subcommand.words));
        }
        (_, [.., surplus]) => return Err(format!("unexpected {surplus:?}")),
    };
    let mut invocation = Invocation {
        action: subcommand.action,
        operand,
        timeout: DEFAULT_TIMEOUT,
        drain: DEFAULT_DRAIN,
        ..Invocation::default()
    };
    for (flag, value) in flags {
        if !subcommand.accepts(flag.name) {
            return Err(format!("`{}` has no flag {}", subcommand.words, flag.name));
        }
        flag.apply(&mut invocation, value)?;
    }
    // Probably an unset shell variable. The default endpoint may belong to another cluster.
    let names_endpoint = flags.iter().any(|(flag, _)| flag.name == "--endpoint");
    if names_endpoint && invocation.endpoints.is_empty() && subcommand.accepts("--dry-run") {
        let command = subcommand.words;
        return Err(format!("--endpoint contains no URL, and `{command}` does not guess one"));
    }
    let is_offline = !invocation.storage_path.as_os_str().is_empty();
    match (is_offline, subcommand.accepts("--endpoint")) {
        (true, _) if invocation.stale || !invocation.endpoints.is_empty() => {
            let why =
                "--storage.path reads a stopped replica; --endpoint and --stale need a running one";
            return Err(why.to_owned());
        }
        (false, true) => default_endpoints(&mut invocation, server, environment)?,
        (false, false) if subcommand.accepts("--storage.path") => {
            return Err("--storage.path is missing".to_owned());
        }
        _ => {}
    }
    Ok(invocation)
}

/// Without `--endpoint`, uses `QUORUMGATE_ENDPOINT`, then the container's server, then localhost.
fn default_endpoints(
    invocation: &mut Invocation,
    server: Option<ContainerServer>,
    environment: &Environment,
) -> Result<(), String> {
    if invocation.endpoints.is_empty() {
        invocation.endpoints = Endpoint::from_environment(environment)?;
    }
    if invocation.endpoints.is_empty() {
        let is_probe =
            matches!(invocation.action, Action::Health(_)) || invocation.metrics_path.is_some();
        invocation.container_server =
            if is_probe { server.map(ContainerServer::for_probes) } else { server };
        let url =
            invocation.container_server.as_ref().map_or(DEFAULT_ENDPOINT, |server| &server.url);
        invocation.endpoints.push(Endpoint::parse(url)?);
    }
    Ok(())
}
