//! `quorumgate drill`: rehearses a failover and tells what clients noticed.
//!
//! Promises: every acknowledged push is looked for at every endpoint after each round; a push whose
//! fate is not known is never counted as failed; what the drill pushed, started, mounted or cut is
//! gone when it ends, also by Ctrl-C. Must never do: touch groups that are not its own, or a replica
//! of a live cluster but through its API.

mod args;
mod client;
mod cluster;
mod command;
mod course;
mod fault;
mod figures;
mod help;
mod load;
mod local;
mod no_result;
mod progress;
mod record;
mod report;
mod settings;
mod signs;
mod stage;
#[cfg(test)]
mod tests;
mod watch;

use std::ffi::{OsStr, OsString};
use std::time::Duration;

use self::args::Asked;
pub(crate) use self::args::command;
use self::command::Commands;
use self::course::Course;
use self::progress::Progress;
use self::report::Report;
use self::settings::Settings;
use crate::ctl::{Answer, Environment, access, is_output, one_line};
use crate::os::signals;
use crate::time::clock::{Clock, UnixNanos};

/// Whether the first argument asks for a drill.
pub fn is_command(first: &OsStr) -> bool {
    first == "drill"
}

/// Does what the arguments say. Says how it goes on standard error, the rest is in the answer: exit
/// code 0 passed, 1 failed, 2 bad usage or not run.
pub fn run(args: impl Iterator<Item = OsString>, environment: &Environment) -> Answer {
    let mut settings = match args::parse(args, environment) {
        Ok(Asked::Help(out)) => return Answer { out, err: String::new(), code: 0 },
        Ok(Asked::Run(settings)) => settings,
        Err(text) => return not_run(&format!("{text}, try quorumgate drill --help")),
    };
    let begun = Clock::System.now();
    let granted = match settings.local {
        Some(_) => Ok(()),
        None => access::grant(&mut settings.endpoints, &settings.credentials, environment, None),
    };
    match granted.and_then(|()| drill(&settings, begun)) {
        Ok(report) => written(&settings, &report),
        Err(text) => {
            no_result::write(&settings, begun, &format!("the drill could not be run: {text}"));
            not_run(&text)
        }
    }
}

fn not_run(text: &str) -> Answer {
    let err = format!("quorumgate: error: {}\n", one_line(text));
    Answer { out: String::new(), err, code: 2 }
}

fn drill(settings: &Settings, begun: UnixNanos) -> Result<Report, String> {
    for path in [&settings.json, &settings.html].into_iter().flatten() {
        writable(path)?;
    }
    no_result::write(settings, begun, "the drill is under way, or was killed");
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .map_err(|err| err.to_string())?;
    let done = runtime.block_on(rehearse(settings, begun));
    // A command that hangs, of which the answer tells, does not keep the process.
    runtime.shutdown_background();
    done
}

async fn rehearse(settings: &Settings, begun: UnixNanos) -> Result<Report, String> {
    let run = run_id(begun);
    let stop = signals::ending().map_err(|err| err.to_string())?;
    let judge = |course: &Course| report::passes(settings, course);
    let commands = Commands::new(Progress { quiet: settings.quiet });
    let mut course = Course::default();
    let done = tokio::select! {
        done = course::run(settings, &run, &commands, &mut course, judge) => done,
        _ = stop => Err("interrupted".to_owned()),
    };
    if let Err(why) = done {
        let why = commands.healed(settings.wait, why).await;
        let why = abandoned(settings, &course, why).await;
        if course.rounds.is_empty() {
            return Err(why);
        }
        course.cut_short.push(format!("after round {}: {why}", course.rounds.len()));
    }
    Ok(Report::of(settings, course, begun))
}

/// How long an abandoned drill may take to remove what it pushed.
const CLEARING: Duration = Duration::from_secs(10);

/// How long pushes may be under way when nobody waits for them any more, in a cluster that is well.
const ARRIVING: Duration = Duration::from_millis(500);

/// Clears up after a drill that did not get to its end; why it did not.
async fn abandoned(settings: &Settings, course: &Course, why: String) -> String {
    if settings.local.is_some() || !course.pushed {
        return why;
    }
    let run = &course.run;
    let sweep = || stage::sweep(&settings.endpoints, run, settings.load.timeout, CLEARING);
    let sweeping = async {
        sweep().await?;
        // What was under way may have waited for the same leader.
        tokio::time::sleep(ARRIVING).await;
        sweep().await
    };
    match tokio::time::timeout(CLEARING, sweeping).await {
        Ok(Ok(_)) => why,
        _ => format!("{why}; groups of job {}, run {run} may be left", client::JOB),
    }
}

/// A name for a run: its time, and the process.
fn run_id(now: UnixNanos) -> String {
    let seconds = now.0 / 1_000_000_000;
    format!("{seconds:x}-{:x}", std::process::id())
}

fn writable(path: &std::path::Path) -> Result<(), String> {
    if is_output(path) {
        return Ok(());
    }
    let opened = std::fs::OpenOptions::new().create(true).append(true).open(path);
    opened.map(drop).map_err(|err| format!("{}: cannot be written: {err}", path.display()))
}

/// Writes what was asked for.
fn written(settings: &Settings, report: &Report) -> Answer {
    let json = report.json();
    let mut out = report.text();
    let mut failed = Vec::new();
    let mut save = |path: &std::path::Path, text: &str| {
        if let Err(err) = std::fs::write(path, text) {
            failed.push(format!("{}: cannot be written: {err}", path.display()));
        }
    };
    match &settings.json {
        Some(path) if is_output(path) => out = json,
        Some(path) => save(path, &json),
        None => {}
    }
    if let Some(path) = &settings.html {
        match report.html() {
            Ok(page) => save(path, &page),
            Err(err) => failed.push(err),
        }
    }
    if let Some(why) = failed.first() {
        return Answer { out, ..not_run(why) };
    }
    Answer { out, err: String::new(), code: u8::from(!report.passed()) }
}
