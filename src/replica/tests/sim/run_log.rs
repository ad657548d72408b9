//! The log of a run: injected faults, interleaved with the replicas' log lines.

use std::sync::{Arc, LazyLock};
use std::{fmt, io};

use parking_lot::Mutex;
use tokio::time::Instant;
use tracing::subscriber::DefaultGuard;
use tracing_subscriber::filter::{FilterFn, filter_fn};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::layer::SubscriberExt as _;

/// With `SIM_OPENRAFT=1`, the log includes openraft's decisions.
static HAS_ENGINE: LazyLock<bool> = LazyLock::new(|| std::env::var_os("SIM_OPENRAFT").is_some());

/// Logs an event of the simulator.
pub(super) fn log_event(what: impl fmt::Display) {
    tracing::info!("## {what}");
}

/// The captured log lines.
#[derive(Clone, Default)]
pub(super) struct RunLog(Arc<Mutex<Vec<u8>>>);

impl RunLog {
    /// Captures this thread's log lines until the guard is dropped.
    pub(super) fn capture(&self) -> DefaultGuard {
        let ours: FilterFn = filter_fn(|metadata| {
            let is_engine = *HAS_ENGINE
                && metadata.is_event()
                && metadata.target().starts_with("openraft::engine");
            is_engine
                || metadata.target().starts_with("quorumgate")
                    && *metadata.level() <= tracing::Level::INFO
        });
        let (lines, start) = (self.clone(), Instant::now());
        let layer = tracing_subscriber::fmt::layer()
            .with_ansi(false)
            .with_target(false)
            .with_level(false)
            .with_timer(Elapsed(start))
            .with_writer(move || lines.clone());
        // Not a per-layer filter: that applies its verdict on an `enabled!` check to the next event.
        tracing::subscriber::set_default(tracing_subscriber::registry().with(ours).with(layer))
    }

    pub(super) fn lines(&self) -> String {
        String::from_utf8_lossy(&self.0.lock()).into_owned()
    }
}

impl io::Write for RunLog {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct Elapsed(Instant);

impl FormatTime for Elapsed {
    fn format_time(&self, out: &mut Writer<'_>) -> fmt::Result {
        write!(out, "{:>6} ms", self.0.elapsed().as_millis())
    }
}

#[test]
fn a_level_check_does_not_hide_the_next_line() {
    // With a second subscriber, the filter is asked, as it is while another thread registers a call site.
    let _other = tracing::Dispatch::new(tracing_subscriber::registry());
    let log = RunLog::default();
    let _capturing = log.capture();
    let is_debug = tracing::enabled!(tracing::Level::DEBUG);
    log_event("next");
    assert!(log.lines().ends_with("## next\n") && !is_debug, "{:?}", log.lines());
}
