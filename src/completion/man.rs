//! `quorumgate man DIR`: writes the man pages of the server and of every subcommand.

use std::fmt::Write as _;
use std::path::Path;

use clap::builder::{PossibleValue, StyledStr};
use clap::{Arg, Command};

use crate::ctl::{Answer, usage};
use crate::settings;
use crate::settings::manual::{Entry, Manual};

/// Writes one file for the server, for each of `tools`, and for each of their subcommands.
pub(super) fn write_pages(dir: &Path, tools: &[Command]) -> Answer {
    let mut manuals = vec![settings::server_manual()];
    for tool in tools {
        collect(tool, tool.get_name(), &mut manuals);
    }
    let written = std::fs::create_dir_all(dir).and_then(|()| {
        manuals.iter().try_for_each(|manual| {
            std::fs::write(dir.join(manual.name() + ".1"), manual.man_page())
        })
    });
    match written {
        Ok(()) => Answer::default(),
        Err(err) => {
            Answer::error(1, &format!("cannot write man pages to {}: {err}", dir.display()))
        }
    }
}

/// Adds the manuals of the command with these words, and of its subcommands.
fn collect(command: &Command, words: &str, manuals: &mut Vec<Manual>) {
    let mut commands = Vec::new();
    for subcommand in command.get_subcommands() {
        let words = format!("{words} {}", subcommand.get_name());
        collect(subcommand, &words, manuals);
        commands.push((words, text(subcommand.get_about())));
    }
    let mut command = usage::standalone(command, words);
    let synopsis = command.render_usage().to_string();
    let mut sections =
        vec![("Arguments".to_owned(), Vec::new()), ("Options".to_owned(), Vec::new())];
    for arg in command.get_arguments() {
        let default = if arg.is_positional() { "Arguments" } else { "Options" };
        let heading = arg.get_help_heading().unwrap_or(default);
        match sections.iter_mut().find(|(known, _)| known == heading) {
            Some((_, entries)) => entries.push(entry(arg)),
            None => sections.push((heading.to_owned(), vec![entry(arg)])),
        }
    }
    manuals.push(Manual {
        words: words.to_owned(),
        arguments: synopsis.split_once(words).unwrap_or_default().1.trim().to_owned(),
        description: text(command.get_about()),
        commands,
        sections,
        footer: text(command.get_after_help()),
    });
}

fn entry(arg: &Arg) -> Entry {
    let short = arg.get_short().map(|letter| format!("-{letter}, ")).unwrap_or_default();
    let mut help = text(arg.get_help());
    if arg.get_action().takes_values() {
        if let Some(default) = arg.get_default_values().first() {
            write!(help, " [default: {}]", default.display()).expect("a String grows");
        }
        let values = arg.get_possible_values();
        if !values.is_empty() && !arg.is_hide_possible_values_set() {
            let names: Vec<_> = values.iter().map(PossibleValue::get_name).collect();
            write!(help, " [possible values: {}]", names.join(", ")).expect("a String grows");
        }
    }
    (format!("{short}{arg}"), help)
}

fn text(styled: Option<&StyledStr>) -> String {
    styled.map(StyledStr::to_string).unwrap_or_default()
}
