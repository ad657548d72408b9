//! Logging to standard error, in logfmt or JSON, with the same keys as Prometheus.
//!
//! This crate logs at the configured level. Libraries, whether they use `tracing` or `log`, are
//! limited to warnings and errors.

mod line;
#[cfg(test)]
mod tests;
mod writer;

use std::sync::OnceLock;

use line::Fields;
pub(super) use line::{Line, Value};
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, Layer, SubscriberExt as _};
use tracing_subscriber::registry::LookupSpan;
pub(crate) use writer::flush;
pub(super) use writer::lines_dropped;

use super::BuildInfo;
use super::trace::{self, Span};
use crate::time::clock::Clock;

/// Logging settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LogConfig {
    /// The minimum severity that is logged.
    pub(crate) level: LogLevel,
    /// The output format.
    pub(crate) format: LogFormat,
}

/// Log severity, in ascending order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LogLevel {
    /// Details for troubleshooting.
    Debug,
    /// Normal events that may interest the operator.
    Info,
    /// An unexpected event that did not stop the process.
    Warn,
    /// A failure that needs the operator's attention.
    Error,
}

impl LogLevel {
    const ALL: [LogLevel; 4] = [LogLevel::Debug, LogLevel::Info, LogLevel::Warn, LogLevel::Error];

    /// The name on the command line and in a log line.
    pub(crate) fn name(self) -> &'static str {
        match self {
            LogLevel::Debug => "debug",
            LogLevel::Info => "info",
            LogLevel::Warn => "warn",
            LogLevel::Error => "error",
        }
    }

    /// Parses a level name.
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|level| level.name() == name)
    }

    fn from_tracing(level: tracing::Level) -> Self {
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

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LogFormat {
    /// `key=value` pairs.
    Logfmt,
    /// One JSON object.
    Json,
}

impl LogFormat {
    /// The name on the command line.
    pub(crate) fn name(self) -> &'static str {
        match self {
            LogFormat::Logfmt => "logfmt",
            LogFormat::Json => "json",
        }
    }

    /// Parses a format name.
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        [LogFormat::Logfmt, LogFormat::Json].into_iter().find(|format| format.name() == name)
    }
}

/// The configured format, for lines that bypass `tracing`: panics and the `log` crate.
static FORMAT: OnceLock<LogFormat> = OnceLock::new();

static MUTE_LIBRARIES: OnceLock<fn() -> bool> = OnceLock::new();

/// Suppresses log lines from libraries while `condition` returns true. Use it for a failure that
/// the process reports itself, and whose consequences libraries would log repeatedly.
pub(crate) fn mute_libraries_while(condition: fn() -> bool) {
    MUTE_LIBRARIES.get_or_init(|| condition);
}

fn is_muted(target: &str) -> bool {
    !is_crate_target(target) && MUTE_LIBRARIES.get().is_some_and(|condition| condition())
}

/// Initializes logging for the process. Later calls have no effect.
pub(crate) fn init(config: &LogConfig) {
    install(config, subscriber(config, writer::push));
}

/// Initializes logging, with the version as the first line, and trace export if `OTEL_*` variables
/// enable it. Invalid variables do not prevent startup, because platforms set them for every workload.
pub(crate) fn init_with_traces(config: &LogConfig, new_transport: trace::NewTransport) {
    let mut variables = trace::Variables::from_environment();
    let log_version = || {
        let BuildInfo { version, revision, .. } = BuildInfo::current();
        tracing::info!(version, revision, "starting quorumgate");
    };
    match trace::start(&mut variables, new_transport) {
        Ok(None) => {
            init(config);
            log_version();
        }
        Ok(Some((layer, endpoint))) => {
            install(config, subscriber(config, writer::push).with(layer));
            log_version();
            tracing::info!(to = endpoint, "exporting traces");
        }
        Err(err) => {
            init(config);
            log_version();
            tracing::error!(%err, "tracing disabled: cannot start the exporter");
        }
    }
    for trace::Ignored { variable, reason } in variables.ignored {
        tracing::warn!(variable, reason, "ignoring an OpenTelemetry setting");
    }
}

fn install(config: &LogConfig, subscriber: impl tracing::Subscriber + Send + Sync) {
    let LogConfig { level, format } = *config;
    if FORMAT.set(format).is_err() {
        return;
    }
    // Without the thread, lines are written synchronously.
    writer::start().unwrap_or(());
    tracing::subscriber::set_global_default(subscriber).unwrap_or(());
    if ::log::set_logger(&LogBridge).is_ok() {
        ::log::set_max_level(match level {
            LogLevel::Error => ::log::LevelFilter::Error,
            LogLevel::Debug | LogLevel::Info | LogLevel::Warn => ::log::LevelFilter::Warn,
        });
    }
}

