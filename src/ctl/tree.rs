//! The subcommands as a clap command tree, for shell completion and "did you mean" suggestions.

use clap::error::ContextKind;
use clap::{Arg, Command};

use super::flags::{self, command, first_sentence};
use super::invocation::all_flags;
use super::subcommands::{Operand, SUBCOMMANDS, Subcommand};

/// The root command with all subcommands.
pub(crate) fn tree() -> Command {
    SUBCOMMANDS.iter().fold(command("quorumgate"), |root, subcommand| {
        with_subcommand(root, subcommand.words, subcommand)
    })
}

/// Adds `subcommand` below `parent`, with one level of nesting for each of `words`.
fn with_subcommand(parent: Command, words: &'static str, subcommand: &Subcommand) -> Command {
    match words.split_once(' ') {
        None => parent.subcommand(leaf(words, subcommand)),
        Some((group, rest)) if parent.find_subcommand(group).is_some() => {
            parent.mut_subcommand(group, |group| with_subcommand(group, rest, subcommand))
        }
        Some((group, rest)) => parent.subcommand(with_subcommand(command(group), rest, subcommand)),
    }
}

fn leaf(word: &'static str, subcommand: &Subcommand) -> Command {
    let flag_args = all_flags().into_iter().filter(|flag| subcommand.accepts(flag.name));
    let flag_args = flag_args.map(|flag| match flag.name {
        "--output" => flag.arg().value_parser(["table", "json"]),
        _ => flag.arg(),
    });
    let operand = match subcommand.operand {
        Operand::None => None,
        Operand::Required(name) | Operand::Optional(name) => {
            Some(flags::with_value_name(Arg::new(name), name))
        }
    };
    command(word).about(first_sentence(subcommand.help)).args(flag_args).args(operand)
}

/// The "did you mean" suffix for an unknown subcommand, or an empty string.
pub(super) fn suggest_subcommand(words: &[String]) -> String {
    let err = tree().no_binary_name(true).try_get_matches_from(words).err();
    let suggestion = |err| flags::context(err, ContextKind::SuggestedSubcommand);
    flags::did_you_mean(err.as_ref().and_then(suggestion))
}
