//! Generates `--help` from the subcommand and flag tables.

use super::credentials::VARIABLES_HELP;
use super::flags::{Flag, first_sentence};
use super::invocation::all_flags;
use super::subcommands::{Operand, SUBCOMMANDS, Subcommand};

const WIDTH: usize = 80;
const EXIT_CODES: &str = "\
Exit codes:
  0  success
  1  failed or rejected; the reason is on standard error
  2  invalid usage
  3  partial success, or the cluster is not healthy
  4  replicas disagree about the stored state
  5  the cluster works, but needs attention (status --check)
";

/// Help that lists all subcommands starting with `words`.
pub(super) fn for_group(words: &str) -> String {
    let mut text = format!("usage: quorumgate {words} <command> [<flags>]\n\nCommands:\n");
    for subcommand in SUBCOMMANDS {
        if subcommand.words.starts_with(words) || words == "ctl" {
            entry(&mut text, &synopsis(subcommand), first_sentence(subcommand.help));
        }
    }
    text + "\nRun a command with --help for its flags and examples.\n\n" + EXIT_CODES
}

/// Help for one subcommand.
pub(super) fn for_subcommand(subcommand: &Subcommand) -> String {
    let mut text = format!("usage: quorumgate {} [<flags>]\n\n", synopsis(subcommand));
    wrap(&mut text, subcommand.help, 0);
    text.push_str("\nFlags:\n");
    flags(&mut text, all_flags().into_iter().filter(|flag| subcommand.accepts(flag.name)));
    if subcommand.accepts("--endpoint") {
        text.push('\n');
        wrap(&mut text, VARIABLES_HELP, 0);
    }
    examples(&mut text, subcommand.examples);
    text + "\n" + EXIT_CODES
}

/// Appends an entry for each flag, and one for `--help`.
pub(crate) fn flags<T: 'static>(text: &mut String, flags: impl Iterator<Item = &'static Flag<T>>) {
    for flag in flags {
        let short = flag.short().map(|letter| format!("-{letter}, ")).unwrap_or_default();
        let value = if flag.value.is_empty() { String::new() } else { format!(" {}", flag.value) };
        entry(text, &format!("{short}{}{value}", flag.name), flag.help);
    }
    entry(text, "-h, --help", "Show this help.");
}

/// Appends the examples section. Each of `lines` is a command line without the binary's name.
pub(crate) fn examples(text: &mut String, lines: &[&str]) {
    text.push_str("\nExamples:\n");
    text.extend(lines.iter().flat_map(|line| ["  quorumgate ", line, "\n"]));
}

fn synopsis(subcommand: &Subcommand) -> String {
    match subcommand.operand {
        Operand::None => subcommand.words.to_owned(),
        Operand::Required(name) => format!("{} {name}", subcommand.words),
        Operand::Optional(name) => format!("{} [{name}]", subcommand.words),
    }
}

fn entry(text: &mut String, form: &str, help: &str) {
    text.extend(["  ", form, "\n"]);
    wrap(text, help, 8);
}

/// Appends `words` to `text`, indented and wrapped at `WIDTH` columns.
pub(crate) fn wrap(text: &mut String, words: &str, indent: usize) {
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
