//! `quorumgate drill`: rehearses a failover and reports its impact on clients.
//!
//! Guarantees: after each round, every endpoint is checked for every acknowledged push. A push with
//! an unknown outcome never counts as failed. Groups, processes, mounts and partitions are cleaned
//! up at the end, also after Ctrl-C. The drill never touches other groups, and acts on a live
//! cluster only through its HTTP API, its peer port and the operator's commands.

mod args;
mod client;
mod cluster;
mod command;
mod fault;
mod health;
mod load;
mod local;
mod monitor;
mod no_result;
mod progress;
mod record;
mod report;
mod rounds;
mod runner;
mod settings;
mod stats;
#[cfg(test)]
mod tests;

use std::ffi::{OsStr, OsString};
use std::time::Duration;

use tokio::runtime::Builder;

pub(crate) use self::args::command;
use self::command::FaultCommands;
use self::progress::Progress;
use self::report::Report;
use self::rounds::DrillRecord;
use self::settings::Settings;
use crate::ctl::remote::access;
use crate::ctl::{Answer, Environment, is_stdout, one_line};
use crate::os::signals;
use crate::time::clock::{Clock, UnixNanos};

/// Whether the first argument is the `drill` subcommand.
pub fn is_command(first: &OsStr) -> bool {
    first == "drill"
}

/// Runs a drill, printing progress to standard error. Returns the report and the exit code:
/// 0 passed, 1 failed, 2 bad usage or could not be run.
pub fn run(args: impl Iterator<Item = OsString>, environment: &Environment) -> Answer {
    let mut settings = match args::parse(args, environment) {
        Ok(settings) => settings,
        Err(answer) => return answer,
    };
    let start = Clock::System.now();
    let Settings { endpoints, credentials, local, .. } = &mut settings;
    let attached = match local {
        Some(_) => Ok(()),
        None => access::attach_credentials(endpoints, credentials, environment, None),
    };
    match attached.and_then(|()| run_drill(&settings, start)) {
        Ok(report) => write_reports(&settings, &report),
        Err(text) => {
            no_result::write(&settings, start, &format!("the drill could not be run: {text}"));
            setup_error(&text)
        }
    }
}

/// The result for a drill that could not be run: exit code 2.
fn setup_error(text: &str) -> Answer {
    Answer::error(2, &one_line(text))
}

fn run_drill(settings: &Settings, start: UnixNanos) -> Result<Report, String> {
    for path in [&settings.json, &settings.html].into_iter().flatten() {
        check_writable(path)?;
    }
    no_result::write(settings, start, "the drill is still running, or was killed");
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.map_err(|err| err.to_string())?;
    let result = runtime.block_on(run_until_interrupted(settings, start));
    // Do not wait for a hung command; the result already reports it.
    runtime.shutdown_background();
    result
}

async fn run_until_interrupted(settings: &Settings, start: UnixNanos) -> Result<Report, String> {
    let run = run_id(start);
    let stop = signals::ending().map_err(|err| err.to_string())?;
    let passes = |record: &DrillRecord| report::passes(settings, record);
    let commands = FaultCommands::new(Progress { quiet: settings.quiet });
    let mut record = DrillRecord::default();
    let result = tokio::select! {
        result = rounds::run(settings, &run, &commands, &mut record, passes) => result,
        _ = stop => Err("interrupted".to_owned()),
    };
    if let Err(why) = result {
        let why = commands.heal_after_abort(settings.wait, why).await;
        let why = clean_up_after_abort(settings, &record, why).await;
        if record.rounds.is_empty() {
            return Err(why);
        }
        record.errors.push(format!("after round {}: {why}", record.rounds.len()));
    }
    Ok(Report::new(settings, record, start))
}

/// How long an aborted drill may spend deleting its groups.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(10);

/// How long cancelled pushes may still be in flight in a healthy cluster.
const IN_FLIGHT_GRACE: Duration = Duration::from_millis(500);

/// Deletes the groups of an aborted drill. Returns `why`, with a note if groups may remain.
async fn clean_up_after_abort(settings: &Settings, record: &DrillRecord, why: String) -> String {
    if settings.local.is_some() || !record.pushed {
        return why;
    }
    let run = &record.run;
    let sweep =
        || runner::delete_run(&settings.endpoints, run, settings.load.timeout, CLEANUP_TIMEOUT);
    let sweeping = async {
        sweep().await?;
        // Pushes in flight may have waited for the same leader as the deletes; delete again.
        tokio::time::sleep(IN_FLIGHT_GRACE).await;
        sweep().await
    };
    match tokio::time::timeout(CLEANUP_TIMEOUT, sweeping).await {
        Ok(Ok(_)) => why,
        _ => format!("{why}; groups of job {}, run {run} may be left over", client::JOB),
    }
}

/// A unique run id, made of the time and the process id.
fn run_id(now: UnixNanos) -> String {
    let seconds = now.0 / 1_000_000_000;
    format!("{seconds:x}-{:x}", std::process::id())
}

fn check_writable(path: &std::path::Path) -> Result<(), String> {
    if is_stdout(path) {
        return Ok(());
    }
    let opened = std::fs::OpenOptions::new().create(true).append(true).open(path);
    opened.map(drop).map_err(|err| format!("cannot write {}: {err}", path.display()))
}

/// Writes the requested report files, and returns the standard output and exit code.
fn write_reports(settings: &Settings, report: &Report) -> Answer {
    let json = report.json();
    let mut out = report.text();
    let mut failed = Vec::new();
    let mut save = |path: &std::path::Path, text: &str| {
        if let Err(err) = std::fs::write(path, text) {
            failed.push(format!("cannot write {}: {err}", path.display()));
        }
    };
    match &settings.json {
        Some(path) if is_stdout(path) => out = json,
        Some(path) => save(path, &json),
        None => {}
    }
    if let Some(path) = &settings.html {
        save(path, &report.html());
    }
    if let Some(why) = failed.first() {
        return Answer { out, ..setup_error(why) };
    }
    Answer { out, err: String::new(), code: u8::from(!report.passed()) }
}
