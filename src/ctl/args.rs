//! Parses the command line of `ctl` and `recover` against the subcommand and flag tables.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use super::container::Served;
use super::credentials::{Credentials, Environment};
use super::endpoint::Endpoint;
use super::flags::{self, Given, Split};
use super::invocation::{Invocation, Order, all_flags};
use super::verbs::{Action, Operand, VERBS, Verb};
use super::{help, tree};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(15);
const DEFAULT_DRAIN: Duration = Duration::from_secs(10);
const DEFAULT_ENDPOINT: &str = "localhost:9091";

/// A parsed command line.
#[derive(Debug)]
pub(super) enum Asked {
    Help(String),
    Run(Box<Invocation>),
}

/// A command-line error (exit code 2).
#[derive(Debug)]
pub(super) struct Usage {
    pub(super) text: String,
    /// The `--help` command to suggest.
    pub(super) help: String,
}

/// Parses the arguments that follow the binary's name.
///
/// `server` is the container's server, used when neither a flag nor `environment` names an endpoint.
pub(super) fn parse(
    args: impl Iterator<Item = OsString>,
    server: Option<Served>,
    environment: &Environment,
) -> Result<Asked, Usage> {
    let usage = |text: String, words: &str| Usage {
        text: super::one_line(&text),
        help: format!("quorumgate {words} --help"),
    };
    let Split { words, flags, help } =
        flags::split(args, &all_flags()).map_err(|text| usage(text, "ctl"))?;
    let subcommand = VERBS.iter().find(|subcommand| is_prefix(subcommand.words, &words));
    let Some(subcommand) = subcommand else {
        let known = VERBS
            .iter()
            .any(|subcommand| is_prefix(&words.join(" "), &split_words(subcommand.words)));
        let known = known.then(|| words.join(" "));
        if help {
            return Ok(Asked::Help(help::of_group(known.as_deref().unwrap_or("ctl"))));
        }
        let text = match known {
            Some(group) => format!("{group:?} needs a command"),
            None => format!("unknown command {:?}{}", words.join(" "), tree::meant(&words)),
        };
        return Err(usage(text, "ctl"));
    };
    if help {
        return Ok(Asked::Help(help::of_verb(subcommand)));
    }
    let invocation = invocation(subcommand, &words, &flags, server, environment);
    let invocation = invocation.map_err(|text| usage(text, subcommand.words))?;
    Ok(Asked::Run(Box::new(invocation)))
}

fn split_words(words: &str) -> Vec<String> {
    words.split(' ').map(str::to_owned).collect()
}

/// Whether `words` starts with the space-separated words of `prefix`.
fn is_prefix(prefix: &str, words: &[String]) -> bool {
    let mut words = words.iter();
    prefix.split(' ').all(|word| words.next().is_some_and(|given| given == word))
}

fn invocation(
    subcommand: &Verb,
    words: &[String],
    flags: &[Given<Invocation>],
    server: Option<Served>,
    environment: &Environment,
) -> Result<Invocation, String> {
    let operands = words.get(subcommand.words.split(' ').count()..).unwrap_or_default();
    let operand = match (subcommand.operand, operands) {
        (Operand::None | Operand::Maybe(_), []) => String::new(),
        (Operand::One(_) | Operand::Maybe(_), [one]) if !one.is_empty() => one.clone(),
        (Operand::One(name), [] | [_]) => {
            return Err(format!("`{}` needs an operand: {name}", subcommand.words));
        }
        (_, [.., surplus]) => return Err(format!("unexpected {surplus:?}")),
    };
    let mut invocation = Invocation {
        action: subcommand.action,
        operand,
        endpoints: Vec::new(),
        credentials: Credentials::default(),
        served: None,
        order: Order::default(),
        timeout: DEFAULT_TIMEOUT,
        metrics_at: None,
        drain: DEFAULT_DRAIN,
        keep: None,
        json: false,
        storage_path: PathBuf::new(),
        name: None,
        force: false,
        if_new: false,
        replace_cluster: false,
        force_new_cluster: false,
        allow_absent: false,
        replace: false,
        selectors: Vec::new(),
        older_than: None,
        keep_scheduled: false,
        dry_run: false,
        check: false,
        stale: false,
    };
    for (flag, value) in flags {
        if !subcommand.takes(flag.name) {
            return Err(format!("`{}` has no flag {}", subcommand.words, flag.name));
        }
        flag.apply(&mut invocation, value)?;
    }
    // Probably an unset shell variable. The default endpoint may belong to another cluster.
    let names_endpoint = flags.iter().any(|(flag, _)| flag.name == "--endpoint");
    if names_endpoint && invocation.endpoints.is_empty() && subcommand.takes("--dry-run") {
        return Err(format!(
            "--endpoint contains no URL, and `{}` does not guess one",
            subcommand.words
        ));
    }
    let is_offline = !invocation.storage_path.as_os_str().is_empty();
    match (is_offline, subcommand.takes("--endpoint")) {
        (true, _) if invocation.stale || !invocation.endpoints.is_empty() => {
            let why =
                "--storage.path reads a stopped replica; --endpoint and --stale need a running one";
            return Err(why.to_owned());
        }
        (false, true) => default_endpoints(&mut invocation, server, environment)?,
        (false, false) if subcommand.takes("--storage.path") => {
            return Err("--storage.path is missing".to_owned());
        }
        _ => {}
    }
    Ok(invocation)
}

/// Without `--endpoint`, uses `QUORUMGATE_ENDPOINT`, then the container's server, then localhost.
fn default_endpoints(
    invocation: &mut Invocation,
    server: Option<Served>,
    environment: &Environment,
) -> Result<(), String> {
    if invocation.endpoints.is_empty() {
        invocation.endpoints = Endpoint::from_environment(environment)?;
    }
    if invocation.endpoints.is_empty() {
        let is_probe =
            matches!(invocation.action, Action::Health(_)) || invocation.metrics_at.is_some();
        invocation.served = if is_probe { server.map(Served::for_probes) } else { server };
        let url = invocation.served.as_ref().map_or(DEFAULT_ENDPOINT, |server| &server.url);
        invocation.endpoints.push(Endpoint::parse(url)?);
    }
    Ok(())
}
