//! Parses and validates the command line of `quorumgate drill`.

use std::ffi::OsString;
use std::time::Duration;

use super::fault::{Fault, Target};
use super::help;
use super::record::GROUPS_MAX;
use super::settings::{LoadSettings, Settings, Thresholds, all_flags};
use crate::ctl::credentials::Credentials;
use crate::ctl::endpoint::Endpoint;
use crate::ctl::flags::{self, Flag, Split};
use crate::ctl::{Environment, one_line};

/// What the command line requests: the help text, or a drill.
#[derive(Debug)]
pub(super) enum Invocation {
    Help(String),
    Run(Box<Settings>),
}

const DEFAULT_ENDPOINT: &str = "localhost:9091";

/// The `clap` description of `drill`, for shell completion.
pub(crate) fn command() -> clap::Command {
    let faults = Fault::LOCAL.into_iter().chain([Fault::Manual]).map(Fault::name).chain(["all"]);
    flags::command("drill")
        .about("Rehearse a failover")
        .args(all_flags().into_iter().map(Flag::arg))
        .mut_arg("--local", |arg| arg.value_parser(["3", "5", "7"]))
        .mut_arg("--target", |arg| arg.value_parser(["leader", "follower"]))
        .mut_arg("--fault", |arg| arg.value_parser(faults.collect::<Vec<_>>()))
}

/// Parses the command line, whose first word is `drill`.
pub(super) fn parse(
    args: impl Iterator<Item = OsString>,
    environment: &Environment,
) -> Result<Invocation, String> {
    let Split { words, flags, help } =
        flags::split(args, &all_flags()).map_err(|text| one_line(&text))?;
    if help {
        return Ok(Invocation::Help(help::text()));
    }
    if let Some(extra) = words.get(1) {
        return Err(format!("unexpected {extra:?}"));
    }
    let mut settings = Settings {
        endpoints: Vec::new(),
        credentials: Credentials::default(),
        local: None,
        faults: Vec::new(),
        target: Target::Leader,
        fault_command: None,
        heal_command: None,
        may_go_unnoticed: false,
        rounds: 1,
        load: LoadSettings { rate: 200, clients: 256, scrapes: 2, timeout: Duration::from_secs(5) },
        duration: Duration::from_secs(10),
        wait: Duration::from_mins(1),
        replica_flags: Vec::new(),
        storage_path: std::env::temp_dir(),
        json: None,
        html: None,
        quiet: false,
        thresholds: Thresholds {
            gap: Duration::from_secs(2),
            failed: 0,
            missing: 0,
            p99: None,
            down: 1,
        },
    };
    for (flag, value) in &flags {
        flag.apply(&mut settings, value).map_err(|text| one_line(&text))?;
    }
    if settings.local.is_none() && settings.endpoints.is_empty() {
        settings.endpoints = Endpoint::from_environment(environment)?;
    }
    settings.finalize()?;
    Ok(Invocation::Run(Box::new(settings)))
}

impl Settings {
    /// Fills in defaults that depend on other flags, and rejects conflicting flags.
    fn finalize(&mut self) -> Result<(), String> {
        if self.local.is_some() && !self.endpoints.is_empty() {
            return Err("use either --local or --endpoint, not both".to_owned());
        }
        if self.local.is_some() && self.credentials != Credentials::default() {
            return Err("--local takes no TLS or authentication flags".to_owned());
        }
        if self.local.is_none() && self.endpoints.is_empty() {
            self.endpoints.push(Endpoint::parse(DEFAULT_ENDPOINT)?);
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
        // Each push needs its own group number, which must fit into the round's range of values.
        let seconds = (self.duration + self.wait * 2).as_secs();
        if seconds.saturating_mul(self.load.rate.into()) > GROUPS_MAX {
            return Err(format!(
                "--rate x (--duration + 2 x --wait) exceeds {GROUPS_MAX} pushes per round: \
                 lower one of them"
            ));
        }
        Ok(())
    }

    fn check_faults(&self) -> Result<(), String> {
        for fault in &self.faults {
            let name = fault.name();
            if fault.needs_local() && self.local.is_none() {
                return Err(format!(
                    "--fault {name} needs --local; otherwise use --fault-command or --fault manual"
                ));
            }
            if fault.is_external() && self.local.is_some() {
                return Err(format!("--fault {name} is for a live cluster, not for --local"));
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
