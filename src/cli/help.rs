//! Renders `--help`, the man page and the Markdown reference from the table of flags.

use std::fmt::Write as _;

use super::flags::{FLAGS, Flag};
use super::manual::Manual;
use super::settings::Settings;
use super::value::Slot;

const ABOUT: &str = "A Prometheus Pushgateway with a quorum: durable and drop-in.";
const BUILT_IN: [(&str, &str); 3] = [
    ("-h, --help", "Show this help (also --help-long and --help-man)."),
    ("    --help-man", "Show this help as a manual page."),
    ("    --version", "Show the version."),
];

const TOOLS: [(&str, &str); 5] = [
    ("ctl <command>", "Inspect, manage and back up a cluster."),
    ("recover", "Recover from a permanent loss of quorum."),
    ("drill", "Run a failover and measure the client impact."),
    ("completion SHELL", "Print a shell completion script."),
    ("man DIR", "Write man pages."),
];

/// The column at which descriptions start, and the line width.
const COLUMN: usize = 29;
const WIDTH: usize = 80;

/// The documentation of the server.
pub(crate) fn server_manual() -> Manual {
    let built_in = BUILT_IN.map(|(synopsis, help)| (synopsis.to_owned(), help));
    let flags = FLAGS.iter().map(|flag| (format!("    {}", synopsis(flag)), flag.help));
    Manual {
        arguments: "[<flags>]".to_owned(),
        description: ABOUT,
        commands: TOOLS.map(|(synopsis, help)| (synopsis.to_owned(), help)).into(),
        flags: built_in.into_iter().chain(flags).collect(),
        ..Manual::default()
    }
}

/// The text of `--help`.
pub(super) fn help() -> String {
    let Manual { arguments, description, commands, flags, .. } = server_manual();
    let mut text = format!("usage: quorumgate {arguments}\n\n{description}\n\n\nFlags:\n");
    for (synopsis, help) in flags {
        push_entry(&mut text, &synopsis, help);
    }
    text.push_str("\nTools, each with its own --help:\n");
    for (synopsis, help) in commands {
        push(&mut text, format_args!("  quorumgate {synopsis:18}{help}\n"));
    }
    text
}

/// The reference of all flags as a Markdown table.
pub(super) fn markdown() -> String {
    let mut text = "| flag | default | meaning |\n|---|---|---|\n".to_owned();
    for flag @ Flag { name, help, .. } in FLAGS {
        let default = default_value(flag);
        let default = if default.is_empty() { String::new() } else { format!("`{default}`") };
        let prefix = if flag.is_switch() { "[no-]" } else { "" };
        push(&mut text, format_args!("| `--{prefix}{name}` | {default} | {help} |\n"));
    }
    text
}

/// Formats a flag with its default, as in `--log.level=info` and `--[no-]web.enable-lifecycle`.
fn synopsis(flag: &Flag) -> String {
    let mut settings = Settings::defaults();
    let slot = (flag.slot)(&mut settings);
    match slot {
        Slot::Bool(_) => format!("--[no-]{}", flag.name),
        Slot::Text(_) => format!("--{}={:?}", flag.name, slot.show()),
        Slot::Texts(_) => format!("--{}={} ...", flag.name, slot.show()),
        _ => format!("--{}={}", flag.name, default_value(flag)),
    }
}

fn default_value(flag: &Flag) -> String {
    let mut settings = Settings::defaults();
    let slot = (flag.slot)(&mut settings);
    let shown = slot.show();
    match slot {
        // `5m0s` reads better as `5m`; a user may write either.
        Slot::Timeout(_)
        | Slot::Delay(_)
        | Slot::Period(_)
        | Slot::Ttl(_)
        | Slot::GoDuration(_) => match shown.strip_suffix("m0s") {
            Some(minutes) => format!("{minutes}m"),
            None => shown,
        },
        _ => shown,
    }
}

/// Appends one flag to the help, with its description wrapped to [`WIDTH`].
fn push_entry(text: &mut String, synopsis: &str, help: &str) {
    let mut line = format!("  {synopsis}");
    if line.len() + 2 > COLUMN {
        push(text, format_args!("{line}\n"));
        line.clear();
    }
    let mut column = COLUMN;
    push(text, format_args!("{line:COLUMN$}"));
    for (i, word) in help.split_whitespace().enumerate() {
        if column + word.len() + 1 > WIDTH && i > 0 {
            push(text, format_args!("\n{:COLUMN$}", ""));
            column = COLUMN;
        } else if i > 0 {
            text.push(' ');
        }
        text.push_str(word);
        column += word.len() + 1;
    }
    text.push('\n');
}

fn push(text: &mut String, args: std::fmt::Arguments<'_>) {
    // Writing to a string cannot fail.
    text.write_fmt(args).unwrap_or_default();
}
