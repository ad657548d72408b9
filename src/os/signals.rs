//! The signals that end a program, for tools that must clear up before they go, or that are the first
//! process of a container: for that one the kernel does nothing by itself.

use std::future::Future;
use std::io;

use tokio::signal::unix::{SignalKind, signal};

/// Completes when somebody wants the process to end, with the exit code that shells have for that. The
/// end of its terminal is among the reasons. Within a tokio runtime only.
pub fn ending() -> io::Result<impl Future<Output = u8> + Send> {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mut kinds = vec![SignalKind::terminate(), SignalKind::interrupt()];
    // Whoever listens for a signal does not ignore it any more.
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

/// Whether a process ignores SIGHUP, as `nohup` has it, by its status in /proc.
fn ignores_hangup(status: &str) -> bool {
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|set| u64::from_str_radix(set.trim(), 16).ok());
    ignored.is_some_and(|set| set & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hangup_is_ignored_where_nohup_says_so() {
        for (status, ignored) in [
            ("Name:\tx\nSigIgn:\t0000000000001001\nSigCgt:\t0000000000000000\n", true),
            ("Name:\tx\nSigIgn:\t0000000000001000\nSigCgt:\t0000000000000001\n", false),
            ("", false),
        ] {
            assert_eq!(ignores_hangup(status), ignored, "{status}");
        }
    }
}
