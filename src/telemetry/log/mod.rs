//! Logging to standard error, in the two formats and with the keys of the Prometheus programs.
//!
//! Our own lines are logged from the level that the operator chose; those of libraries, whether they
//! use `tracing` or `log`, only from warnings on.

mod line;
mod outlet;
#[cfg(test)]
mod tests;

use std::fmt;
use std::fs::File;
use std::io::{self, Write as _};
use std::os::fd::AsFd as _;
use std::sync::OnceLock;
use std::time::Duration;

use line::Fields;
pub(super) use line::{Line, Value};
use outlet::Outlet;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, MakeWriter};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::registry::LookupSpan;

use super::trace::{self, Span};
use crate::time::clock::Clock;

/// What is logged, and how.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogConfig {
    /// The least severity that is logged.
    pub level: LogLevel,
    /// The form of a line.
    pub format: LogFormat,
}

/// Severity, least first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogLevel {
    /// For who looks for the cause of something.
    Debug,
    /// What the operator may want to know.
    Info,
    /// Unexpected, but went on.
    Warn,
    /// A human must look.
    Error,
}

impl LogLevel {
    const ALL: [LogLevel; 4] = [LogLevel::Debug, LogLevel::Info, LogLevel::Warn, LogLevel::Error];

    /// The name on the command line and in a log line.
    pub fn name(self) -> &'static str {
        match self {
            LogLevel::Debug => "debug",
            LogLevel::Info => "info",
            LogLevel::Warn => "warn",
            LogLevel::Error => "error",
        }
    }

    /// The level of that name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|level| level.name() == name)
    }

    fn of(level: tracing::Level) -> Self {
        match level {
            tracing::Level::ERROR => LogLevel::Error,
            tracing::Level::WARN => LogLevel::Warn,
            tracing::Level::INFO => LogLevel::Info,
            tracing::Level::DEBUG | tracing::Level::TRACE => LogLevel::Debug,
        }
    }

    fn filter(self) -> LevelFilter {
        match self {
            LogLevel::Debug => LevelFilter::DEBUG,
            LogLevel::Info => LevelFilter::INFO,
            LogLevel::Warn => LevelFilter::WARN,
            LogLevel::Error => LevelFilter::ERROR,
        }
    }
}

/// The form of a log line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogFormat {
    /// `key=value` pairs.
    Logfmt,
    /// One JSON object.
    Json,
}

impl LogFormat {
    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            LogFormat::Logfmt => "logfmt",
            LogFormat::Json => "json",
        }
    }

    /// The format of that name.
    pub fn from_name(name: &str) -> Option<Self> {
        [LogFormat::Logfmt, LogFormat::Json].into_iter().find(|format| format.name() == name)
    }
}

/// The format for lines that do not pass through `tracing`: those of a panic, and of `log`'s users.
static FORMAT: OnceLock<LogFormat> = OnceLock::new();

/// What waits for standard error.
static OUTLET: Outlet = Outlet::new(|count| {
    let message = "nobody read standard error, so log lines were dropped";
    let count = count.to_string();
    line(LogLevel::Warn, "telemetry/log", message, &[("lines", Value::Bare(&count))])
});
/// Whether a thread takes lines from there; without it they are written at once.
static SERVED: OnceLock<()> = OnceLock::new();

/// How long the end of the process waits for who reads its last lines.
const LAST_LINES: Duration = Duration::from_secs(1);

static MUTE_LIBRARIES: OnceLock<fn() -> bool> = OnceLock::new();

/// Drops the log lines of libraries while `condition` holds. It is for a failure that the process reports
/// itself, and whose consequences they would log many times.
pub fn mute_libraries_while(condition: fn() -> bool) {
    MUTE_LIBRARIES.get_or_init(|| condition);
}

fn is_muted(target: &str) -> bool {
    !is_ours(target) && MUTE_LIBRARIES.get().is_some_and(|condition| condition())
}

