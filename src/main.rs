//! The `quorumgate` program: flags, logging, server or tool, signals, exit code.

#![forbid(unsafe_code)]

use std::io::{ErrorKind, Write};
use std::process::ExitCode;
use std::time::Duration;

use quorumgate::cli::{self, Command};
use quorumgate::completion;
use quorumgate::config::Config;
use quorumgate::ctl::{self, Answer};
use quorumgate::drill;
use quorumgate::os::service_manager::{self, READY, STOPPING};
use quorumgate::os::signals;
use quorumgate::os::terminal;
use quorumgate::server::{self, Error, Server};
use quorumgate::telemetry::{self, LogConfig, LogFormat, LogLevel};
use tokio::signal::unix::{SignalKind, signal};

#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    let code = begin();
    telemetry::flush_audit_log();
    telemetry::flush_traces();
    // The last lines say why it ends.
    telemetry::settle();
    code
}

fn begin() -> ExitCode {
    let mut args = std::env::args_os().skip(1).peekable();
    if args.peek().is_some_and(|first| ctl::is_command(first)) {
        // Not there or not readable: then this is no container that it could tell about.
        let first_process = std::fs::read("/proc/1/cmdline").unwrap_or_default();
        return tool(|out| {
            if let Err(err) = end_by_signal() {
                tracing::warn!(err = %err, "signals do not end this command in order");
            }
            ctl::run(args, &first_process, &std::env::vars_os().collect(), out)
        });
    }
    if args.peek().is_some_and(|first| drill::is_command(first)) {
        return tool(|_| drill::run(args, &std::env::vars_os().collect()));
    }
    if args.peek().is_some_and(|first| completion::is_command(first)) {
        return tool(|_| completion::run(args));
    }
    let config = match cli::parse(args) {
        Ok(Command::Run(config)) => *config,
        Ok(Command::Print(out)) => {
            return tell(&mut std::io::stdout(), &Answer { out, ..Answer::default() });
        }
        Err(err) => {
            complain(&format!("{err}\n"));
            return ExitCode::FAILURE;
        }
    };
    server::start_telemetry(&config.log);
    telemetry::install_panic_hook(quorumgate::storage_tolerates_panics);
    telemetry::mute_libraries_while(quorumgate::storage_is_gone);
    let begun = quorumgate::instrument::fault_injection::begin().map_err(|unknown| {
        tracing::error!(err = unknown, "quorumgate cannot start");
    });
    let Ok(warning) = begun else { return ExitCode::FAILURE };
    if let Some(warning) = warning {
        tracing::warn!("{warning}");
    }
    match run(config) {
        Ok(()) => ExitCode::SUCCESS,
        Err(err) => {
            tracing::error!(err = %err, "quorumgate cannot go on");
            ExitCode::FAILURE
        }
    }
}

/// Runs one of the operators' tools.
fn tool(run: impl FnOnce(&mut dyn Write) -> Answer) -> ExitCode {
    telemetry::init(&LogConfig { level: LogLevel::Warn, format: LogFormat::Logfmt });
    telemetry::install_panic_hook(quorumgate::storage_tolerates_panics);
    let mut stdout = terminal::open(std::io::stdout());
    let answer = run(&mut *stdout);
    telemetry::settle();
    tell(&mut *stdout, &answer)
}

/// Says what there is to say; how the process ends.
fn tell(stdout: &mut dyn Write, answer: &Answer) -> ExitCode {
    let Answer { out, err, code } = answer;
    let written = stdout.write_all(out.as_bytes()).and_then(|()| stdout.flush());
    complain(err);
    match written {
        // Whoever has read enough closes the pipe.
        Err(err) if err.kind() != ErrorKind::BrokenPipe => {
            // Else somebody would repeat it.
            let done = if *code == 0 { "done, but its answer cannot be written to " } else { "" };
            complain(&format!("quorumgate: error: {done}standard output: {err}\n"));
            ExitCode::FAILURE
        }
        _ => ExitCode::from(*code),
    }
}

/// Writes to standard error. Where that cannot be written, nobody is left to be told.
fn complain(text: &str) {
    std::io::stderr().write_all(text.as_bytes()).unwrap_or(());
}

/// Has signals end the process, whatever it waits for, with nothing unfinished left behind.
#[expect(clippy::exit, reason = "it may be waiting for a disk or a pipe, which nothing else ends")]
fn end_by_signal() -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let ending = {
        let _entered = runtime.enter();
        signals::ending()?
    };
    let end = move || {
        let code = runtime.block_on(ending);
        ctl::drop_unfinished();
        std::process::exit(code.into());
    };
    std::thread::Builder::new().name("signals".to_owned()).spawn(end).map(drop)
}

/// How long tasks on the disk may go on after everything else has stopped.
const RUNTIME_STOP_TIMEOUT: Duration = Duration::from_secs(5);

fn run(config: Config) -> Result<(), Error> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        // A single worker would let one long computation hold up everything else.
        .worker_threads(std::thread::available_parallelism().map_or(2, usize::from).max(2))
        .enable_all()
        .build()
        .map_err(|source| Error::Replica(Box::new(source)))?;
    let result = runtime.block_on(async {
        // From here on a signal stops the server in order, also while it is still starting.
        let stop = stop_signal().map_err(|source| Error::Replica(Box::new(source)))?;
        tokio::pin!(stop);
        // A task of its own: what it holds is let go of where that may wait for the disk.
        let mut binding = tokio::spawn(Server::bind(config));
        let server = tokio::select! {
            bound = &mut binding => bound.map_err(|ended| Error::Replica(Box::new(ended)))??,
            () = &mut stop => {
                binding.abort();
                return Ok(());
            }
        };
        tell_manager(READY);
        server
            .run(async {
                stop.await;
                tell_manager(STOPPING);
            })
            .await
    });
    // What still runs is either done with the disk or stuck on it.
    runtime.shutdown_timeout(RUNTIME_STOP_TIMEOUT);
    result
}

/// Tells the service manager, if one wants to know.
fn tell_manager(message: &str) {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else { return };
    if let Err(err) = service_manager::notify(&socket, message) {
        tracing::warn!(err = %err, "cannot tell the service manager: {message}");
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
