//! The subcommands that describe the binary: `completion`, `man`, `help` and `version`. Their output
//! is generated from the server's flag table and from the clap declarations of the tools.

mod fish;

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use clap::{Arg, ArgAction, Command, CommandFactory as _, Parser};
use clap_complete::Shell;

use crate::ctl::usage::{self, CommandLine, footer, non_empty};
use crate::ctl::{self, Answer};
use crate::{drill, job, settings};

const EXIT_CODES: &[(u8, &str)] =
    &[(0, "success"), (1, "the output cannot be written"), (2, "invalid usage")];

#[derive(Debug, Parser)]
enum Tool {
    /// Print a shell completion script
    #[command(after_help = footer(
        &[
            "source <(quorumgate completion bash)",
            "quorumgate completion zsh > \"${fpath[1]}/_quorumgate\"",
            "quorumgate completion fish > ~/.config/fish/completions/quorumgate.fish",
        ],
        EXIT_CODES,
    ))]
    Completion {
        /// The shell
        shell: Shell,
    },
    /// Write the man pages of the server and of every subcommand
    #[command(after_help = footer(&["quorumgate man /usr/local/share/man/man1"], EXIT_CODES))]
    Man {
        /// The directory. It is created if it is missing, and existing pages are replaced
        #[arg(value_parser = non_empty::<PathBuf>)]
        dir: PathBuf,
    },
    /// Show the help of a command
    #[command(after_help = footer(&["quorumgate help ctl snapshot save"], EXIT_CODES))]
    Help {
        /// The command. Default: the server
        command: Vec<String>,
    },
    /// Show the version
    #[command(after_help = footer(&["quorumgate version"], EXIT_CODES))]
    Version,
}

/// Whether the first argument is `completion`, `man`, `help` or `version`.
pub(crate) fn is_command(first: &OsStr) -> bool {
    first.to_str().is_some_and(<Tool as clap::Subcommand>::has_subcommand)
}

/// Runs a command; the first of `args` must satisfy [`is_command`]. Exit code 2 means bad usage.
pub(crate) fn run(args: impl Iterator<Item = OsString>) -> Answer {
    let args = std::iter::once("quorumgate".into()).chain(args);
    match CommandLine::new(Tool::command(), args).parse() {
        Ok(Tool::Completion { shell }) => script(shell),
        Ok(Tool::Man { dir }) => write_man_pages(&dir),
        Ok(Tool::Help { command }) if command.is_empty() => server_output("--help"),
        Ok(Tool::Help { command }) => help(&command),
        Ok(Tool::Version) => server_output("--version"),
        Err(help_or_error) => help_or_error,
    }
}

/// The error for a subcommand of `ctl` without that word, such as `status`. Its exit code is 1, as for
/// every argument that the server rejects.
pub(crate) fn near_miss(mut args: impl Iterator<Item = OsString>) -> Option<Answer> {
    let word = args.next()?.into_string().ok().filter(|word| !word.starts_with('-'))?;
    let [ctl, _] = ctl::commands();
    let text = format!("unexpected {word} (did you mean 'quorumgate ctl {word}'?), try --help");
    ctl.find_subcommand(&word).map(|_| Answer::error(1, &text))
}

/// The declarations of all subcommands.
fn tools() -> Vec<Command> {
    let own: Vec<_> = Tool::command().get_subcommands().cloned().collect();
    let tools =
        ctl::commands().into_iter().chain(job::commands()).chain([drill::command()]).chain(own);
    tools.map(usage::with_conventions).collect()
}

/// What the server prints for `flag`.
fn server_output(flag: &str) -> Answer {
    match settings::parse(std::iter::once(flag.into()), std::iter::empty()) {
        Ok((settings::Command::Print(out), _)) => Answer::ok(out),
        _ => Answer::error(1, &format!("the server prints nothing for {flag}")),
    }
}

fn help(words: &[String]) -> Answer {
    let root = Command::new("quorumgate").subcommands(tools());
    if let Some(command) = words.iter().try_fold(&root, Command::find_subcommand) {
        return usage::help(command, &words.join(" "));
    }
    let words: Vec<_> = words.iter().map(|word| usage::without_password(word.as_ref())).collect();
    usage::error("", &format!("unrecognized subcommand '{}'", words.join(" ")))
}

fn write_man_pages(dir: &Path) -> Answer {
    let mut root = Command::new("quorumgate").subcommands(tools()).disable_help_subcommand(true);
    root.build();
    let written = std::fs::create_dir_all(dir)
        .and_then(|()| write_subcommand_pages(&root, dir))
        .and_then(|()| std::fs::write(dir.join("quorumgate.1"), settings::man_page()));
    let failed = |err| format!("cannot write man pages to {}: {err}", dir.display());
    written.map_or_else(|err| Answer::error(1, &failed(err)), |()| Answer::default())
}

fn write_subcommand_pages(command: &Command, dir: &Path) -> std::io::Result<()> {
    command.get_subcommands().filter(|it| !it.is_hide_set()).try_for_each(|command| {
        settings::man(command.clone()).generate_to(dir)?;
        write_subcommand_pages(command, dir)
    })
}

fn script(shell: Shell) -> Answer {
    let server_flags = settings::all_flags().chain([("version", "Show the version", true)]);
    let server_flags = server_flags.map(|(name, help, is_switch)| {
        let action = if is_switch { ArgAction::SetTrue } else { ArgAction::Append };
        Arg::new(name).long(name).help(help).action(action)
    });
    // clap adds its own `help`, which completes the names of the other commands.
    let tools = tools().into_iter().filter(|tool| tool.get_name() != "help");
    let mut root =
        with_short_help(Command::new("quorumgate").args(server_flags).subcommands(tools));
    if shell == Shell::Fish {
        root.build();
        return Answer::ok(fish::rules(&root, &[]));
    }
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut root, "quorumgate", &mut script);
    Answer::ok(String::from_utf8_lossy(&script).into_owned())
}

/// Cuts the description of every flag to its first sentence, so that it fits in a shell's menu.
fn with_short_help(command: Command) -> Command {
    let command = command.mut_args(|arg| {
        let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
        arg.help(help.split(". ").next().unwrap_or_default().trim_end_matches('.').to_owned())
    });
    command.mut_subcommands(with_short_help)
}