/// Starts logging. The first call counts: a process has one log.
pub fn init(config: &LogConfig) {
    install(config, subscriber(config, || Lines));
}

/// The same with traces, if the `OTEL_*` variables ask for them. Wrong ones do not keep a replica from
/// starting: platforms set them for all that they run.
pub(crate) fn init_with_traces(config: &LogConfig, read_tls: trace::ReadTls) {
    match trace::start(read_tls) {
        Ok(None) => init(config),
        Ok(Some((spans, to))) => {
            install(config, subscriber(config, || Lines).with(spans));
            tracing::info!(to, "traces are exported, uncompressed");
        }
        Err(err) => {
            init(config);
            tracing::error!(err, "traces are off");
        }
    }
}

fn install(config: &LogConfig, subscriber: impl tracing::Subscriber + Send + Sync) {
    let LogConfig { level, format } = *config;
    if FORMAT.set(format).is_err() {
        return;
    }
    if serve().is_ok() {
        SERVED.set(()).unwrap_or(());
    }
    // Errors here mean that the embedding program has set up its own log, which then stands.
    tracing::subscriber::set_global_default(subscriber).unwrap_or(());
    if ::log::set_logger(&LOG_BRIDGE).is_ok() {
        ::log::set_max_level(match level {
            LogLevel::Error => ::log::LevelFilter::Error,
            LogLevel::Debug | LogLevel::Info | LogLevel::Warn => ::log::LevelFilter::Warn,
        });
    }
}

/// Has a thread write to standard error. It has a descriptor of its own: while it waits there, the
/// standard library's lock is free for who ends the process.
fn serve() -> io::Result<()> {
    let stream = File::from(io::stderr().as_fd().try_clone_to_owned()?);
    let thread = std::thread::Builder::new().name("log".to_owned());
    thread.spawn(move || OUTLET.serve(stream)).map(drop)
}

/// Waits until what was logged is written, if somebody reads it: for who is about to end the process.
pub fn settle() {
    if SERVED.get().is_some() {
        OUTLET.settle(LAST_LINES);
    }
}

/// How many lines were dropped, since nobody read them.
pub(super) fn lines_dropped() -> u64 {
    OUTLET.dropped()
}

/// Takes whole lines.
struct Lines;

