//! `quorumgate drill`: rehearses a failover and reports its impact on clients.
//!
//! Guarantees: after each round, every endpoint is checked for every acknowledged push. A push with
//! an unknown outcome never counts as failed. Groups, processes, mounts and partitions are cleaned
//! up at the end, also after Ctrl-C. The drill never touches other groups, and acts on a live
//! cluster only through its HTTP API, its peer port and the operator's commands.

mod args;
mod cluster;
mod command;
mod error;
mod fault;
mod health;
mod inject;
mod load;
mod local;
mod monitor;
mod no_result;
mod progress;
mod record;
mod report;
mod round;
mod rounds;
mod runner;
mod series;
mod settings;
mod stats;
#[cfg(test)]
mod tests;
mod verify;
mod workload;

use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::path::Path;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::runtime::Builder;

pub(crate) use self::args::command;
use self::error::{Error, cannot};
use self::report::Report;
use self::runner::Runner;
use self::settings::Settings;
use crate::client::access;
use crate::ctl::{Answer, Environment, is_stdout, one_line};
use crate::os::signals;
use crate::time::clock::{Clock, UnixNanos};

/// Whether the first argument is the `drill` subcommand.
pub(crate) fn is_command(first: &OsStr) -> bool {
    first == "drill"
}

/// Runs a drill, printing progress to standard error. Returns the report and the exit code:
/// 0 passed, 1 failed, 2 bad usage or could not be run.
pub(crate) fn run(args: impl Iterator<Item = OsString>, environment: &Environment) -> Answer {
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
    // Each push in flight has a connection.
    let maximum = getrlimit(Resource::Nofile).maximum;
    let _unchanged = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let result = runtime.block_on(run_until_interrupted(settings, start));
    // Do not wait for a hung DNS lookup.
    runtime.shutdown_background();
    result
}

async fn run_until_interrupted(settings: &Settings, start: UnixNanos) -> Result<Report, Error> {
    let stop = signals::ending()?;
    let mut runner = Runner::new(settings, start);
    let run = async {
        runner.run_rounds().await?;
        runner.settle().await;
        Ok(())
    };
    let result = tokio::select! {
        result = Box::pin(run) => result,
        _ = stop => Err(Error::Interrupted),
    };
    let is_interrupted = matches!(result, Err(Error::Interrupted));
    let mut errors = Vec::from_iter(result.err());
    if !errors.is_empty() {
        let limit = settings.command_timeout.unwrap_or(settings.wait);
        errors.extend(runner.commands.heal_after_abort(limit).await);
    }
    errors.extend(runner.clean_up().await.err());
    let Runner { mut record, local, .. } = runner;
    match record.rounds.len() {
        _ if errors.is_empty() => {}
        0 => return Err(Error::Aborted(errors)),
        done => record.errors.push(format!("after round {done}: {}", Error::Aborted(errors))),
    }
    let mut report = Report::new(settings, record, start);
    if let Some(mut local) = local.filter(|_| !report.passed() && !is_interrupted) {
        let dir = local.keep().display();
        report.record.remarks.push(format!("logs and data directories are kept in {dir}"));
    }
    Ok(report)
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
