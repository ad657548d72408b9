//! Generates the documentation of the tools from the subcommand and flag tables, and `--help` from it.

use super::credentials::VARIABLES_HELP;
use super::flags::{Flag, first_sentence};
use super::invocation::all_flags;
use super::subcommands::{Operand, SUBCOMMANDS, Subcommand};
use crate::cli::manual::{Entry, Manual};

const WIDTH: usize = 80;
const EXIT_CODES: &[&str] = &[
    "success",
    "failed or rejected; the reason is on standard error",
    "invalid usage",
    "partial success, or the cluster is not healthy",
    "replicas disagree about the stored state",
    "the cluster works, but needs attention (status --check)",
];

/// Help that lists all subcommands starting with `words`.
pub(super) fn for_group(words: &str) -> String {
    let mut text = format!("usage: quorumgate {words} <command> [<flags>]\n");
    list(&mut text, "Commands", &commands(words));
    text.push_str("\nRun a command with --help for its flags and examples.\n");
    exit_codes(&mut text, EXIT_CODES);
    text
}

/// Help for one subcommand.
pub(super) fn for_subcommand(subcommand: &Subcommand) -> String {
    render(&manual(subcommand))
}

/// The documentation of `ctl` itself and of every subcommand.
pub(crate) fn manuals() -> impl Iterator<Item = Manual> {
    let overview = Manual {
        words: "ctl",
        arguments: "<command> [<flags>]".to_owned(),
        description: "Inspect, manage and back up a cluster.",
        commands: commands("ctl"),
        exit_codes: EXIT_CODES,
        ..Manual::default()
    };
    std::iter::once(overview).chain(SUBCOMMANDS.iter().map(manual))
}

fn manual(subcommand: &Subcommand) -> Manual {
    Manual {
        words: subcommand.words,
        arguments: format!("{} [<flags>]", operand(subcommand)).trim_start().to_owned(),
        description: subcommand.help,
        commands: Vec::new(),
        flags: flags(all_flags().into_iter().filter(|flag| subcommand.accepts(flag.name))),
        environment: if subcommand.accepts("--endpoint") { VARIABLES_HELP } else { "" },
        examples: examples(subcommand.examples),
        exit_codes: EXIT_CODES,
    }
}

/// An entry for each subcommand starting with `words`.
fn commands(words: &str) -> Vec<Entry> {
    let listed = SUBCOMMANDS.iter().filter(|sub| sub.words.starts_with(words) || words == "ctl");
    listed.map(|sub| (format!("{}{}", sub.words, operand(sub)), first_sentence(sub.help))).collect()
}

/// An entry for each flag, and one for `--help`.
pub(crate) fn flags<T: 'static>(flags: impl Iterator<Item = &'static Flag<T>>) -> Vec<Entry> {
    let entries = flags.map(|flag| {
        let short = flag.short().map(|letter| format!("-{letter}, ")).unwrap_or_default();
        let value = if flag.value.is_empty() { String::new() } else { format!(" {}", flag.value) };
        (format!("{short}{}{value}", flag.name), flag.help)
    });
    entries.chain([("-h, --help".to_owned(), "Show this help.")]).collect()
}

/// Puts the binary's name before each command line.
pub(crate) fn examples(lines: &[&str]) -> Vec<String> {
    lines.iter().map(|line| format!("quorumgate {line}")).collect()
}

/// Renders the `--help` of a command.
pub(crate) fn render(manual: &Manual) -> String {
    let mut text = format!("usage: quorumgate {} {}\n\n", manual.words, manual.arguments);
    wrap(&mut text, manual.description, 0);
    list(&mut text, "Flags", &manual.flags);
    if !manual.environment.is_empty() {
        text.push('\n');
        wrap(&mut text, manual.environment, 0);
    }
    text.push_str("\nExamples:\n");
    let lines = manual.examples.iter().flat_map(|example| example.lines());
    text.extend(lines.flat_map(|line| ["  ", line, "\n"]));
    exit_codes(&mut text, manual.exit_codes);
    text
}

/// The operand's placeholder, after a space.
fn operand(subcommand: &Subcommand) -> String {
    match subcommand.operand {
        Operand::None => String::new(),
        Operand::Required(name) => format!(" {name}"),
        Operand::Optional(name) => format!(" [{name}]"),
    }
}

fn list(text: &mut String, heading: &str, entries: &[Entry]) {
    if !entries.is_empty() {
        text.extend(["\n", heading, ":\n"]);
    }
    for (form, help) in entries {
        text.extend(["  ", form.as_str(), "\n"]);
        wrap(text, help, 8);
    }
}

fn exit_codes(text: &mut String, meanings: &[&str]) {
    if !meanings.is_empty() {
        text.push_str("\nExit codes:\n");
    }
    for (code, meaning) in meanings.iter().enumerate() {
        let (code, meaning) = (code.to_string(), meaning.replace('\n', "\n     "));
        text.extend(["  ", code.as_str(), "  ", meaning.as_str(), "\n"]);
    }
}

/// Appends `words` to `text`, indented and wrapped at `WIDTH` columns.
fn wrap(text: &mut String, words: &str, indent: usize) {
    let mut column = 0;
    for word in words.split_whitespace() {
        if column > 0 && column + 1 + word.len() > WIDTH {
            text.push('\n');
            column = 0;
        }
        if column == 0 {
            text.push_str(&" ".repeat(indent));
            column = indent;
        } else {
            text.push(' ');
            column += 1;
        }
        text.push_str(word);
        column += word.len();
    }
    text.push('\n');
}
