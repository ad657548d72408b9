//! Termination signals, for tools that must clean up before they exit or that run as PID 1 of a
//! container, where the kernel applies no default signal action.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::signal::unix::{SignalKind, signal};

static IS_DAEMON: AtomicBool = AtomicBool::new(false);

/// Makes [`ending`] resolve to 0, for a command whose normal end is a signal.
pub(crate) fn run_as_daemon() {
    IS_DAEMON.store(true, Ordering::Relaxed);
}

/// Returns a future that resolves on SIGTERM, SIGINT or SIGHUP to the shell's exit code for that
/// signal (128 + its number). Must be called within a tokio runtime.
pub(crate) fn ending() -> io::Result<impl Future<Output = u8> + Send> {
    let mut kinds = vec![SignalKind::terminate(), SignalKind::interrupt()];
    // Installing a handler would override `nohup`.
    if !Ignored::read().contains(SignalKind::hangup().as_raw_value()) {
        kinds.push(SignalKind::hangup());
    }
    let signals = kinds.into_iter().map(|kind| Ok((kind, signal(kind)?)));
    let mut signals = signals.collect::<io::Result<Vec<_>>>()?;
    Ok(async move {
        let received = signals.iter_mut().map(|(kind, signal)| {
            Box::pin(async move {
                signal.recv().await;
                u8::try_from(128 + kind.as_raw_value()).unwrap_or(u8::MAX)
            })
        });
        let code = futures_util::future::select_all(received).await.0;
        if IS_DAEMON.load(Ordering::Relaxed) { 0 } else { code }
    })
}

/// The signals that this process ignores, such as SIGHUP under `nohup`.
pub(crate) struct Ignored(u128);

impl Ignored {
    /// The current set; empty without `/proc`.
    pub(crate) fn read() -> Ignored {
        Ignored::parse(&std::fs::read_to_string("/proc/self/status").unwrap_or_default())
    }

    fn parse(status: &str) -> Ignored {
        let set = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
        Ignored(set.and_then(|set| u128::from_str_radix(set.trim(), 16).ok()).unwrap_or(0))
    }

    pub(crate) fn contains(&self, signal: i32) -> bool {
        (self.0 >> (signal - 1)) & 1 == 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_an_ignored_sighup() {
        for (status, ignored) in [
            ("Name:\tx\nSigIgn:\t0000000000001001\nSigCgt:\t0000000000000000\n", true),
            ("Name:\tx\nSigIgn:\t0000000000001000\nSigCgt:\t0000000000000001\n", false),
            ("", false),
        ] {
            assert_eq!(Ignored::parse(status).contains(1), ignored, "{status}");
        }
    }
}
