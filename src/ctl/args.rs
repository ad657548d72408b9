//! The command line of the tools, read by the tables of verbs and of flags.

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

const TIMEOUT: Duration = Duration::from_secs(15);
const DRAIN: Duration = Duration::from_secs(10);
const ENDPOINT: &str = "localhost:9091";

/// What the command line asks for.
#[derive(Debug)]
pub(super) enum Asked {
    Help(String),
    Run(Box<Invocation>),
}

/// Why the command line cannot be followed.
#[derive(Debug)]
pub(super) struct Usage {
    pub(super) text: String,
    /// The command line that helps.
    pub(super) help: String,
}

/// Reads the command line, without the program's name.
///
/// `served` is the container's server, used when neither a flag nor `environment` names an endpoint.
pub(super) fn parse(
    args: impl Iterator<Item = OsString>,
    served: Option<Served>,
    environment: &Environment,
) -> Result<Asked, Usage> {
    let usage = |text: String, words: &str| Usage {
        text: super::one_line(&text),
        help: format!("quorumgate {words} --help"),
    };
    let Split { words, flags, help } =
        flags::split(args, &all_flags()).map_err(|text| usage(text, "ctl"))?;
    let verb = VERBS.iter().find(|verb| is_prefix(verb.words, &words));
    let Some(verb) = verb else {
        let known = VERBS.iter().any(|verb| is_prefix(&words.join(" "), &split_words(verb.words)));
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
        return Ok(Asked::Help(help::of_verb(verb)));
    }
    let invocation = invocation(verb, &words, &flags, served, environment);
    let invocation = invocation.map_err(|text| usage(text, verb.words))?;
    Ok(Asked::Run(Box::new(invocation)))
}

fn split_words(words: &str) -> Vec<String> {
    words.split(' ').map(str::to_owned).collect()
}

/// Whether `words` begin with those of `prefix`.
fn is_prefix(prefix: &str, words: &[String]) -> bool {
    let mut words = words.iter();
    prefix.split(' ').all(|word| words.next().is_some_and(|given| given == word))
}

fn invocation(
    verb: &Verb,
    words: &[String],
    flags: &[Given<Invocation>],
    served: Option<Served>,
    environment: &Environment,
) -> Result<Invocation, String> {
    let operands = words.get(verb.words.split(' ').count()..).unwrap_or_default();
    let operand = match (verb.operand, operands) {
        (Operand::None | Operand::Maybe(_), []) => String::new(),
        (Operand::One(_) | Operand::Maybe(_), [one]) if !one.is_empty() => one.clone(),
        (Operand::One(name), [] | [_]) => {
            return Err(format!("`{}` needs an operand: {name}", verb.words));
        }
        (_, [.., surplus]) => return Err(format!("unexpected {surplus:?}")),
    };
    let mut invocation = Invocation {
        action: verb.action,
        operand,
        endpoints: Vec::new(),
        credentials: Credentials::default(),
        served: None,
        order: Order::default(),
        timeout: TIMEOUT,
        metrics_at: None,
        drain: DRAIN,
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
        if !verb.takes(flag.name) {
            return Err(format!("`{}` has no flag {}", verb.words, flag.name));
        }
        flag.apply(&mut invocation, value)?;
    }
    // As from a variable that is not set: the default endpoint may belong to another cluster.
    let names_endpoint = flags.iter().any(|(flag, _)| flag.name == "--endpoint");
    if names_endpoint && invocation.endpoints.is_empty() && verb.takes("--dry-run") {
        return Err(format!("--endpoint contains no URL, and `{}` does not guess one", verb.words));
    }
    let is_offline = !invocation.storage_path.as_os_str().is_empty();
    match (is_offline, verb.takes("--endpoint")) {
        (true, _) if invocation.stale || !invocation.endpoints.is_empty() => {
            let why =
                "--storage.path reads a stopped replica; --endpoint and --stale need a running one";
            return Err(why.to_owned());
        }
        (false, true) => default_endpoints(&mut invocation, served, environment)?,
        (false, false) if verb.takes("--storage.path") => {
            return Err("--storage.path is missing".to_owned());
        }
        _ => {}
    }
    Ok(invocation)
}

/// Without `--endpoint`, uses the variable, then the container's server, then localhost.
fn default_endpoints(
    invocation: &mut Invocation,
    served: Option<Served>,
    environment: &Environment,
) -> Result<(), String> {
    if invocation.endpoints.is_empty() {
        invocation.endpoints = Endpoint::from_environment(environment)?;
    }
    if invocation.endpoints.is_empty() {
        let is_probe =
            matches!(invocation.action, Action::Health(_)) || invocation.metrics_at.is_some();
        invocation.served = if is_probe { served.map(Served::for_probes) } else { served };
        let url = invocation.served.as_ref().map_or(ENDPOINT, |served| &served.url);
        invocation.endpoints.push(Endpoint::parse(url)?);
    }
    Ok(())
}
