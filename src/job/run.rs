//! `quorumgate run`.

use std::io::{self, ErrorKind};
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::Instant;

use super::args::{GatewayArgs, Job, Mode};
use super::body::Body;
use super::error::PushError::{self, NoResult, OnlyResult};
use super::gateway::{Context, Gateway, block_on, warning_lines};
use super::metrics_file::{MetricsFile, VARIABLE};
use super::process::Supervisor;
use super::report::{self, Report};
use crate::ctl::Answer;
use crate::time::clock::Clock;

/// The environment variable with the URL of the command's cumulative writer.
const SUM_ADDRESS: &str = "QUORUMGATE_SUM_ADDRESS";
const PUSH_FAILED: u8 = 125;
const CANNOT_RUN: u8 = 126;
const NOT_FOUND: u8 = 127;

/// How `push` or `run` exits.
#[derive(Debug)]
#[non_exhaustive]
pub struct Exit {
    /// The text to print, and the exit code.
    pub answer: Answer,
    /// The signal that killed the command. Pass it to `exit_by_signal` after printing.
    pub signal: Option<i32>,
}

impl From<Answer> for Exit {
    fn from(answer: Answer) -> Exit {
        Exit { answer, signal: None }
    }
}

/// Runs the command and pushes its result. An error before that is returned as `Err`.
pub(super) fn run(job: Job, context: Context) -> Result<Exit, Answer> {
    let Job { command, fail_on_push_error, gateway } = job;
    let mut supervisor = Supervisor::new().map_err(|err| {
        Answer::error(CANNOT_RUN, &format!("cannot install signal handlers: {err}"))
    })?;
    let file = MetricsFile::create();
    // The variable is always set, so that a script that writes to it does not fail.
    let path = file.as_ref().map_or_else(|_| PathBuf::from("/dev/null"), MetricsFile::path);
    // Empty without a valid endpoint, so that the command never inherits the writer of an outer run.
    let address =
        gateway.as_ref().ok().and_then(|args| context.sum_address(args)).unwrap_or_default();

    let start = Instant::now();
    let status =
        supervisor.run(&command, [(VARIABLE, path.as_os_str()), (SUM_ADDRESS, address.as_ref())]);
    let mut exit = to_exit(status, &command.first().cloned().unwrap_or_default().to_string_lossy());
    let report = Report::new(exit.answer.code, start.elapsed(), Clock::System.now());

    let mut warnings = Vec::new();
    let mut custom = file.map_or_else(
        |err| {
            warnings.push(format!(
                "{VARIABLE} was /dev/null; set TMPDIR to a writable directory: {err}"
            ));
            Ok(Body::default())
        },
        |file| file.into_body(&report::NAMES),
    );
    if let Ok(custom) = &mut custom {
        warnings.append(&mut custom.warnings);
    }
    let pushed = gateway.and_then(|gateway| {
        supervisor.finish(gateway.timeout, move || push(&gateway, &context, report, custom))
    });
    let (result, more) = pushed.unwrap_or_else(|err| (Err(NoResult(err.into())), Vec::new()));
    warnings.extend(more);
    let error = result.err().map(|err| err.to_string());
    let fatal = error.as_ref().filter(|_| fail_on_push_error && exit.answer.code == 0);
    if let Some(why) = fatal {
        exit.answer = Answer::error(PUSH_FAILED, why);
    } else {
        warnings.extend(error);
    }
    exit.answer.err.insert_str(0, &warning_lines(&warnings));
    Ok(exit)
}

/// Translates the command's status as a shell does.
fn to_exit(status: io::Result<ExitStatus>, program: &str) -> Exit {
    match status {
        Ok(status) => {
            let code = status.code().or_else(|| Some(128 + status.signal()?));
            let code = code.and_then(|code| u8::try_from(code).ok()).unwrap_or(u8::MAX);
            Exit { answer: Answer { code, ..Answer::default() }, signal: status.signal() }
        }
        Err(err) => {
            let code = if err.kind() == ErrorKind::NotFound { NOT_FOUND } else { CANNOT_RUN };
            Answer::error(code, &format!("cannot run {program}: {err}")).into()
        }
    }
}

/// Returns the result of the push, and the gateway's warnings. Credentials are read only now,
/// because a token may be rotated during a long job.
fn push(
    args: &GatewayArgs,
    context: &Context,
    mut report: Report,
    custom: Result<Body, PushError>,
) -> (Result<(), PushError>, Vec<String>) {
    let selection = context.select_endpoints(args);
    let connect = |selection| Gateway::new(args, Mode::Run, selection, context);
    let mut gateway = match selection.and_then(connect) {
        Ok(gateway) => gateway,
        Err(err) => return (Err(NoResult(Box::new(err.into()))), Vec::new()),
    };
    let (custom, was_read) = match custom {
        Ok(body) => (body, Ok(())),
        Err(err) => (Body::default(), Err(OnlyResult(err.into()))),
    };
    let result = block_on(report.push(&mut gateway, custom, args.timeout));
    (result.and(was_read), gateway.warnings)
}
