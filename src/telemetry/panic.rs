//! Aborts the process on a panic, because a thread that dies midway leaves inconsistent state.

use super::log::{LogLevel, Value, flush, write_line};

/// How tokio ends a task that was blocking when the runtime stopped, and then polls a timer.
const RUNTIME_STOPPED: &str = "A Tokio 1.x context was found, but it is being shutdown.";

/// Installs a hook that logs a panic as one error line and aborts the process.
///
/// While `tolerated` returns true, a panic is logged at debug level and unwinds instead: some
/// libraries panic on corrupt files, and the code that opens such files catches the panic.
pub(crate) fn install_panic_hook(tolerated: fn() -> bool) {
    std::panic::set_hook(Box::new(move |info| {
        let message = info.payload_as_str().unwrap_or("panic without a message");
        let (location, line) = info.location().map_or(("unknown", 0), |at| (at.file(), at.line()));
        if tolerated() || message == RUNTIME_STOPPED {
            tracing::debug!(panic = message, file = location, line, "panic tolerated");
            return;
        }
        // Flush earlier lines first, and bypass `tracing`, which may be what panicked.
        flush();
        let location = format!("{}:{line}", location.strip_prefix("src/").unwrap_or(location));
        let thread = std::thread::current();
        let thread = Value::Text(thread.name().unwrap_or("unnamed"));
        let fields = [("panic", Value::Text(message)), ("thread", thread)];
        let summary = "broken invariant, aborting; report this bug";
        write_line(LogLevel::Error, &location, summary, &fields);
        flush();
        std::process::abort();
    }));
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    const ROLE: &str = "QUORUMGATE_TEST_PANIC";

    /// A no-op unless the next test runs it as a subprocess.
    #[test]
    fn child() {
        match std::env::var(ROLE).as_deref() {
            Ok("abort") => super::install_panic_hook(|| false),
            Ok("tolerate") => super::install_panic_hook(|| true),
            _ => return,
        }
        let caught = std::panic::catch_unwind(|| panic!("two\nlines"));
        assert!(caught.is_err());
    }

    #[test]
    fn the_panic_of_a_timer_in_a_stopped_runtime_is_recognised() {
        use futures_util::FutureExt as _;
        let handle = tokio::runtime::Runtime::new().unwrap().handle().clone();
        let _entered = handle.enter();
        let poll = || tokio::time::sleep(std::time::Duration::from_secs(1)).now_or_never();
        let panic = std::panic::catch_unwind(poll).unwrap_err();
        assert_eq!(panic.downcast_ref::<String>().unwrap(), super::RUNTIME_STOPPED);
    }

    #[test]
    fn aborts_after_one_line_unless_tolerated() {
        let run = |role: &str| {
            Command::new(std::env::current_exe().unwrap())
                .args(["--exact", "telemetry::panic::tests::child", "--nocapture"])
                .env(ROLE, role)
                .output()
                .unwrap()
        };
        let aborted = run("abort");
        assert!(!aborted.status.success());
        let stderr = String::from_utf8(aborted.stderr).unwrap();
        let line = stderr.lines().find(|line| line.starts_with("ts=")).unwrap_or_else(|| {
            panic!("no log line in {stderr:?}");
        });
        assert!(line.contains(" level=error caller=telemetry/panic.rs:"), "{line}");
        assert!(line.contains(r#" panic="two\nlines" thread="#), "{line}");

        let tolerated = run("tolerate");
        assert!(tolerated.status.success(), "{tolerated:?}");
        assert!(!String::from_utf8_lossy(&tolerated.stderr).contains("level=error"));
    }
}