/// Logs a line without going through `tracing`.
pub(super) fn write_line(
    level: LogLevel,
    caller: &str,
    message: &str,
    fields: &[(&str, Value<'_>)],
) {
    let format = FORMAT.get().copied().unwrap_or(LogFormat::Logfmt);
    let mut line = Line::new(format, Clock::System.now(), level, caller, message);
    for (key, value) in fields {
        line.field(key, *value);
    }
    writer::push(line.finish().into_bytes());
}

/// The `tracing` target prefix of this crate's events.
const CRATE_TARGET: &str = env!("CARGO_CRATE_NAME");

fn subscriber<W>(
    config: &LogConfig,
    writer: W,
) -> impl tracing::Subscriber + for<'a> LookupSpan<'a> + Send + Sync + use<W>
where
    W: Fn(Vec<u8>) + Send + Sync + 'static,
{
    let library_level = config.level.max(LogLevel::Warn);
    // openraft warns on every failed attempt to reach a peer; this crate reports the outage once.
    let debugging = config.level == LogLevel::Debug;
    let openraft = if debugging { LogLevel::Warn } else { LogLevel::Error };
    let filter = Targets::new()
        .with_default(library_level.filter())
        .with_target("openraft", openraft.filter())
        .with_target(CRATE_TARGET, config.level.filter());
    tracing_subscriber::registry().with(filter).with(Lines(config.format, writer))
}

/// Writes `tracing` events as Prometheus-style log lines.
struct Lines<W>(LogFormat, W);

impl<S: tracing::Subscriber, W: Fn(Vec<u8>) + 'static> Layer<S> for Lines<W> {
    fn on_event(&self, event: &tracing::Event<'_>, _: Context<'_, S>) {
        let metadata = event.metadata();
        if is_muted(metadata.target()) {
            return;
        }
        let mut fields = Fields::default();
        event.record(&mut fields);
        let caller = caller(metadata.target(), metadata.file(), metadata.line());
        let level = LogLevel::from_tracing(*metadata.level());
        let mut line = Line::new(self.0, Clock::System.now(), level, &caller, &fields.message);
        for (key, text, bare) in &fields.rest {
            line.field(key, if *bare { Value::Bare(text) } else { Value::Text(text) });
        }
        if let Some((trace, span)) = Span::current().context().ids() {
            line.field("trace_id", Value::Text(&trace));
            line.field("span_id", Value::Text(&span));
        }
        (self.1)(line.finish().into_bytes());
    }
}

fn is_crate_target(target: &str) -> bool {
    target == CRATE_TARGET || target.starts_with(concat!(env!("CARGO_CRATE_NAME"), "::"))
}

/// The `caller` field: the source file for this crate, or the module for a library (shorter).
fn caller(target: &str, file: Option<&str>, line: Option<u32>) -> String {
    let location = match file {
        Some(file) if is_crate_target(target) => file.strip_prefix("src/").unwrap_or(file),
        _ => target,
    };
    match line {
        Some(line) => format!("{location}:{line}"),
        None => location.to_owned(),
    }
}

/// Matches a warning that sled logs on every start after a crash, when it removes blobs newer than
/// its last stable write. That is normal recovery, and our checksums detect any missing data.
fn is_sled_noise(record: &::log::Record<'_>) -> bool {
    record.level() == ::log::Level::Warn && record.target() == "sled::pagecache::blob_io" && {
        let message = record.args().to_string();
        let count = message.strip_prefix("removing ").and_then(|rest| rest.split_once(' '));
        count.is_some_and(|(count, rest)| {
            count.parse::<u64>().is_ok()
                && rest.starts_with("blobs that have a higher lsn than our stable log: ")
        })
    }
}

/// Matches raft-engine's report of a torn last write, which it calls corruption after any crash.
/// The high-water mark detects whether more is missing than a crash explains.
fn is_torn_tail_report(record: &::log::Record<'_>) -> bool {
    record.target().starts_with("raft_engine")
        && record.args().to_string().starts_with("Truncating log file due to broken ")
}

/// Forwards records from the `log` crate to our output.
struct LogBridge;

impl ::log::Log for LogBridge {
    fn enabled(&self, metadata: &::log::Metadata<'_>) -> bool {
        metadata.level() <= ::log::max_level()
    }

    fn log(&self, record: &::log::Record<'_>) {
        if !self.enabled(record.metadata()) || is_sled_noise(record) || is_muted(record.target()) {
            return;
        }
        if is_torn_tail_report(record) {
            tracing::info!("discarding the incomplete tail of the Raft log; normal after a crash");
            return tracing::debug!(detail = %record.args(), "Raft log tail truncated");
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
