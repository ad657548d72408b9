//! Who gets in at the client port, and who may do what.
//!
//! What it promises: a request is judged by its head alone, before it takes a place or a byte of its
//! body is asked for; without the two files there is no guard, and nothing here runs.
//!
//! What it must never do: keep or show a password or a token, or believe a name that no CA vouches for.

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

/// `--web.config.file` and `--auth.config.file` at work.
pub(crate) struct Guard {
    web: Option<Reloaded<WebFile>>,
    auth: Option<Reloaded<AuthFile>>,
    passwords: Passwords,
    requests: Option<Bucket>,
    /// Lines in the log about handshakes, which anybody can make fail.
    warnings: Bucket,
}

impl std::fmt::Debug for Guard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Guard").finish_non_exhaustive()
    }
}

impl Guard {
    /// Reads the files and follows them; nothing if neither is given.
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
            web.watch_and(metrics, move |file, metrics| tell_of_web(file, rate, metrics));
        }
        if let Some(auth) = &auth {
            let web = web.clone();
            auth.watch_and(metrics, move |file, _| tell_of_auth(file, &current(web.as_ref())));
        }
        // A counter that began with its first case would hide that one from `increase`.
        for reason in denial::REASONS {
            metrics.count_denials(reason, 0);
        }
        let warnings = Rate { interval: HANDSHAKE_WARNING_INTERVAL, burst: HANDSHAKE_WARNINGS_MAX };
        let (requests, warnings) = (rate.map(Bucket::full), Bucket::full(warnings));
        Ok(Some(Arc::new(Guard { web, auth, passwords: Passwords::new(), requests, warnings })))
    }

    /// The same for as long as the process runs.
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

fn tell_of_web(file: &WebFile, rate: Option<Rate>, metrics: &Metrics) {
    tracing::info!(
        tls = file.tls.is_some(),
        users = file.users.len(),
        rate_limit = rate.is_some(),
        "the web configuration is in force"
    );
    if file.rate != rate {
        tracing::warn!("a change of rate_limit counts from the next start");
    }
    let Some(tls) = &file.tls else { return };
    metrics.set_certificate_end("web", tls.certificate_end);
    metrics.set_certificate_end("web_client_ca", tls.client_ca_end);
    for warning in &tls.warnings {
        tracing::warn!("tls_server_config: {warning}");
    }
}

/// No errors, since the two files change one after the other.
fn tell_of_auth(file: &AuthFile, web: &WebFile) {
    let verifies = web.tls.as_ref().is_some_and(|tls| tls.verifies_clients);
    for (proof, Caller { principal, .. }) in &file.callers {
        match proof {
            Proof::User(user) if !web.users.contains_key(user) => {
                tracing::warn!(%principal, user, "--web.config.file has no such user");
            }
            Proof::Certificate(name) if !verifies => {
                tracing::warn!(%principal, name, "--web.config.file verifies no client certificate");
            }
            _ => {}
        }
    }
}
