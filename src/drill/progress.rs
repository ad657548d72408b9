//! Progress output while the drill runs.

use std::io::Write as _;
use std::sync::Arc;
use std::time::Duration;

use tokio_util::task::AbortOnDropHandle;

use super::record::Ledger;

/// Prints progress to standard error, unless `--quiet` is set.
#[derive(Debug, Clone, Copy)]
pub(super) struct Progress {
    pub(super) quiet: bool,
}

impl Progress {
    /// Prints a line, unless `--quiet` is set.
    pub(super) fn print(self, line: &str) {
        if !self.quiet {
            Progress::prompt(line);
        }
    }

    /// Prints a line even with `--quiet`; for prompts that the operator waits for.
    pub(super) fn prompt(line: &str) {
        // A closed standard error must not stop the drill.
        drop(writeln!(std::io::stderr(), "{line}"));
    }

    /// Prints the round's push counts every second, until the returned guard is dropped.
    pub(super) fn print_periodically(self, ledger: &Arc<Ledger>) -> AbortOnDropHandle<()> {
        let ledger = Arc::clone(ledger);
        AbortOnDropHandle::new(tokio::spawn(async move {
            loop {
                tokio::time::sleep(Duration::from_secs(1)).await;
                self.print(&ledger.status_line());
            }
        }))
    }
}
