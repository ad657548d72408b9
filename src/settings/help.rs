//! Renders `--help`, the man page and the Markdown reference from the table of flags.

use std::fmt::Write as _;

use super::manual::Manual;
use super::table::{FLAGS, Flag, Settings, TOPICS};
use super::value::Slot;
use super::variables::name_for;

const ABOUT: &str = "A Prometheus Pushgateway with a quorum: durable and drop-in. Without a \
    command, it runs the server.";
const BUILT_IN: [(&str, &str); 3] = [
    ("-h, --help", "Show this help (also --help-long and --help-man)."),
    ("    --help-man", "Show this help as a manual page."),
    ("    --version", "Show the version."),
];

const COMMANDS: [(&str, &str); 9] = [
    ("ctl <command>", "Inspect, manage and back up a cluster."),
    ("push", "Push metrics from files or standard input."),
    ("run", "Run a batch job and push its outcome."),
    ("drill", "Run a failover and measure the client impact."),
    ("recover", "Recover from a permanent loss of quorum."),
    ("completion SHELL", "Print a shell completion script."),
    ("man DIR", "Write man pages."),
    ("help [<command>]", "Show the help of a command."),
    ("version", "Show the version."),
];

const ENVIRONMENT: &str = "Each server flag can also be set by an environment variable, such as \
    QUORUMGATE_CLUSTER_JOIN for --cluster.join: the flag's name in upper case, with underscores \
    for dots and dashes. A flag takes precedence, and an empty variable is ignored. A switch \
    takes `true` or `false`, and a repeatable flag a comma-separated list.";

/// The column at which descriptions start, and the line width.
const COLUMN: usize = 29;
const WIDTH: usize = 80;

/// Each topic's heading and flags.
fn topics() -> impl Iterator<Item = (&'static str, impl Iterator<Item = &'static Flag>)> {
    let flags = |topic| FLAGS.iter().filter(move |flag| flag.topic() == topic);
    TOPICS.into_iter().map(move |(topic, _)| (topic, flags(topic)))
}

/// The documentation of the server.
pub(crate) fn server_manual() -> Manual {
    let entry = |(synopsis, help): (&str, &str)| (synopsis.to_owned(), help.to_owned());
    let with_variable = |flag: &Flag| {
        (format!("{} [{}]", synopsis(flag), name_for(flag.name)), flag.help.to_owned())
    };
    let mut sections = vec![("Options".to_owned(), BUILT_IN.map(entry).into())];
    sections.extend(
        topics().map(|(topic, flags)| (topic.to_owned(), flags.map(with_variable).collect())),
    );
    Manual {
        words: String::new(),
        arguments: "[<flags>]".to_owned(),
        description: ABOUT.to_owned(),
        commands: COMMANDS.map(entry).into(),
        sections,
        footer: format!("Environment:\n{ENVIRONMENT}"),
    }
}

/// The text of `--help`.
pub(super) fn help() -> String {
    let mut text = "usage: quorumgate [<flags>]\n\n".to_owned();
    push_wrapped(&mut text, 0, ABOUT);
    text.push_str("\nCommands, each with its own --help:\n");
    for (synopsis, help) in COMMANDS {
        push(&mut text, format_args!("  quorumgate {synopsis:18}{help}\n"));
    }
    text.push_str("\nEnvironment:\n  ");
    push_wrapped(&mut text, 2, ENVIRONMENT);
    text.push_str("\nFlags:\n");
    for (synopsis, help) in BUILT_IN {
        push_entry(&mut text, synopsis, help);
    }
    for (topic, flags) in topics() {
        push(&mut text, format_args!("\n{topic}:\n"));
        for flag in flags {
            push_entry(&mut text, &format!("    {}", synopsis(flag)), flag.help);
        }
    }
    text
}

/// The reference of all flags as Markdown, with a table for each topic.
pub(crate) fn markdown() -> String {
    let section = |(topic, flags)| {
        let mut text = format!("## {topic}\n\n| flag | default | meaning |\n|---|---|---|\n");
        for flag in flags {
            push_row(&mut text, flag);
        }
        text
    };
    topics().map(section).collect::<Vec<_>>().join("\n")
}

fn push_row(text: &mut String, flag: &Flag) {
    let Flag { name, help, .. } = flag;
    let variable = name_for(flag.name);
    let default = default_value(flag);
    let default = if default.is_empty() { String::new() } else { format!("`{default}`") };
    let prefix = if flag.is_switch() { "[no-]" } else { "" };
    push(text, format_args!("| `--{prefix}{name}`<br>`{variable}` | {default} | {help} |\n"));
}

/// Formats a flag with its default, as in `--log.level=info` and `--[no-]web.enable-lifecycle`.
fn synopsis(flag: &Flag) -> String {
    let mut settings = Settings::default();
    let slot = (flag.slot)(&mut settings);
    match slot {
        Slot::Bool(_) => format!("--[no-]{}", flag.name),
        Slot::Text(_) | Slot::Optional(_) | Slot::Path(_) | Slot::File(_) => {
            format!("--{}={:?}", flag.name, slot.show())
        }
        Slot::Texts(_) => format!("--{}={} ...", flag.name, slot.show()),
        _ => format!("--{}={}", flag.name, default_value(flag)),
    }
}

fn default_value(flag: &Flag) -> String {
    let mut settings = Settings::default();
    let slot = (flag.slot)(&mut settings);
    let shown = slot.show();
    match slot {
        // `5m0s` reads better as `5m`; a user may write either.
        Slot::Timeout(_)
        | Slot::Delay(_)
        | Slot::Period(_)
        | Slot::Ttl(_)
        | Slot::GoDuration(_) => shown.replace("m0s", "m").replace("h0m", "h"),
        _ => shown,
    }
}

/// Appends a flag to the help, with its description at [`COLUMN`].
fn push_entry(text: &mut String, synopsis: &str, help: &str) {
    let mut line = format!("  {synopsis}");
    if line.len() + 2 > COLUMN {
        push(text, format_args!("{line}\n"));
        line.clear();
    }
    push(text, format_args!("{line:COLUMN$}"));
    push_wrapped(text, COLUMN, help);
}

/// Appends `words` to a line that has reached `indent`, and wraps them to [`WIDTH`].
fn push_wrapped(text: &mut String, indent: usize, words: &str) {
    let mut column = indent;
    for (i, word) in words.split_whitespace().enumerate() {
        if column + word.len() + 1 > WIDTH && i > 0 {
            push(text, format_args!("\n{:indent$}", ""));
            column = indent;
        } else if i > 0 {
            text.push(' ');
        }
        text.push_str(word);
        column += word.len() + 1;
    }
    text.push('\n');
}

fn push(text: &mut String, args: std::fmt::Arguments<'_>) {
    text.write_fmt(args).expect("a String grows");
}
