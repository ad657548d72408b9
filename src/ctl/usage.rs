//! Parses the command line of a tool with clap, by the conventions that all tools share.
//!
//! A flag may precede its subcommand, may be repeated, and may have a value that starts with a dash.
//! `--help` takes precedence over invalid values. A usage error is one line with exit code 2, and
//! contains neither the password of a URL nor control characters.

use std::ffi::{OsStr, OsString};
use std::fmt::Write as _;

use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command, FromArgMatches, Parser, ValueHint};

use super::{Answer, hints, one_line};
use crate::os::escape;
pub(crate) use crate::settings::non_empty;

/// The width of the help, in columns.
const WIDTH: usize = 80;

/// Parses `args`, which start with the name of the tool. The error is the help or a usage error.
pub(crate) fn parse<T: Parser>(args: impl Iterator<Item = OsString>) -> Result<T, Answer> {
    CommandLine::new(T::command(), args).parse()
}

/// The usage error of the command with these words, such as `ctl member add`.
pub(crate) fn error(words: &str, text: &str) -> Answer {
    let command = format!("quorumgate {words}");
    let text = format!("{}, try {} --help", one_line(text), command.trim_end());
    Answer::error(2, &escape::line(&text))
}

/// The help of the command with these words.
pub(crate) fn help(command: &Command, words: &str) -> Answer {
    Answer::ok(standalone(command, words).render_help().to_string())
}

/// A subcommand on its own. Its short help, which has the compact layout, gets the whole description.
pub(crate) fn standalone(command: &Command, words: &str) -> Command {
    let description =
        command.get_long_about().or_else(|| command.get_about()).cloned().unwrap_or_default();
    command.clone().bin_name(format!("quorumgate {words}")).about(description).long_about(None)
}

/// The end of a command's help: its example command lines and its exit codes.
pub(crate) fn footer(examples: &[&str], exit_codes: &[(u8, &str)]) -> String {
    let mut text = "Examples:".to_owned();
    text.extend(examples.iter().flat_map(|example| example.lines()).flat_map(|l| ["\n  ", l]));
    text.push_str("\n\nExit codes:");
    for (code, meaning) in exit_codes {
        write!(text, "\n  {code}  {meaning}").expect("a String grows");
    }
    text
}

/// Applies the shared conventions to a command and its subcommands.
pub(crate) fn with_conventions(command: Command) -> Command {
    let command = command.mut_args(|arg| {
        let hint =
            match arg.get_value_names().and_then(<[_]>::first).map(clap::builder::Str::as_str) {
                // With `AnyPath`, bash splits a name that contains a space.
                Some("FILE") if !arg.is_positional() => ValueHint::FilePath,
                Some("FILE" | "SOURCE") => ValueHint::AnyPath,
                Some("DIR") => ValueHint::DirPath,
                _ if arg.get_action().takes_values()
                    && arg.get_value_hint() == ValueHint::Unknown =>
                {
                    ValueHint::Other
                }
                _ => return arg,
            };
        let allows_dash = !arg.is_positional() || arg.is_allow_hyphen_values_set();
        arg.value_hint(hint).allow_hyphen_values(allows_dash)
    });
    let command = command.args_override_self(true).arg_required_else_help(false);
    command.disable_help_subcommand(true).term_width(WIDTH).mut_subcommands(with_conventions)
}

fn takes_value(arg: &Arg) -> bool {
    !arg.is_positional() && arg.get_action().takes_values()
}

/// A command line, split into the names of its subcommands and the other arguments.
pub(crate) struct CommandLine {
    tool: Command,
    /// The innermost command that the line names.
    pub(super) command: Command,
    /// The names from the tool to that command.
    path: Vec<String>,
    /// The other arguments, without `--help`.
    rest: Vec<OsString>,
    /// Whether the line asks for help with `--help`.
    pub(super) help_flag: bool,
    /// Whether it does so with the subcommand `help`.
    help_word: bool,
}

