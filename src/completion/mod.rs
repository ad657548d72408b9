//! `quorumgate completion SHELL` and `quorumgate man DIR`: shell completion scripts and man pages,
//! generated from the flag and subcommand tables.

mod man;

use std::ffi::{OsStr, OsString};
use std::path::Path;

use clap::{Arg, ArgAction, Command, ValueHint, value_parser};
use clap_complete::Shell;

use crate::cli::manual::Manual;
use crate::ctl::flags::{self, Split, first_sentence};
use crate::ctl::{Answer, help, tree};
use crate::{cli, drill};

/// The documentation of `completion`.
fn manual() -> Manual {
    let examples = [
        "source <(quorumgate completion bash)",
        "quorumgate completion zsh > \"${fpath[1]}/_quorumgate\"",
        "quorumgate completion fish > ~/.config/fish/completions/quorumgate.fish",
    ];
    Manual {
        words: "completion",
        arguments: "SHELL".to_owned(),
        description: "Print a completion script for bash, zsh, fish, elvish or powershell.",
        examples: examples.map(str::to_owned).into(),
        ..Manual::default()
    }
}

/// Whether the first argument is the `completion` or the `man` subcommand.
pub fn is_command(first: &OsStr) -> bool {
    first == "completion" || first == "man"
}

/// Runs a command; the first of `args` must satisfy [`is_command`]. Exit code 2 means bad usage.
pub fn run(args: impl Iterator<Item = OsString>) -> Answer {
    let mut args = args.peekable();
    let is_man = args.peek().is_some_and(|first| first == "man");
    let manual = if is_man { man::manual() } else { manual() };
    let Manual { words: name, arguments, .. } = &manual;
    let answer = flags::split::<()>(args, &[]).and_then(|Split { words, help, .. }| {
        match words.as_slice() {
            _ if help => Ok(Answer { out: help::render(&manual), ..Answer::default() }),
            [_, dir] if is_man && !dir.is_empty() => Ok(man::write_pages(Path::new(dir))),
            [_, shell] if !is_man => Ok(Answer { out: script(shell)?, ..Answer::default() }),
            _ => Err(format!("`{name}` needs one operand: {arguments}")),
        }
    });
    answer.unwrap_or_else(|why| Answer::error(2, &format!("{why}, try quorumgate {name} --help")))
}

fn script(shell: &str) -> Result<String, String> {
    let shell: Shell = shell.parse().map_err(|_| format!("unknown shell {shell:?}"))?;
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut root_command(), "quorumgate", &mut script);
    Ok(String::from_utf8_lossy(&script).into_owned())
}

/// The `clap` description of all commands and flags; used only for completion.
fn root_command() -> Command {
    let server_flags = cli::all_flags().chain([("version", "Show the version", true)]);
    let server_flags = server_flags.map(|(name, help, is_switch)| {
        let action = if is_switch { ArgAction::SetTrue } else { ArgAction::Append };
        Arg::new(name).long(name).help(first_sentence(help)).action(action)
    });
    let completion = flags::command("completion")
        .about("Print a shell completion script")
        .arg(Arg::new("SHELL").value_parser(value_parser!(Shell)));
    let man = flags::command("man")
        .about("Write man pages")
        .arg(Arg::new("DIR").value_hint(ValueHint::DirPath));
    tree::tree().args(server_flags).subcommands([drill::command(), completion, man])
}
