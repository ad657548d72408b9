//! "Did you mean" hints for misspelled or misplaced subcommands, and for the habits of other tools.

use clap::Command;
use clap::error::{ContextKind, ContextValue};

/// Subcommands of etcdctl and other tools, and their equivalents.
const COMMANDS: &[(&str, &str)] = &[
    ("endpoint health", "ctl healthy"),
    ("endpoint hashkv", "ctl digest"),
    ("endpoint", "ctl status"),
    ("alarm", "ctl status --check"),
    ("move-leader", "ctl leader transfer"),
    ("transfer-leader", "ctl leader transfer"),
    ("snapshot status", "ctl snapshot inspect"),
    ("backup", "ctl snapshot save"),
    ("members", "ctl member list"),
    ("member ls", "ctl member list"),
    ("member rm", "ctl member remove"),
    ("member delete", "ctl member remove"),
    ("groups", "ctl group list"),
    ("group ls", "ctl group list"),
    ("group rm", "ctl group delete"),
    ("group remove", "ctl group delete"),
    ("get", "ctl group list"),
    ("del", "ctl group delete"),
    ("put", "push"),
    ("push", "push"),
    ("run", "run"),
    ("drill", "drill"),
    ("completion", "completion"),
    ("version", "version"),
];

/// Flags of etcdctl, curl and other tools, and their equivalents.
const FLAGS: &[(&[&str], &str)] = &[
    (&["--json", "-j", "-w", "--write-out", "--format"], "--output json"),
    (&["-o", "--output", "-w", "--write-out", "--format"], "--json -"),
    (&["--endpoints", "-e", "--url", "--server", "--address", "--host"], "--endpoint"),
    (&["--command-timeout", "--dial-timeout", "--max-time"], "--timeout"),
    (&["--cacert", "--ca-file", "--ca-cert", "-k", "--insecure"], "--tls.ca-file"),
    (&["--insecure-skip-tls-verify"], "--tls.ca-file"),
    (&["--cert", "--cert-file"], "--tls.cert-file"),
    (&["--key", "--key-file"], "--tls.key-file"),
    (&["-u", "--username"], "--user"),
    (&["--password"], "--password-file"),
    (&["--token"], "--token-file"),
    (&["--data-dir"], "--storage.path"),
    (&["--name"], "--cluster.name"),
];

/// A misspelled command has at most one wrong character in this many.
const CHARACTERS_PER_TYPO: usize = 3;

/// The suffix for clap's error about `args`, which follow the `path` from `tool` to `command`.
pub(super) fn for_error(
    err: &clap::Error,
    tool: &Command,
    path: &[String],
    command: &Command,
    args: &[String],
) -> String {
    let hint = if err.get(ContextKind::InvalidSubcommand).is_some() && !args.is_empty() {
        let typed = [path.get(1..).unwrap_or_default(), args].concat();
        let similar = context(err, ContextKind::SuggestedSubcommand);
        subcommand(std::slice::from_ref(tool), &typed, &path.join(" "))
            .or_else(|| Some(format!("quorumgate {} {}", path.join(" "), similar?)))
    } else {
        let invalid = context(err, ContextKind::InvalidArg).unwrap_or_default();
        let similar = context(err, ContextKind::SuggestedArg);
        flag(command, invalid, args).or_else(|| similar.map(str::to_owned))
    };
    did_you_mean(hint)
}

/// The suffix for words that name none of `tools`.
pub(crate) fn for_words(tools: &[Command], typed: &[String]) -> String {
    did_you_mean(subcommand(tools, typed, ""))
}

fn did_you_mean(hint: Option<String>) -> String {
    hint.map(|hint| format!(" (did you mean '{hint}'?)")).unwrap_or_default()
}

/// The command among `tools` that the `typed` words resemble most, other than `current`.
fn subcommand(tools: &[Command], typed: &[String], current: &str) -> Option<String> {
    let first = |count| typed.iter().take(count).map(String::as_str).collect::<Vec<_>>().join(" ");
    let known = COMMANDS.iter().find(|(words, _)| *words == first(words.split(' ').count()));
    let mut best = known.map(|(_, ours)| (usize::MAX, (*ours).to_owned()));
    for path in tools.iter().flat_map(paths) {
        let name = path.join(" ");
        // The user may have left out the first words.
        for tail in (0..path.len()).filter_map(|start| path.get(start..)) {
            let words = tail.join(" ");
            let typos = strsim::osa_distance(&first(tail.len()).to_lowercase(), &words);
            let score = words.len().saturating_sub(typos * CHARACTERS_PER_TYPO);
            // A correct word allows no typos in the others: `snapshot ls` is not `snapshot save`.
            let correct = tail.iter().zip(typed).filter(|(word, given)| **word == given.as_str());
            let length = words.len() - correct.map(|(word, _)| word.len()).sum::<usize>();
            let is_close = typos * CHARACTERS_PER_TYPO <= length && name != current;
            if is_close && best.as_ref().is_none_or(|(best, _)| score > *best) {
                best = Some((score, name.clone()));
            }
        }
    }
    best.map(|(_, name)| format!("quorumgate {name}"))
}

/// The names that lead to `command` and to each of its subcommands.
fn paths(command: &Command) -> Vec<Vec<&str>> {
    let below = command.get_subcommands().flat_map(paths);
    std::iter::once(Vec::new())
        .chain(below)
        .map(|path| [vec![command.get_name()], path].concat())
        .collect()
}

/// The flag of `command` that replaces `invalid`, or that one of `args` spells with a single dash.
fn flag(command: &Command, invalid: &str, args: &[String]) -> Option<String> {
    let is_accepted = |flag: &String| {
        let name = flag.split([' ', '=']).next().and_then(|name| name.strip_prefix("--"));
        name.is_some_and(|name| has_flag(command, name))
    };
    let with_two_dashes =
        args.iter().filter_map(|arg| arg.split('=').next()).map(|arg| format!("-{arg}"));
    // The source of an import has the connection flags too.
    let prefix = if invalid.starts_with("--source.") { "--source." } else { "--" };
    let invalid = invalid.replacen(prefix, "--", 1);
    let equivalents = FLAGS.iter().filter(|(theirs, _)| theirs.contains(&&*invalid));
    let equivalents = equivalents.map(|(_, ours)| ours.replacen("--", prefix, 1));
    with_two_dashes.chain(equivalents).find(is_accepted)
}

fn has_flag(command: &Command, name: &str) -> bool {
    command.get_arguments().any(|flag| flag.get_long() == Some(name))
        || command.get_subcommands().any(|command| has_flag(command, name))
}

/// One context value of a clap error; of several suggestions, the best.
fn context(err: &clap::Error, kind: ContextKind) -> Option<&str> {
    match err.get(kind)? {
        ContextValue::String(one) => Some(one),
        ContextValue::Strings(several) => several.last().map(String::as_str),
        _ => None,
    }
}
