//! `quorumgate completion SHELL`: a script by which a shell completes commands and flags, made from the
//! tables that they are read by.

use std::ffi::{OsStr, OsString};

use clap::{Arg, ArgAction, Command, value_parser};
use clap_complete::Shell;

use crate::ctl::flags::{self, Split, first_sentence};
use crate::ctl::{Answer, tree};
use crate::{cli, drill};

const HELP: &str = "\
usage: quorumgate completion SHELL

Print a script by which bash, zsh, fish, elvish or powershell completes commands
and flags.

Examples:
  source <(quorumgate completion bash)
  quorumgate completion zsh > \"${fpath[1]}/_quorumgate\"
  quorumgate completion fish > ~/.config/fish/completions/quorumgate.fish
";

/// Whether the first argument asks for a script.
pub fn is_command(first: &OsStr) -> bool {
    first == "completion"
}

/// The script for the shell that the arguments name; exit code 2 for bad usage.
pub fn run(args: impl Iterator<Item = OsString>) -> Answer {
    match text(args) {
        Ok(out) => Answer { out, ..Answer::default() },
        Err(why) => {
            let err = format!("quorumgate: error: {why}, try quorumgate completion --help\n");
            Answer { out: String::new(), err, code: 2 }
        }
    }
}

fn text(args: impl Iterator<Item = OsString>) -> Result<String, String> {
    let Split { words, help, .. } = flags::split::<()>(args, &[])?;
    if help {
        return Ok(HELP.to_owned());
    }
    let [_, shell] = words.as_slice() else {
        return Err("`completion` needs one operand: SHELL".to_owned());
    };
    let shell: Shell = shell.parse().map_err(|_| format!("unknown shell {shell:?}"))?;
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut program(), "quorumgate", &mut script);
    Ok(String::from_utf8_lossy(&script).into_owned())
}

fn program() -> Command {
    let of_server = cli::all_flags().chain([("version", "Show the version", true)]);
    let of_server = of_server.map(|(name, help, is_switch)| {
        let action = if is_switch { ArgAction::SetTrue } else { ArgAction::Append };
        Arg::new(name).long(name).help(first_sentence(help)).action(action)
    });
    let completion = flags::command("completion")
        .about("Have a shell complete commands and flags")
        .arg(Arg::new("SHELL").value_parser(value_parser!(Shell)));
    tree::tree().args(of_server).subcommands([drill::command(), completion])
}