impl CommandLine {
    /// Splits `args`, which start with the name of `tool`.
    pub(crate) fn new(tool: Command, args: impl Iterator<Item = OsString>) -> CommandLine {
        let tool = with_conventions(tool);
        let mut command = &tool;
        let mut path = vec![tool.get_name().to_owned()];
        let mut rest = Vec::new();
        let mut unknown = Vec::new();
        let mut help_flag = false;
        let mut help_word = false;
        let mut has_unknown_flag = false;
        let mut flags_ended = false;
        let mut args = args.skip(1);
        while let Some(arg) = args.next() {
            let text = arg.to_string_lossy().into_owned();
            if flags_ended || text == "-" || !text.starts_with('-') {
                match command.find_subcommand(&text).filter(|_| unknown.is_empty()) {
                    Some(subcommand) => {
                        (command, path) = (subcommand, [path, vec![text]].concat());
                    }
                    None if command.has_subcommands() && text == "help" => help_word = true,
                    // After an unknown flag, this may be its value.
                    None if command.has_subcommands() && !has_unknown_flag => unknown.push(arg),
                    None => {
                        flags_ended |= command.get_positionals().any(Arg::is_trailing_var_arg_set);
                        rest.push(arg);
                    }
                }
            } else if is_help_flag(&tool, &text) {
                help_flag = true;
            } else {
                rest.push(arg);
                match find_flag(&tool, &text) {
                    Some((flag, false)) if takes_value(flag) => rest.extend(args.next()),
                    Some(_) => {}
                    None if text == "--" => flags_ended = true,
                    None => has_unknown_flag = true,
                }
            }
        }
        let help_flag = help_flag && !has_unknown_flag;
        let help_word = help_word && unknown.is_empty();
        // Without a subcommand, its flags are not the problem.
        if command.has_subcommands() && !(has_unknown_flag && unknown.is_empty()) {
            rest = unknown;
        }
        let command = command.clone();
        // Otherwise clap would take a long flag with one dash, such as `-html`, for `-h`.
        let tool = tool.disable_help_flag(has_unknown_flag);
        CommandLine { tool, command, path, rest, help_flag, help_word }
    }

    /// The names that follow that of the binary, such as `ctl member add`.
    pub(super) fn words(&self) -> String {
        self.path.join(" ").trim_start_matches("quorumgate ").to_owned()
    }

    /// Parses the line. The error is the help or a usage error.
    pub(crate) fn parse<T: FromArgMatches>(&self) -> Result<T, Answer> {
        if self.help_flag || self.help_word {
            return Err(help(&self.command, &self.words()));
        }
        self.try_parse(self.rest.iter().cloned()).map_err(|err| match err.kind() {
            ErrorKind::DisplayHelp => help(&self.command, &self.words()),
            kind => {
                // clap quotes arguments, so report its error for a line that has no passwords.
                let masked: Vec<_> = self.rest.iter().map(|arg| without_password(arg)).collect();
                let err = self.try_parse::<T>(masked.iter().map(OsString::from)).err();
                let err = err.unwrap_or_else(|| clap::Error::new(kind));
                let hint = hints::for_error(&err, &self.tool, &self.path, &self.command, &masked);
                error(&self.words(), &format!("{}{hint}", message(err)))
            }
        })
    }

    fn try_parse<T: FromArgMatches>(
        &self,
        rest: impl Iterator<Item = OsString>,
    ) -> Result<T, clap::Error> {
        let args = self.path.iter().map(OsString::from).chain(rest);
        T::from_arg_matches(&self.tool.clone().try_get_matches_from(args)?)
    }
}

/// Whether `text` is `--help`, `-h`, or `-h` combined with other short flags, as in `-hq`.
fn is_help_flag(tool: &Command, text: &str) -> bool {
    let others = text.trim_start_matches(['-', 'h']);
    let is_known = others.is_empty() || find_flag(tool, &format!("-{others}")).is_some();
    text == "--help" || (text.starts_with("-h") && is_known)
}

/// Finds a flag of `command` or its subcommands, and whether `text` already contains the value.
fn find_flag<'a>(command: &'a Command, text: &str) -> Option<(&'a Arg, bool)> {
    let mut flags = command.get_arguments();
    let found = if let Some(long) = text.strip_prefix("--") {
        let name = long.split('=').next();
        flags.find(|flag| flag.get_long() == name).map(|flag| (flag, long.contains('=')))
    } else {
        let letter = text.chars().nth(1)?;
        flags.find(|flag| flag.get_short() == Some(letter)).map(|flag| (flag, text.len() > 2))
    };
    found.or_else(|| command.get_subcommands().find_map(|command| find_flag(command, text)))
}

/// Replaces what lies between the first colon and the last `@`, as in `https://...@host`.
pub(crate) fn without_password(arg: &OsStr) -> String {
    let arg = arg.to_string_lossy();
    let masked = arg.rsplit_once('@').and_then(|(head, host)| {
        let (start, secret) = head.split_once(':')?;
        let slashes = if secret.starts_with("//") { "//" } else { "" };
        Some(format!("{start}:{slashes}...@{host}"))
    });
    masked.unwrap_or_else(|| arg.into_owned())
}

/// clap's message, without the usage and the tips that follow it.
fn message(mut err: clap::Error) -> String {
    use ContextKind::{Suggested, SuggestedArg, SuggestedSubcommand, SuggestedValue, Usage};
    for kind in [Suggested, SuggestedArg, SuggestedSubcommand, SuggestedValue, Usage] {
        err.remove(kind);
    }
    let text = err.to_string();
    let text = text.rsplit_once("\n\nFor more").map_or(text.as_str(), |(message, _)| message);
    text.trim_start_matches("error: ").to_owned()
}
