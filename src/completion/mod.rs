//! `quorumgate completion SHELL`: generates a shell completion script from the flag tables.

use std::ffi::{OsStr, OsString};

use clap::{Arg, ArgAction, Command, value_parser};
use clap_complete::Shell;

use crate::ctl::flags::{self, Split, first_sentence};
use crate::ctl::{Answer, tree};
use crate::{cli, drill};

const HELP: &str = "\
usage: quorumgate completion SHELL

Print a completion script for bash, zsh, fish, elvish or powershell.

Examples:
  source <(quorumgate completion bash)
  quorumgate completion zsh > \"${fpath[1]}/_quorumgate\"
  quorumgate completion fish > ~/.config/fish/completions/quorumgate.fish
";

/// Whether the first argument is the `completion` subcommand.
pub fn is_command(first: &OsStr) -> bool {
    first == "completion"
}

/// Generates the script for the shell named in `args`. Exit code 2 means bad usage.
pub fn run(args: impl Iterator<Item = OsString>) -> Answer {
    match generate(args) {
        Ok(out) => Answer { out, ..Answer::default() },
        Err(why) => Answer::error(2, &format!("{why}, try quorumgate completion --help")),
    }
}

fn generate(args: impl Iterator<Item = OsString>) -> Result<String, String> {
    let Split { words, help, .. } = flags::split::<()>(args, &[])?;
    if help {
        return Ok(HELP.to_owned());
    }
    let [_, shell] = words.as_slice() else {
        return Err("`completion` needs one operand: SHELL".to_owned());
    };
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
    tree::tree().args(server_flags).subcommands([drill::command(), completion])
}
