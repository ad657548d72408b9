//! Turns JSON Web Tokens into callers, and caches the result for each version of the auth file.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::RwLock;
use serde_json::Value;

use super::principal::Caller;
use super::tokens::{Issuer, TokenError, Validity, verify};
use crate::memory;
use crate::reload::{FileError, Sources, with_path};
use crate::telemetry::Metrics;

pub(super) use super::tokens::IssuerEntry;

/// The bytes of the cached tokens: about 10,000. What is kept of a token grows with its claims.
const CACHED_BYTES_MAX: usize = 10 << 20;

#[derive(Default)]
pub(super) struct Issuers {
    all: Vec<Issuer>,
    /// By the SHA-256 of the token.
    verified: RwLock<BTreeMap<Vec<u8>, (Caller, Validity)>>,
    verified_bytes: AtomicUsize,
}

impl Issuers {
    /// Loads the issuers of the auth file at `path`. A reload leaves out invalid entries.
    pub(super) fn load(
        entries: Vec<IssuerEntry>,
        sources: &mut Sources,
        path: &Path,
        active: Option<&Issuers>,
    ) -> Result<Issuers, FileError> {
        let active = active.map_or(&[][..], |it| &it.all);
        let mut all = Vec::<Issuer>::new();
        for entry in entries {
            let name = entry.name.clone();
            let loaded = if all.iter().any(|it| it.entry.name == name) {
                Err("the name is duplicate".into())
            } else {
                Issuer::load(entry, sources, path.parent().unwrap_or(path), active)
            };
            let loaded = loaded.map_err(|why| with_path(path)(format!("issuer {name:?}: {why}")));
            sources.recover(loaded.map(|issuer| all.push(issuer)), Some(()))?;
        }
        Ok(Issuers { all, ..Issuers::default() })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Starts fetching the keys of new issuers.
    pub(super) fn start(&self, data_dir: &Path, metrics: &Metrics) {
        let start = |issuer: &Issuer| Some((issuer.entry.name.clone(), issuer.start(data_dir)?));
        metrics.set_issuers(self.all.iter().filter_map(start).collect());
    }

    /// `resolve` gets the issuer's name and the claims of a valid token that is not cached.
    pub(super) async fn identify(
        &self,
        token: &[u8],
        hash: Vec<u8>,
        wait: Duration,
        resolve: impl FnOnce(&str, &Value) -> Caller,
    ) -> Result<Caller, TokenError> {
        if let Some((caller, validity)) = self.verified.read().get(&hash)
            && validity.holds()
        {
            return Ok(caller.clone());
        }
        let (issuer, claims, validity) = Box::pin(verify(&self.all, token, wait)).await?;
        let caller = resolve(&issuer.entry.name, &claims);
        let mut verified = self.verified.write();
        let bytes = self.verified_bytes.fetch_add(token.len(), Ordering::Relaxed);
        if bytes > memory::limit().share(128, CACHED_BYTES_MAX) {
            self.verified_bytes.store(token.len(), Ordering::Relaxed);
            verified.clear();
        }
        verified.insert(hash, (caller.clone(), validity));
        Ok(caller)
    }
}
