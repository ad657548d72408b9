//! Starts the audit log.

use tokio::signal::unix::{SignalKind, signal};

use super::Error;
use crate::telemetry::{AuditConfig, audit};

/// Opens the audit log, if configured, and reopens it on SIGHUP, which otherwise kills the process.
pub(super) fn start(config: &AuditConfig, replica: String) -> Result<(), Error> {
    if config.log.is_empty() {
        return Ok(());
    }
    let failed = |source| Error::Audit { path: config.log.clone(), source };
    let mut hangups = signal(SignalKind::hangup()).map_err(failed)?;
    tokio::task::block_in_place(|| audit::open(config, replica)).map_err(failed)?;
    drop(tokio::spawn(async move {
        while hangups.recv().await.is_some() {
            audit::reopen();
            tracing::info!("received SIGHUP: reopening the audit log");
        }
    }));
    Ok(())
}
