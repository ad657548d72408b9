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
mod error;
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
use std::fs::{self, File};
use std::path::Path;
use std::time::Duration;

use tokio::runtime::Builder;

pub(crate) use self::args::command;
use self::command::FaultCommands;
use self::error::{Error, cannot};
use self::progress::Progress;
use self::report::Report;
use self::rounds::DrillRecord;
use self::settings::Settings;
use crate::client::access;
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
    match run_drill(&mut settings, environment, start) {
        Ok(report) => write_reports(&settings, &report),
        Err(err) => {
            no_result::write(&settings, start, &format!("the drill could not be run: {err}"));
            setup_error(&err)
        }
    }
}

/// The result for a drill that could not be run: exit code 2.
fn setup_error(err: &Error) -> Answer {
    Answer::error(2, &one_line(&err.to_string()))
}

fn run_drill(
    settings: &mut Settings,
    environment: &Environment,
    start: UnixNanos,
) -> Result<Report, Error> {
    let Settings { endpoints, credentials, local, .. } = settings;
    if local.is_none() {
        access::attach(endpoints, credentials, environment, None).map_err(Error::client)?;
    }
    let reports = [&settings.json, &settings.html].into_iter().flatten();
    for path in reports.filter(|path| !is_stdout(path)) {
        // Fail now rather than after the drill.
        let opened = File::options().create(true).append(true).open(path);
        opened.map_err(cannot("write", path.display()))?;
    }
    no_result::write(settings, start, "the drill is still running, or was killed");
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let result = runtime.block_on(run_until_interrupted(settings, start));
    // Do not wait for a hung command; the result already reports it.
    runtime.shutdown_background();
    result
}

async fn run_until_interrupted(settings: &Settings, start: UnixNanos) -> Result<Report, Error> {
    let stop = signals::ending()?;
    let commands = FaultCommands::new(Progress { quiet: settings.quiet });
    let mut record = DrillRecord { run: run_id(start), ..DrillRecord::default() };
    let result = tokio::select! {
        result = rounds::run(settings, &commands, &mut record) => result,
        _ = stop => Err(Error::Interrupted),
    };
    let local = match result {
        Ok(local) => local,
        Err(err) => {
            let mut errors = vec![err];
            errors.extend(commands.heal_after_abort(settings.wait).await);
            errors.extend(clean_up_after_abort(settings, &record).await.err());
            let why = Error::Aborted(errors);
            if record.rounds.is_empty() {
                return Err(why);
            }
            record.errors.push(format!("after round {}: {why}", record.rounds.len()));
            None
        }
    };
    let mut report = Report::new(settings, record, start);
    if let Some(mut local) = local.filter(|_| !report.passed()) {
        let dir = local.keep().display();
        report.record.remarks.push(format!("logs and data directories are kept in {dir}"));
    }
    Ok(report)
}

/// How long an aborted drill may spend deleting its groups.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(10);

/// How long cancelled pushes may still be in flight in a healthy cluster.
const IN_FLIGHT_GRACE: Duration = Duration::from_millis(500);

/// Deletes the groups of an aborted drill.
async fn clean_up_after_abort(settings: &Settings, record: &DrillRecord) -> Result<(), Error> {
    if settings.local.is_some() || !record.pushed {
        return Ok(());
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
        Ok(Ok(_)) => Ok(()),
        _ => Err(Error::GroupsLeft { job: client::JOB, run: run.clone() }),
    }
}

/// A unique run id, made of the time and the process id.
fn run_id(now: UnixNanos) -> String {
    let seconds = now.0 / 1_000_000_000;
    format!("{seconds:x}-{:x}", std::process::id())
}

/// Writes the requested report files, and returns the standard output and exit code.
fn write_reports(settings: &Settings, report: &Report) -> Answer {
    let save = |path: &Path, text| fs::write(path, text).map_err(cannot("write", path.display()));
    let (out, json) = match &settings.json {
        Some(path) if is_stdout(path) => (report.json(), Ok(())),
        Some(path) => (report.text(), save(path, report.json())),
        None => (report.text(), Ok(())),
    };
    let html = settings.html.as_ref().map_or(Ok(()), |path| save(path, report.html()));
    match json.and(html) {
        Ok(()) => Answer { out, err: String::new(), code: u8::from(!report.passed()) },
        Err(err) => Answer { out, ..setup_error(&err) },
    }
}
