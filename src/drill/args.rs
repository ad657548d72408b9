//! Parses and validates the command line of `quorumgate drill`.

use std::ffi::OsString;

use clap::builder::PossibleValuesParser;
use clap::{CommandFactory as _, ValueEnum as _};

use super::fault::Fault;
use super::record::PUSHES_MAX;
use super::settings::Settings;
use crate::client::credentials::Credentials;
use crate::client::endpoint::{DEFAULT_ENDPOINT, Endpoint};
use crate::ctl::{Answer, Environment, usage};

/// The declaration of `drill`, for help, man pages and shell completion.
pub(crate) fn command() -> clap::Command {
    let faults = Fault::LOCAL.iter().chain(&[Fault::Manual]).filter_map(Fault::to_possible_value);
    let faults = faults.map(|value| value.help(None::<&str>)).chain(["all".into()]);
    // For shell completion only: the parser also accepts lists, and the help describes each fault.
    Settings::command().mut_arg("fault", |flag| {
        flag.value_parser(PossibleValuesParser::new(faults)).hide_possible_values(true)
    })
}

/// Parses the command line, whose first word is `drill`. The error is the help or a usage error.
pub(super) fn parse(
    args: impl Iterator<Item = OsString>,
    environment: &Environment,
) -> Result<Settings, Answer> {
    let mut settings: Settings = usage::parse(args)?;
    settings.finalize(environment).map_err(|text| usage::error("drill", &text))?;
    Ok(settings)
}

impl Settings {
    /// Fills in defaults that depend on other flags, and rejects conflicting flags.
    fn finalize(&mut self, environment: &Environment) -> Result<(), String> {
        self.endpoints = self.endpoint.concat();
        self.faults = self.fault.concat();
        if self.local.is_none() && self.endpoints.is_empty() {
            self.endpoints = Endpoint::from_environment(environment)?;
        }
        if self.local.is_some() && !self.endpoints.is_empty() {
            return Err("use either --local or --endpoint, not both".to_owned());
        }
        if self.local.is_some() && self.credentials != Credentials::default() {
            return Err("--local takes no TLS or authentication flags".to_owned());
        }
        if self.fault_command.is_some() {
            if self.faults.iter().any(|fault| *fault != Fault::Command) {
                return Err("use either --fault or --fault-command, not both".to_owned());
            }
            self.faults = vec![Fault::Command];
        }
        if self.faults.is_empty() {
            let default = if self.local.is_some() { Fault::Kill } else { Fault::Transfer };
            self.faults.push(default);
        }
        self.check_faults()?;
        if self.local.is_none() && self.endpoints.is_empty() {
            self.endpoints.push(Endpoint::parse(DEFAULT_ENDPOINT)?);
        }
        let seconds = (self.duration + self.wait * 2).as_secs();
        if seconds.saturating_mul(self.load.rate.into()) > PUSHES_MAX {
            return Err(format!(
                "--rate x (--duration + 2 x --wait) exceeds {PUSHES_MAX} pushes per round: \
                 lower one of them"
            ));
        }
        Ok(())
    }

    fn check_faults(&self) -> Result<(), String> {
        for fault in &self.faults {
            let is_requested = matches!(fault, Fault::Kill | Fault::Stop);
            // A forgotten --local must not crash the gateway at the default endpoint.
            if is_requested && self.local.is_none() && self.endpoint.is_empty() {
                return Err(format!("--fault {fault} needs --local or --endpoint"));
            }
            if fault.has_target() && !is_requested && self.local.is_none() {
                return Err(format!(
                    "--fault {fault} needs --local; otherwise use --fault-command or --fault manual"
                ));
            }
            if fault.is_external() && self.local.is_some() {
                return Err(format!("--fault {fault} is for a live cluster, not for --local"));
            }
            if *fault == Fault::Command && self.fault_command.is_none() {
                return Err("--fault command needs --fault-command".to_owned());
            }
        }
        if self.heal_command.is_some() && self.fault_command.is_none() {
            return Err("--heal-command needs --fault-command".to_owned());
        }
        if self.may_go_unnoticed && self.fault_command.is_none() {
            return Err("--may-go-unnoticed needs --fault-command".to_owned());
        }
        if self.local.is_none() && !self.replica_flags.is_empty() {
            return Err("--replica-flag needs --local".to_owned());
        }
        Ok(())
    }

    /// `local` or `live`: the kind of cluster, as named in the report.
    pub(super) fn kind(&self) -> &'static str {
        if self.local.is_some() { "local" } else { "live" }
    }
}
