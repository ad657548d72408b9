//! TLS, authentication, authorization and rate limiting on the web port.
//!
//! Access is decided from the request head alone, before the request takes a concurrency slot or
//! its body is read; only the jobs of an OTLP export are checked later. Without either configuration
//! file, only `origins` and `cross_site` are used.
//!
//! This module must never store or log a password or token, or trust an unverified certificate name.

mod auth_file;
mod authorization;
mod bucket;
mod check;
mod claims;
mod cross_site;
pub(crate) mod denial;
mod handshake;
mod hash;
mod jwt;
mod origins;
mod passwords;
mod principal;
mod rights;
mod rule;
mod scope;
pub(crate) mod tokens;
mod web_file;

use std::path::PathBuf;
use std::sync::Arc;

use self::auth_file::{AuthFile, Credential};
use self::bucket::{Rate, TokenBucket};
use self::handshake::TlsInfo;
use self::passwords::PasswordVerifier;
use self::web_file::WebFile;
use crate::reload::Reloaded;
use crate::telemetry::Metrics;

pub(crate) use self::check::has_certificate;
pub(crate) use self::cross_site::{AllowedOrigin, is_cross_site_write};
pub(crate) use self::origins::Origins;
pub(crate) use self::principal::{Caller, Principal};
pub(crate) use self::rights::{RequiredAccess, Verb};
pub(crate) use self::scope::ReadScope;

/// Enforces `--web.config.file` and `--auth.config.file`.
pub(crate) struct AccessGuard {
    web: Option<Reloaded<WebFile>>,
    auth: Option<Reloaded<AuthFile>>,
    passwords: PasswordVerifier,
    /// The `rate_limit` of the web configuration at startup.
    requests: Option<TokenBucket>,
}

impl std::fmt::Debug for AccessGuard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AccessGuard").finish_non_exhaustive()
    }
}

impl AccessGuard {
    /// Loads the files and watches the web file. Returns `None` if neither is configured.
    pub(crate) fn open(
        web: Option<PathBuf>,
        auth: Option<PathBuf>,
        metrics: &Metrics,
    ) -> Result<Option<Arc<AccessGuard>>, String> {
        if web.is_none() && auth.is_none() {
            return Ok(None);
        }
        let has_rules = auth.is_some();
        let web = web.map(|path| {
            Reloaded::open("web", move |sources, active| {
                WebFile::load(sources, &path, has_rules, active)
            })
        });
        let web = web.transpose().map_err(|err| format!("{err} (--web.config.file)"))?;
        let auth = auth.map(|path| {
            Reloaded::open("auth", move |sources, active| AuthFile::load(sources, &path, active))
        });
        let auth = auth.transpose().map_err(|err| format!("{err} (--auth.config.file)"))?;
        let rate = current(web.as_ref()).rate;
        if let Some(web) = &web {
            web.watch(metrics, move |file, metrics| report_web_config(file, rate, metrics));
        }
        // Export each counter at 0, or `increase()` would miss its first increment.
        for reason in denial::REASONS {
            metrics.count_denials(reason, 0);
        }
        let requests = rate.map(TokenBucket::full);
        let passwords = PasswordVerifier::new();
        Ok(Some(Arc::new(AccessGuard { web, auth, passwords, requests })))
    }

    /// Watches the auth file and fetches its issuers' keys. `data_dir` must be locked.
    pub(crate) fn watch_auth_file(&self, data_dir: PathBuf, metrics: &Metrics) {
        let Some(auth) = &self.auth else { return };
        let web = self.web.clone();
        let runtime = tokio::runtime::Handle::current();
        auth.watch(metrics, move |file, metrics| {
            let _entered = runtime.enter();
            file.issuers.start(&data_dir, metrics);
            warn_of_unusable_credentials(file, &current(web.as_ref()));
            for (principal, filter) in &file.token_filters {
                filter.warn_if_misleading(principal);
            }
            for (number, rule) in &file.rules {
                rule.warn_if_misleading(*number);
            }
        });
    }

    /// Whether a client without credentials lacks any permission.
    pub(crate) fn requires_credentials(&self) -> bool {
        let web = self.web();
        let is_public = |auth: &AuthFile, verb| {
            auth.public.iter().any(|it| it.verbs.contains(&verb) && it.scope.is_everything())
        };
        let verbs = [Verb::Push, Verb::Delete, Verb::Read, Verb::Admin];
        web.tls.as_ref().is_some_and(|it| it.authenticates_clients())
            || self.auth.as_ref().map(Reloaded::current).map_or(!web.users.is_empty(), |auth| {
                !verbs.into_iter().all(|verb| is_public(&auth, verb))
            })
    }

    /// Whether TLS is enabled. A reload cannot change this.
    pub(crate) fn has_tls(&self) -> bool {
        self.web().tls.is_some()
    }

    fn web(&self) -> Arc<WebFile> {
        current(self.web.as_ref())
    }
}

fn current(web: Option<&Reloaded<WebFile>>) -> Arc<WebFile> {
    web.map(Reloaded::current).unwrap_or_default()
}

/// Logs a newly loaded web configuration, and exports its certificates' expiry times as metrics.
fn report_web_config(file: &WebFile, rate: Option<Rate>, metrics: &Metrics) {
    let tls = file.tls.is_some();
    let users = file.user_count();
    tracing::info!(tls, users, rate_limit = rate.is_some(), "loaded the web configuration");
    if file.rate != rate {
        tracing::warn!("rate_limit has changed; restart to apply it");
    }
    let Some(tls) = &file.tls else { return };
    metrics.set_certificate_expiry("web", tls.certificate_expiry);
    metrics.set_certificate_expiry("web_client_ca", tls.client_ca_expiry);
    for warning in &tls.warnings {
        tracing::warn!(
            err = warning,
            "tls_server_config has an ineffective setting; continuing, check --web.config.file"
        );
    }
}

/// Warns about credentials that cannot work. Not errors: the two files are not updated atomically.
fn warn_of_unusable_credentials(file: &AuthFile, web: &WebFile) {
    let verifies = web.tls.as_ref().is_some_and(|tls| tls.verifies_clients);
    for (credential, Caller { principal, .. }) in &file.callers {
        match credential {
            Credential::User(user) if !web.users.contains_key(user) => {
                tracing::warn!(
                    %principal,
                    user,
                    "a principal's user is not in --web.config.file; add it to basic_auth_users"
                );
            }
            Credential::Certificate(name) if !verifies => {
                tracing::warn!(
                    %principal,
                    name,
                    "a principal has a certificate, but --web.config.file verifies no client \
                     certificate; set client_ca_file and client_auth_type: VerifyClientCertIfGiven"
                );
            }
            _ => {}
        }
    }
}
