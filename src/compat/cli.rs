//! Parses the server's command line into a [`Config`].

use std::ffi::OsString;

use super::config::Config;
use crate::settings;
pub use crate::settings::{UsageError, VariableReport};

/// The action that the command line requests.
#[derive(Debug)]
pub enum Command {
    /// Run the server with this configuration.
    Run(Box<Config>),
    /// Write this to standard output and exit with success.
    Print(String),
}

/// Parses the command line, without the program name.
pub fn parse(args: impl Iterator<Item = OsString>) -> Result<Command, UsageError> {
    parse_with_environment(args, std::iter::empty()).map(|(command, _)| command)
}

/// Like [`parse`], but `QUORUMGATE_*` variables set the flags that the command line lacks.
pub fn parse_with_environment(
    args: impl Iterator<Item = OsString>,
    environment: impl Iterator<Item = (OsString, OsString)>,
) -> Result<(Command, VariableReport), UsageError> {
    let (command, report) = settings::parse(args, environment)?;
    let command = match command {
        settings::Command::Run(settings) => {
            Command::Run(Box::new(Config::from_settings(*settings)))
        }
        settings::Command::Print(text) => Command::Print(text),
    };
    Ok((command, report))
}

/// Returns the reference of all flags as a Markdown table, for the documentation.
pub fn reference() -> String {
    settings::markdown()
}
