//! Runs the server or a tool, handles signals and sets the exit code.

use std::io::{ErrorKind, Write};
use std::process::ExitCode;
use std::time::Duration;

use tokio::signal::unix::{SignalKind, signal};

use crate::ctl::{self, Answer};
use crate::instrument::fault_injection;
use crate::os::service_manager::{self, READY, STOPPING};
use crate::os::{signals, status_line, terminal};
use crate::server::{self, Error, Server};
use crate::settings::{self, Command, Settings};
use crate::telemetry::{self, LogConfig, LogFormat, LogLevel};
use crate::{completion, drill, job, storage};

/// Runs the command line of this process.
pub fn main() -> ExitCode {
    let code = dispatch();
    telemetry::flush_audit_log();
    telemetry::flush_traces();
    // Flush the log last: its final lines explain why the process exits.
    telemetry::flush();
    code
}

fn dispatch() -> ExitCode {
    let mut args = std::env::args_os().skip(1).peekable();
    if args.peek().is_some_and(|first| ctl::is_command(first)) {
        // PID 1's command line lets `ctl` find the server's flags in a container. It is optional.
        let pid1_cmdline = std::fs::read("/proc/1/cmdline").unwrap_or_default();
        return run_tool(|out| {
            if let Err(err) = exit_on_signal() {
                tracing::warn!(err = %err, "cannot install signal handlers; an interrupt may leave temporary files");
            }
            ctl::run(args, &pid1_cmdline, &std::env::vars_os().collect(), out)
        });
    }
    if args.peek().is_some_and(|first| job::is_command(first)) {
        return run_job(args);
    }
    if args.peek().is_some_and(|first| drill::is_command(first)) {
        return run_tool(|_| drill::run(args, &std::env::vars_os().collect()));
    }
    if args.peek().is_some_and(|first| completion::is_command(first)) {
        return run_tool(|_| completion::run(args));
    }
    if let Some(error) = completion::near_miss(std::env::args_os().skip(1)) {
        return print_output(&mut std::io::stdout(), &error);
    }
    let (settings, variables) = match settings::parse(args, std::env::vars_os()) {
        Ok((Command::Run(settings), variables)) => (*settings, variables),
        Ok((Command::Print(out), _)) => {
            return print_output(&mut std::io::stdout(), &Answer { out, ..Answer::default() });
        }
        Err(err) => {
            print_error(&format!("{err}\n"));
            return ExitCode::FAILURE;
        }
    };
    server::configure_allocator(&settings);
    server::start_telemetry(settings.log());
    log_variables(&variables);
    telemetry::install_panic_hook(storage::is_panic_tolerated);
    telemetry::mute_libraries_while(storage::removal_detected);
    match fault_injection::begin() {
        Ok(None) => {}
        Ok(Some(warning)) => tracing::warn!(detail = warning, "fault injection is compiled in"),
        Err(err) => {
            tracing::error!(err, "quorumgate cannot start");
            return ExitCode::FAILURE;
        }
    }
    match run(settings) {
        Ok(()) => ExitCode::SUCCESS,
        Err(err) => {
            tracing::error!(err = %err, "quorumgate is exiting after a fatal error");
            ExitCode::FAILURE
        }
    }
}

/// Runs a command-line tool (such as `ctl`, `drill` or `help`) and prints its output.
fn run_tool(run: impl FnOnce(&mut dyn Write) -> Answer) -> ExitCode {
    telemetry::init(&LogConfig { level: LogLevel::Warn, format: LogFormat::Logfmt });
    telemetry::install_panic_hook(storage::is_panic_tolerated);
    terminal::detect();
    let mut stdout = terminal::open(std::io::stdout());
    let output = run(&mut *stdout);
    telemetry::flush();
    print_output(&mut *stdout, &output)
}

/// Runs `push` or `run`. They do not log, so no other thread receives the signals of `run`.
fn run_job(args: impl Iterator<Item = std::ffi::OsString>) -> ExitCode {
    let pid1_cmdline = std::fs::read("/proc/1/cmdline").unwrap_or_default();
    let exit = job::run(args, pid1_cmdline, std::env::vars_os().collect());
    let code = print_output(&mut std::io::stdout(), &exit.answer);
    if let Some(signal) = exit.signal {
        job::exit_by_signal(signal);
    }
    code
}

