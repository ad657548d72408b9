//! Table-driven flag parsing, shared by `ctl`, `drill`, `completion` and `man`.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, ArgAction, Command, ValueHint};

const HELP: &str = "help";
const WORDS: &str = "words";

/// A flag: its name, value placeholder (empty for a switch), help text, and setter on `T`.
pub(crate) struct Flag<T> {
    pub(crate) name: &'static str,
    pub(crate) value: &'static str,
    pub(crate) help: &'static str,
    pub(crate) set: fn(&mut T, &str) -> Result<(), String>,
}

/// Sets a flag that takes no value.
#[expect(clippy::unnecessary_wraps, reason = "the result type of `Flag::set`")]
pub(crate) fn enable(setting: &mut bool) -> Result<(), String> {
    *setting = true;
    Ok(())
}

impl<T> Flag<T> {
    /// The one-letter alias, which is the same in all tools.
    pub(super) fn short(&self) -> Option<char> {
        match self.name {
            "--output" => Some('o'),
            "--quiet" => Some('q'),
            _ => None,
        }
    }

    /// The clap definition. Every flag may be repeated, and its value may start with a dash.
    pub(crate) fn arg(&self) -> Arg {
        let arg = Arg::new(self.name)
            .long(self.name.trim_start_matches('-'))
            .short(self.short())
            .help(first_sentence(self.help));
        if self.value.is_empty() {
            return arg.action(ArgAction::Count);
        }
        with_value_name(arg, self.value).action(ArgAction::Append).allow_hyphen_values(true)
    }

    /// Applies `value` to the settings. An error names the flag and the invalid value.
    pub(crate) fn apply(&self, to: &mut T, value: &str) -> Result<(), String> {
        // Redact the user info of a URL: it may contain a password.
        let shown = match value.rsplit_once('@') {
            Some((_, host)) if self.value == "URL" => format!("...@{host}"),
            _ => value.to_owned(),
        };
        (self.set)(to, value)
            .map_err(|why| format!("invalid value {shown:?} for {}: {why}", self.name))
    }
}

/// The first sentence of a help text, for lists and shell completion.
pub(crate) fn first_sentence(help: &str) -> &str {
    help.split(". ").next().unwrap_or_default().trim_end_matches('.')
}

/// A flag from the command line, with its value.
pub(crate) type FlagValue<T> = (&'static Flag<T>, String);

/// A command line, split into positional words and flags.
pub(crate) struct Split<T: 'static> {
    pub(crate) words: Vec<String>,
    pub(crate) flags: Vec<FlagValue<T>>,
    pub(crate) help: bool,
}

/// A clap command with a `--help` flag that the caller handles.
pub(crate) fn command(name: &'static str) -> Command {
    let help = Arg::new(HELP).long(HELP).short('h').help("Show help").action(ArgAction::Count);
    Command::new(name).disable_help_flag(true).disable_help_subcommand(true).arg(help)
}

/// Sets an argument's value name, and the shell completion hint that matches it.
pub(super) fn with_value_name(arg: Arg, value: &'static str) -> Arg {
    arg.value_name(value).value_hint(match value {
        "FILE" | "SOURCE" => ValueHint::AnyPath,
        "DIR" => ValueHint::DirPath,
        _ => ValueHint::Other,
    })
}

/// Splits a command line using the `known` flags. Subcommands are parsed as positional words,
/// because a flag may precede the subcommand that it belongs to.
pub(crate) fn split<T>(
    args: impl Iterator<Item = OsString>,
    known: &[&'static Flag<T>],
) -> Result<Split<T>, String> {
    let args = args.map(|arg| {
        arg.into_string().map_err(|arg| format!("argument \"{}\" is not UTF-8", arg.display()))
    });
    let args: Vec<String> = args.collect::<Result<_, _>>()?;
    let matches = command("quorumgate")
        .no_binary_name(true)
        .args(known.iter().map(|flag| flag.arg()))
        .arg(Arg::new(WORDS).action(ArgAction::Append))
        .try_get_matches_from(&args)
        .map_err(|err| error_line(&err, &args, known))?;
    let values = |id| matches.get_many::<String>(id).into_iter().flatten().cloned();
    let mut flags = Vec::new();
    for &flag in known {
        if !flag.value.is_empty() {
            flags.extend(values(flag.name).map(|value| (flag, value)));
        } else if matches.get_count(flag.name) > 0 {
            flags.push((flag, String::new()));
        }
    }
    Ok(Split { words: values(WORDS).collect(), flags, help: matches.get_count(HELP) > 0 })
}

/// Formats a clap error as one line; clap's own message has several.
fn error_line<T>(err: &clap::Error, args: &[String], known: &[&Flag<T>]) -> String {
    let invalid = context(err, ContextKind::InvalidArg).unwrap_or_default();
    let name = invalid.split(' ').next().unwrap_or_default().trim_end_matches('.');
    match (err.kind(), known.iter().find(|flag| flag.name == name)) {
        (ErrorKind::UnknownArgument, _) if invalid.starts_with("--") => {
            let hint = did_you_mean(context(err, ContextKind::SuggestedArg));
            format!("unknown flag {invalid:?}{hint}")
        }
        // For a long flag written with one dash, clap reports only a single letter.
        (ErrorKind::UnknownArgument, _) => {
            let names = args.iter().filter_map(|arg| arg.split('=').next());
            let mut short = names.filter(|name| name.starts_with('-') && !name.starts_with("--"));
            let name = short.find(|name| name.contains(invalid.trim_start_matches('-')));
            let long = known.iter().find(|flag| flag.name.strip_prefix('-') == name);
            let hint = did_you_mean(long.map(|flag| flag.name));
            format!("unknown flag {:?}{hint}", name.unwrap_or(invalid))
        }
        (ErrorKind::TooManyValues, _) => format!("flag {name} takes no value"),
        (ErrorKind::InvalidValue, Some(flag)) => {
            format!("flag {name} needs a value: {}", flag.value)
        }
        (kind, _) => format!("{invalid:?}: {kind}"),
    }
}

/// Extracts one context value from a clap error; of several suggestions, the best.
pub(super) fn context(err: &clap::Error, kind: ContextKind) -> Option<&str> {
    match err.get(kind)? {
        ContextValue::String(one) => Some(one),
        ContextValue::Strings(several) => several.last().map(String::as_str),
        _ => None,
    }
}

/// Formats the "did you mean" suffix, or returns an empty string.
pub(super) fn did_you_mean(suggestion: Option<&str>) -> String {
    suggestion.map(|word| format!(" (did you mean {word:?}?)")).unwrap_or_default()
}