impl io::Write for Lines {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if SERVED.get().is_some() {
            OUTLET.push(line.to_vec());
            return Ok(line.len());
        }
        io::stderr().write(line)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Logs a line that did not pass through `tracing`.
pub(super) fn write_line(
    level: LogLevel,
    caller: &str,
    message: &str,
    fields: &[(&str, Value<'_>)],
) {
    // There is nobody left to tell when standard error is gone.
    Lines.write_all(&line(level, caller, message, fields)).unwrap_or(());
}

fn line(level: LogLevel, caller: &str, message: &str, fields: &[(&str, Value<'_>)]) -> Vec<u8> {
    let format = FORMAT.get().copied().unwrap_or(LogFormat::Logfmt);
    let mut line = Line::new(format, Clock::System.now(), level, caller, message);
    for (key, value) in fields {
        line.field(key, *value);
    }
    line.finish().into_bytes()
}

/// The name under which this program's own events are known.
const OUR_TARGET: &str = env!("CARGO_CRATE_NAME");

fn subscriber<W>(
    config: &LogConfig,
    writer: W,
) -> impl tracing::Subscriber + for<'a> LookupSpan<'a> + Send + Sync + use<W>
where
    W: for<'w> MakeWriter<'w> + Send + Sync + 'static,
{
    let theirs = config.level.max(LogLevel::Warn);
    // openraft warns at every attempt to reach a replica that is gone; we say it once.
    let debugging = config.level == LogLevel::Debug;
    let openraft = if debugging { LogLevel::Warn } else { LogLevel::Error };
    let filter = Targets::new()
        .with_default(theirs.filter())
        .with_target("openraft", openraft.filter())
        .with_target(OUR_TARGET, config.level.filter());
    let lines = tracing_subscriber::fmt::layer()
        .event_format(PrometheusLines(config.format))
        .with_writer(writer);
    tracing_subscriber::registry().with(filter).with(lines)
}

struct PrometheusLines(LogFormat);

impl<S, N> FormatEvent<S, N> for PrometheusLines
where
    S: tracing::Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        _: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &tracing::Event<'_>,
    ) -> fmt::Result {
        let metadata = event.metadata();
        if is_muted(metadata.target()) {
            return Ok(());
        }
        let mut fields = Fields::default();
        event.record(&mut fields);
        let caller = caller(metadata.target(), metadata.file(), metadata.line());
        let level = LogLevel::of(*metadata.level());
        let mut line = Line::new(self.0, Clock::System.now(), level, &caller, &fields.message);
        for (key, text, bare) in &fields.rest {
            line.field(key, if *bare { Value::Bare(text) } else { Value::Text(text) });
        }
        if let Some((trace, span)) = Span::current().context().ids() {
            line.field("trace_id", Value::Text(&trace));
            line.field("span_id", Value::Text(&span));
        }
        writer.write_str(&line.finish())
    }
}

fn is_ours(target: &str) -> bool {
    target == OUR_TARGET || target.starts_with(concat!(env!("CARGO_CRATE_NAME"), "::"))
}

/// Where a line comes from: our file, or the module of a library, whose files have endless paths.
fn caller(target: &str, file: Option<&str>, line: Option<u32>) -> String {
    let place = match file {
        Some(file) if is_ours(target) => file.strip_prefix("src/").unwrap_or(file),
        _ => target,
    };
    match line {
        Some(line) => format!("{place}:{line}"),
        None => place.to_owned(),
    }
}

/// What sled warns about at every start after a crash: blobs that were not part of its last stable
/// write are removed. That is how it recovers, and what is missing then is noticed by our own sums.
fn is_noise(record: &::log::Record<'_>) -> bool {
    record.level() == ::log::Level::Warn && record.target() == "sled::pagecache::blob_io" && {
        let message = record.args().to_string();
        let count = message.strip_prefix("removing ").and_then(|rest| rest.split_once(' '));
        count.is_some_and(|(count, rest)| {
            count.parse::<u64>().is_ok()
                && rest.starts_with("blobs that have a higher lsn than our stable log: ")
        })
    }
}

/// What raft-engine calls corruption at every start after a crash. Whether more is missing than a crash
/// explains is told by the high-water mark.
fn is_torn_end(record: &::log::Record<'_>) -> bool {
    record.target().starts_with("raft_engine")
        && record.args().to_string().starts_with("Truncating log file due to broken ")
}

static LOG_BRIDGE: LogBridge = LogBridge;

/// Takes in what libraries log through the `log` crate.
struct LogBridge;

impl ::log::Log for LogBridge {
    fn enabled(&self, metadata: &::log::Metadata<'_>) -> bool {
        metadata.level() <= ::log::max_level()
    }

    fn log(&self, record: &::log::Record<'_>) {
        if !self.enabled(record.metadata()) || is_noise(record) || is_muted(record.target()) {
            return;
        }
        if is_torn_end(record) {
            tracing::info!(
                "the raft log has an open end, as after a crash: it is read up to there"
            );
            return tracing::debug!(detail = %record.args(), "where the raft log ends");
        }
        let level = match record.level() {
            ::log::Level::Error => LogLevel::Error,
            ::log::Level::Warn => LogLevel::Warn,
            ::log::Level::Info => LogLevel::Info,
            ::log::Level::Debug | ::log::Level::Trace => LogLevel::Debug,
        };
        let caller = caller(record.target(), record.file(), record.line());
        write_line(level, &caller, &record.args().to_string(), &[]);
    }

    fn flush(&self) {}
}
