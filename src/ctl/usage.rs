//! Parses the command line of a tool with clap, by the conventions that all tools share.
//!
//! A flag may precede its subcommand, may be repeated, and may have a value that starts with a dash.
//! A usage error is one line with exit code 2, and contains neither the password of a URL nor control
//! characters.

use std::ffi::{OsStr, OsString};
use std::fmt::Write as _;

use clap::error::{ContextKind, ErrorKind};
use clap::{Command, FromArgMatches, Parser, ValueHint};

use super::{Answer, one_line};
use crate::os::escape;
use crate::settings::HELP_WIDTH;
pub(crate) use crate::settings::non_empty;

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

/// The help of the command with these words: clap's compact layout, with the whole description.
pub(crate) fn help(command: &Command, words: &str) -> Answer {
    let about = command.get_long_about().or_else(|| command.get_about()).cloned();
    let command = command.clone().bin_name(format!("quorumgate {words}"));
    Answer::ok(command.about(about.unwrap_or_default()).long_about(None).render_help().to_string())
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
    command.disable_help_subcommand(true).term_width(HELP_WIDTH).mut_subcommands(with_conventions)
}

/// A command line with the names of its subcommands first, because clap accepts a flag only after the
/// subcommand that declares it.
pub(crate) struct CommandLine {
    tool: Command,
    /// The innermost command that the line names.
    pub(super) command: Command,
    /// The names from the tool to that command.
    path: Vec<String>,
    /// The other arguments.
    pub(super) rest: Vec<OsString>,
}

impl CommandLine {
    /// Reorders `args`, which start with the name of `tool`.
    pub(crate) fn new(tool: Command, args: impl Iterator<Item = OsString>) -> CommandLine {
        let tool = with_conventions(tool);
        let (mut command, mut path) = (&tool, vec![tool.get_name().to_owned()]);
        let (mut flags, mut help, mut unknown) = (Vec::new(), None, None);
        let mut args = args.skip(1);
        while command.has_subcommands() && unknown.is_none() {
            let Some(arg) = args.next() else { break };
            if let Some(subcommand) = command.find_subcommand(&arg) {
                path.push(subcommand.get_name().to_owned());
                command = subcommand;
            } else if arg == "help" || is_help_flag(&arg) {
                help = Some("--help".into());
            } else if let Some(values) = values_after(command, &arg.to_string_lossy()) {
                flags.extend([arg].into_iter().chain(args.by_ref().take(values)));
            } else {
                unknown = Some(arg);
            }
        }
        let rest = if command.has_subcommands() {
            // Without a subcommand, its flags are not the problem.
            unknown.into_iter().chain(help).collect()
        } else {
            help.into_iter().chain(flags).chain(args).collect()
        };
        CommandLine { command: command.clone(), tool, path, rest }
    }

    /// The names that follow that of the binary, such as `ctl member add`.
    pub(super) fn words(&self) -> String {
        self.path.join(" ").trim_start_matches("quorumgate ").to_owned()
    }

    /// Parses the line. The error is the help or a usage error.
    pub(crate) fn parse<T: FromArgMatches>(&self) -> Result<T, Answer> {
        // Otherwise clap would take a long flag with one dash, such as `-html`, for `-h`, and succeed.
        let tool = self.tool.clone().disable_help_flag(!self.rest.iter().any(is_help_flag));
        let parse = |rest: Vec<OsString>| {
            let args = self.path.iter().map(OsString::from).chain(rest);
            T::from_arg_matches(&tool.clone().try_get_matches_from(args)?)
        };
        parse(self.rest.clone()).map_err(|err| match err.kind() {
            ErrorKind::DisplayHelp => help(&self.command, &self.words()),
            kind => {
                // clap quotes arguments, so report its error for a line that has no passwords.
                let masked = self.rest.iter().map(|arg| without_password(arg).into()).collect();
                let err = parse(masked).err().unwrap_or_else(|| clap::Error::new(kind));
                error(&self.words(), &message(err))
            }
        })
    }
}

fn is_help_flag(arg: &OsString) -> bool {
    arg == "-h" || arg == "--help"
}

/// How many arguments follow the flag `text` as its value; `None` if no subcommand has that flag.
fn values_after(command: &Command, text: &str) -> Option<usize> {
    let own = command.get_arguments().find_map(|flag| {
        let long = flag.get_long().and_then(|long| text.strip_prefix("--")?.strip_prefix(long));
        let short = flag.get_short().and_then(|short| text.strip_prefix('-')?.strip_prefix(short));
        let attached = long.filter(|it| it.is_empty() || it.starts_with('=')).or(short)?;
        Some(usize::from(attached.is_empty() && flag.get_action().takes_values()))
    });
    own.or_else(|| command.get_subcommands().find_map(|command| values_after(command, text)))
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

/// clap's message with its suggestion of a similar name, but without the usage and other tips.
fn message(mut err: clap::Error) -> String {
    err.remove(ContextKind::Suggested);
    err.remove(ContextKind::Usage);
    let text = err.to_string();
    let text = text.rsplit_once("\n\nFor more").map_or(text.as_str(), |(message, _)| message);
    text.trim_start_matches("error: ").replace("\n\n  tip:", ";")
}