/// Prints a command's output and returns the exit code.
fn print_output(stdout: &mut dyn Write, output: &Answer) -> ExitCode {
    let Answer { out, err, code } = output;
    let written = stdout.write_all(out.as_bytes()).and_then(|()| stdout.flush());
    print_error(err);
    match written {
        // A broken pipe only means that the reader has read enough.
        Err(err) if err.kind() != ErrorKind::BrokenPipe => {
            // Report that the command succeeded, so that the user does not run it again.
            let prefix =
                if *code == 0 { "the command succeeded, but cannot write to " } else { "" };
            print_error(&format!("quorumgate: error: {prefix}standard output: {err}\n"));
            ExitCode::FAILURE
        }
        _ => ExitCode::from(*code),
    }
}

/// Writes to standard error. A failure is ignored, since there is nowhere to report it.
fn print_error(text: &str) {
    std::io::stderr().write_all(text.as_bytes()).unwrap_or(());
}

/// Spawns a thread that, on a termination signal, removes unfinished files and exits the process.
#[expect(clippy::exit, reason = "the main thread may be blocked on a disk or a pipe")]
fn exit_on_signal() -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let signaled = {
        let _entered = runtime.enter();
        signals::ending()?
    };
    let wait_and_exit = move || {
        let code = runtime.block_on(signaled);
        ctl::drop_unfinished();
        status_line::close();
        std::process::exit(code.into());
    };
    std::thread::Builder::new().name("signals".to_owned()).spawn(wait_and_exit).map(drop)
}

/// How long blocking disk tasks may continue after everything else has stopped.
const RUNTIME_STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// Logs the names of the environment variables that set a flag, and of those that did not.
fn log_variables(report: &settings::VariableReport) {
    let settings::VariableReport { applied, tools_only, unknown, .. } = report;
    if !applied.is_empty() {
        tracing::info!(variables = applied.join(","), "environment variables set flags");
    }
    if !tools_only.is_empty() {
        tracing::info!(
            variables = tools_only.join(","),
            "not using peer credentials from the environment: there is no peer port, or flags set them"
        );
    }
    for (variable, closest) in unknown {
        let did_you_mean = closest.as_deref();
        tracing::warn!(variable, did_you_mean, "ignoring an unknown environment variable");
    }
}

/// Runs the server until it stops or fails.
fn run(settings: Settings) -> Result<(), Error> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        // With a single worker, one long computation would block everything else.
        .worker_threads(std::thread::available_parallelism().map_or(2, usize::from).max(2))
        .enable_all()
        .build()
        .map_err(|source| Error::Replica(Box::new(source)))?;
    let result = runtime.block_on(async {
        // From here on a signal causes a graceful shutdown, even during start-up.
        let stop = stop_signal().map_err(|source| Error::Replica(Box::new(source)))?;
        tokio::pin!(stop);
        // A separate task, so that on abort its state is dropped on a worker, which may block on disk.
        let mut binding = tokio::spawn(Server::start(settings));
        let server = tokio::select! {
            bound = &mut binding => bound.map_err(|err| Error::Replica(Box::new(err)))??,
            () = &mut stop => {
                binding.abort();
                return Ok(());
            }
        };
        notify_manager(READY);
        let shutdown = async {
            stop.await;
            notify_manager(STOPPING);
        };
        server.run(shutdown).await
    });
    // Remaining tasks have either finished their disk I/O or are stuck in it.
    runtime.shutdown_timeout(RUNTIME_STOP_TIMEOUT);
    result
}

/// Notifies the service manager, if `NOTIFY_SOCKET` is set.
fn notify_manager(message: &str) {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else { return };
    if let Err(err) = service_manager::notify(&socket, message) {
        tracing::warn!(err = %err, state = message, "cannot notify the service manager; continuing, check NOTIFY_SOCKET");
    }
}

fn stop_signal() -> std::io::Result<impl Future<Output = ()>> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => tracing::info!("received SIGTERM"),
            _ = interrupt.recv() => tracing::info!("received SIGINT"),
        }
    })
}
