//! Termination signals, for tools that must clean up before they exit or that run as PID 1 of a
//! container, where the kernel applies no default signal action.

use std::io;

use tokio::signal::unix::{SignalKind, signal};

/// Returns a future that resolves on SIGTERM, SIGINT or SIGHUP to the shell's exit code for that
/// signal (128 + its number). Must be called within a tokio runtime.
pub fn ending() -> io::Result<impl Future<Output = u8> + Send> {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mut kinds = vec![SignalKind::terminate(), SignalKind::interrupt()];
    // Installing a handler would override `nohup`.
    if !ignores_hangup(&status) {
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
        futures_util::future::select_all(received).await.0
    })
}

/// Whether `status`, the content of `/proc/self/status`, shows SIGHUP as ignored, as under `nohup`.
fn ignores_hangup(status: &str) -> bool {
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|set| u64::from_str_radix(set.trim(), 16).ok());
    ignored.is_some_and(|set| set & 1 == 1)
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
            assert_eq!(ignores_hangup(status), ignored, "{status}");
        }
    }
}
