//! Progress output while the drill runs.

use std::io::Write as _;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::AbortHandle;

use super::record::Ledger;

/// Prints progress to standard error, unless `--quiet` is set.
#[derive(Debug, Clone, Copy)]
pub(super) struct Progress {
    pub(super) quiet: bool,
}

impl Progress {
    /// Prints a line, unless `--quiet` is set.
    pub(super) fn say(self, line: &str) {
        if !self.quiet {
            Progress::insist(line);
        }
    }

    /// Prints a line even with `--quiet`; for prompts that the operator waits for.
    pub(super) fn insist(line: &str) {
        // A closed standard error must not stop the drill.
        drop(writeln!(std::io::stderr(), "{line}"));
    }

    /// Prints the round's push counts every second, until the returned guard is dropped.
    pub(super) fn follow(self, ledger: &Arc<Ledger>) -> Following {
        let ledger = Arc::clone(ledger);
        let task = tokio::spawn(async move {
            loop {
                tokio::time::sleep(Duration::from_secs(1)).await;
                self.say(&status_line(&ledger));
            }
        });
        Following(task.abort_handle())
    }
}

fn status_line(ledger: &Ledger) -> String {
    let ([acknowledged, failed, unknown], last) = ledger.counts();
    let now = ledger.now();
    format!(
        "  {:4.0} s  acknowledged {acknowledged}, failed {failed}, unknown {unknown}; last success \
         {:.1} s ago",
        now.as_secs_f64(),
        now.saturating_sub(last).as_secs_f64(),
    )
}

/// Stops the periodic progress output when dropped.
pub(super) struct Following(AbortHandle);

impl Drop for Following {
    fn drop(&mut self) {
        self.0.abort();
    }
}
