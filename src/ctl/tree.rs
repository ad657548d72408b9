//! The verbs as a tree of commands: for shells to complete, and to tell which one was meant.

use clap::error::ContextKind;
use clap::{Arg, Command};

use super::flags::{self, command, first_sentence};
use super::invocation::all_flags;
use super::verbs::{Operand, VERBS, Verb};

/// The program with all verbs below it.
pub(crate) fn tree() -> Command {
    VERBS.iter().fold(command("quorumgate"), |root, verb| with_verb(root, verb.words, verb))
}

fn with_verb(parent: Command, words: &'static str, verb: &Verb) -> Command {
    match words.split_once(' ') {
        None => parent.subcommand(leaf(words, verb)),
        Some((group, rest)) if parent.find_subcommand(group).is_some() => {
            parent.mut_subcommand(group, |group| with_verb(group, rest, verb))
        }
        Some((group, rest)) => parent.subcommand(with_verb(command(group), rest, verb)),
    }
}

fn leaf(word: &'static str, verb: &Verb) -> Command {
    let own = all_flags().into_iter().filter(|flag| verb.takes(flag.name));
    let own = own.map(|flag| match flag.name {
        "--output" => flag.arg().value_parser(["table", "json"]),
        _ => flag.arg(),
    });
    let operand = match verb.operand {
        Operand::None => None,
        Operand::One(name) | Operand::Maybe(name) => Some(flags::valued(Arg::new(name), name)),
    };
    command(word).about(first_sentence(verb.help)).args(own).args(operand)
}

/// What to add to the news that these words are no verb.
pub(super) fn meant(words: &[String]) -> String {
    let err = tree().no_binary_name(true).try_get_matches_from(words).err();
    flags::meant(err.as_ref().and_then(|err| flags::context(err, ContextKind::SuggestedSubcommand)))
}
