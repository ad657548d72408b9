//! TLS, authentication, authorization and rate limiting on the client port.
//!
//! Access is decided from the request head alone, before the request takes a concurrency slot or
//! its body is read. Without either configuration file, none of this code runs.
//!
//! This module must never store or log a password or token, or trust an unverified certificate name.

mod auth_file;
mod bucket;
mod check;
mod cross_site;
mod handshake;
mod hash;
mod passwords;
mod principal;
mod rights;
mod web_file;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use self::auth_file::{AuthFile, Proof};
use self::bucket::{Bucket, Rate};
pub(crate) use self::check::has_certificate;
pub(crate) use self::handshake::Secured;
use self::passwords::Passwords;
pub(crate) use self::principal::{Caller, Principal};
pub(crate) use self::rights::{Need, Verb};
use self::web_file::WebFile;
use crate::http::answer::denial;
use crate::limits::{HANDSHAKE_WARNING_INTERVAL, HANDSHAKE_WARNINGS_MAX};
use crate::reload::{Reloaded, Sources, Verdict};
use crate::telemetry::Metrics;

/// Enforces `--web.config.file` and `--auth.config.file`.
pub(crate) struct Guard {
    web: Option<Reloaded<WebFile>>,
    auth: Option<Reloaded<AuthFile>>,
    passwords: Passwords,
    requests: Option<Bucket>,
    /// Rate limit for log lines about failed handshakes, which any client can cause.
    warnings: Bucket,
}

impl std::fmt::Debug for Guard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Guard").finish_non_exhaustive()
    }
}

impl Guard {
    /// Loads the files and watches them for changes. Returns `None` if neither is configured.
    pub(crate) fn open(
        web: Option<PathBuf>,
        auth: Option<PathBuf>,
        metrics: &Metrics,
    ) -> Result<Option<Arc<Guard>>, String> {
        if web.is_none() && auth.is_none() {
            return Ok(None);
        }
        let web = web.map(|path| open("web", path, WebFile::load, WebFile::judge)).transpose()?;
        let auth =
            auth.map(|path| open("auth", path, AuthFile::load, AuthFile::judge)).transpose()?;
        let rate = current(web.as_ref()).rate;
        if let Some(web) = &web {
            web.watch_and(metrics, move |file, metrics| report_web_config(file, rate, metrics));
        }
        if let Some(auth) = &auth {
            let web = web.clone();
            auth.watch_and(metrics, move |file, _| {
                warn_of_unusable_credentials(file, &current(web.as_ref()));
            });
        }
        // Export each counter at 0, or `increase()` would miss its first increment.
        for reason in denial::REASONS {
            metrics.count_denials(reason, 0);
        }
        let warnings = Rate { interval: HANDSHAKE_WARNING_INTERVAL, burst: HANDSHAKE_WARNINGS_MAX };
        let (requests, warnings) = (rate.map(Bucket::full), Bucket::full(warnings));
        Ok(Some(Arc::new(Guard { web, auth, passwords: Passwords::new(), requests, warnings })))
    }

    /// Whether TLS is enabled. A reload cannot change this.
    pub(super) fn has_tls(&self) -> bool {
        self.web().tls.is_some()
    }

    fn web(&self) -> Arc<WebFile> {
        current(self.web.as_ref())
    }
}

fn current(web: Option<&Reloaded<WebFile>>) -> Arc<WebFile> {
    web.map(Reloaded::current).unwrap_or_default()
}

fn open<T: Send + Sync + 'static>(
    name: &'static str,
    path: PathBuf,
    load: fn(&mut Sources, &Path) -> Result<T, String>,
    judge: fn(&T, &T) -> Verdict,
) -> Result<Reloaded<T>, String> {
    Reloaded::open_judged(name, move |sources| load(sources, &path), judge)
        .map_err(|why| format!("{why} (--{name}.config.file)"))
}

/// Logs a newly loaded web configuration, and exports when its certificates expire.
fn report_web_config(file: &WebFile, rate: Option<Rate>, metrics: &Metrics) {
    tracing::info!(
        tls = file.tls.is_some(),
        users = file.users.len(),
        rate_limit = rate.is_some(),
        "loaded the web configuration"
    );
    if file.rate != rate {
        tracing::warn!("rate_limit has changed; restart to apply it");
    }
    let Some(tls) = &file.tls else { return };
    metrics.set_certificate_end("web", tls.certificate_end);
    metrics.set_certificate_end("web_client_ca", tls.client_ca_end);
    for warning in &tls.warnings {
        tracing::warn!("tls_server_config: {warning}");
    }
}

/// Warns about credentials that cannot work. Not errors: the two files are not updated atomically.
fn warn_of_unusable_credentials(file: &AuthFile, web: &WebFile) {
    let verifies = web.tls.as_ref().is_some_and(|tls| tls.verifies_clients);
    for (credential, Caller { principal, .. }) in &file.callers {
        match credential {
            Proof::User(user) if !web.users.contains_key(user) => {
                tracing::warn!(%principal, user, "a principal's user is not in --web.config.file");
            }
            Proof::Certificate(name) if !verifies => {
                tracing::warn!(%principal, name, "a principal has a certificate, but --web.config.file verifies no client certificate");
            }
            _ => {}
        }
    }
}
