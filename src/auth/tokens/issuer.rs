//! The configured issuers, and the choice among them for a token.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use serde::Deserialize;
use serde_json::Value;

use super::keys::KeySet;
use super::refresh::FetchedKeys;
use super::source::KeySource;
use super::token::{Token, TokenError, Validity};
use crate::reload::{Cause, FileError, Sources, with_path};

/// An entry of `issuers` in the auth file.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct IssuerEntry {
    pub(crate) name: String,
    /// By default the `iss` of `token_file`, because the Helm chart cannot know it.
    #[serde(default)]
    issuer: String,
    audience: String,
    jwks_file: Option<PathBuf>,
    jwks_url: Option<String>,
    ca_file: Option<PathBuf>,
    token_file: Option<PathBuf>,
}

pub(crate) struct Issuer {
    pub(crate) entry: IssuerEntry,
    keys: Keys,
}

enum Keys {
    File(Arc<KeySet>),
    Fetched(Arc<FetchedKeys>),
}

impl Issuer {
    /// Paths are relative to `dir`. An unchanged source keeps its keys from `active`.
    pub(crate) fn load(
        mut entry: IssuerEntry,
        sources: &mut Sources,
        dir: &Path,
        active: &[Issuer],
    ) -> Result<Issuer, Cause> {
        if let ("", Some(file), Some(_)) = (&*entry.issuer, &entry.token_file, &entry.jwks_url) {
            let loaded = issuer_of_token(sources, &dir.join(file));
            let previous = active.iter().find(|it| it.entry.jwks_url == entry.jwks_url);
            entry.issuer = sources.recover(loaded, previous.map(|it| it.entry.issuer.clone()))?;
        }
        if entry.name.is_empty() || entry.issuer.is_empty() || entry.audience.is_empty() {
            return Err("name, issuer and audience must not be empty".into());
        }
        let Some(file) = entry.jwks_file.as_ref().map(|file| dir.join(file)) else {
            let source = KeySource {
                issuer: entry.issuer.clone(),
                jwks_url: entry.jwks_url.clone(),
                ca_file: entry.ca_file.as_ref().map(|file| dir.join(file)),
                token_file: entry.token_file.as_ref().map(|file| dir.join(file)),
            };
            source.url()?;
            let kept = active.iter().filter_map(Issuer::fetched).find(|it| it.source == source);
            let keys = kept.cloned().unwrap_or_else(|| Arc::new(FetchedKeys::new(source)));
            return Ok(Issuer { entry, keys: Keys::Fetched(keys) });
        };
        if entry.jwks_url.is_some() || entry.ca_file.is_some() || entry.token_file.is_some() {
            return Err("jwks_file cannot be combined with jwks_url, ca_file or token_file".into());
        }
        let parse = |text: String| KeySet::parse(text.into_bytes()).map_err(with_path(&file));
        let loaded = sources.text(&file).and_then(parse).map(Arc::new);
        let previous = active.iter().find(|it| it.entry.jwks_file == entry.jwks_file);
        let keys = sources.recover(loaded, Some(previous.map(Issuer::keys).unwrap_or_default()))?;
        sources.recover(keys.require_keys().map_err(with_path(&file)), Some(()))?;
        Ok(Issuer { entry, keys: Keys::File(keys) })
    }

    /// Starts fetching the keys, unless they are in a file. The flag is set while that fails.
    pub(crate) fn start(&self, data_dir: &Path) -> Option<Arc<AtomicBool>> {
        Some(self.fetched()?.start(data_dir))
    }

    fn fetched(&self) -> Option<&Arc<FetchedKeys>> {
        if let Keys::Fetched(keys) = &self.keys { Some(keys) } else { None }
    }

    fn keys(&self) -> Arc<KeySet> {
        match &self.keys {
            Keys::File(keys) => Arc::clone(keys),
            Keys::Fetched(keys) => keys.current(),
        }
    }
}

fn issuer_of_token(sources: &mut Sources, file: &Path) -> Result<String, FileError> {
    let text = sources.text(file)?;
    let token = Token::parse(text.trim().as_bytes()).or(Err("not a JWT with iss; set issuer"));
    Ok(token.map_err(with_path(file))?.issuer)
}

/// Returns a valid token's issuer and claims. Waits up to `wait` for a key that is not known yet.
pub(crate) async fn verify<'a>(
    issuers: &'a [Issuer],
    token: &[u8],
    wait: Duration,
) -> Result<(&'a Issuer, Value, Validity), TokenError> {
    let token = Token::parse(token)?;
    // There can be several: many Kubernetes clusters have the same `iss`.
    let named: Vec<_> = issuers.iter().filter(|it| it.entry.issuer == token.issuer).collect();
    let attempt = || {
        let mut error = TokenError::Issuer(token.issuer.clone());
        for issuer in &named {
            match token.verify(&issuer.keys(), &issuer.entry.audience) {
                Ok((claims, validity)) => return Ok((*issuer, claims, validity)),
                Err(err) => error = error.min(err),
            }
        }
        Err(error)
    };
    let fetched: Vec<_> = named.iter().filter_map(|it| it.fetched()).collect();
    let lacks_key = fetched.iter().any(|it| !it.current().has_id(&token.header));
    match attempt() {
        // With an entry for each audience, another entry may have fetched the key first.
        Err(TokenError::UnknownKey | TokenError::KeysUnavailable | TokenError::Audience(_))
            if lacks_key => {}
        // The issuer may have replaced a key without changing its id.
        Err(TokenError::Signature) => {
            for keys in fetched {
                keys.request_refresh();
            }
            return Err(TokenError::Signature);
        }
        result => return result,
    }
    let mut refreshes: FuturesUnordered<_> =
        fetched.iter().map(|it| it.refresh_for(&token.header, wait)).collect();
    let mut are_current = true;
    // Retry after each refresh, so that an entry that hangs does not delay the others.
    loop {
        are_current &= refreshes.next().await == Some(true);
        match attempt() {
            Err(_) if !refreshes.is_empty() => {}
            Err(TokenError::UnknownKey) if !are_current => return Err(TokenError::KeysUnavailable),
            result => return result,
        }
    }
}
