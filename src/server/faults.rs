//! The faults of `--cluster.enable-faults`. They use no signals, which PID 1 cannot send to itself.

use std::time::{Duration, Instant};

use tokio::runtime::Handle;

use crate::limits::SILENCE_MAX;
use crate::telemetry;

/// What a shell reports after SIGKILL.
const EXIT_CODE: i32 = 137;

/// Stops all asynchronous work for the time `silence`, or else exits. As in a frozen process, the
/// kernel keeps connections open meanwhile, and accepts new ones.
#[expect(clippy::exit, reason = "a crash skips the shutdown")]
pub(super) fn inject(silence: Option<Duration>) {
    let runtime = Handle::current();
    // Not from a worker, which would keep one of the tasks for itself.
    tokio::task::spawn_blocking(move || {
        if let Some(time) = silence {
            tracing::warn!(seconds = time.as_secs_f64(), "falling silent for a drill");
        } else {
            tracing::warn!("exiting for a drill");
        }
        let end = Instant::now() + silence.unwrap_or(SILENCE_MAX);
        for _ in 0..runtime.metrics().num_workers() {
            runtime.spawn(async move { std::thread::sleep(end - Instant::now()) });
        }
        // The replica is already silent, so a slow log cannot delay the fault.
        if silence.is_none() {
            telemetry::flush_audit_log();
            telemetry::flush();
            std::process::exit(EXIT_CODE);
        }
    });
}
