//! Fetches an issuer's keys from a URL, or through its discovery document.

use std::path::PathBuf;

use ring::digest::{SHA256, digest};
use serde::Deserialize;

use super::keys::KeySet;
use crate::client::document::{DocumentError, DocumentUrl};
use crate::reload::Cause;

#[derive(Debug, thiserror::Error)]
enum DiscoveryError {
    #[error("the discovery document is not JSON with issuer and jwks_uri; set jwks_url")]
    Syntax,
    #[error("the discovery document is for another issuer: {0:.200}")]
    Issuer(String),
    #[error("the discovery document's jwks_uri does not use HTTPS")]
    Downgrade,
}

#[derive(Deserialize)]
struct Discovery {
    issuer: String,
    jwks_uri: String,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) struct KeySource {
    pub(super) issuer: String,
    pub(super) jwks_url: Option<String>,
    pub(super) ca_file: Option<PathBuf>,
    pub(super) token_file: Option<PathBuf>,
}

impl KeySource {
    /// The URL of the first request.
    pub(super) fn url(&self) -> Result<DocumentUrl, DocumentError> {
        let base = self.issuer.trim_end_matches('/');
        let discovery = format!("{base}/.well-known/openid-configuration");
        DocumentUrl::parse(self.jwks_url.as_ref().unwrap_or(&discovery))
    }

    /// The name of the saved keys in the data directory. No other issuer or URL finds them.
    pub(super) fn file_name(&self) -> String {
        let source = format!("{}\n{}", self.issuer, self.jwks_url.as_deref().unwrap_or_default());
        let hash = digest(&SHA256, source.as_bytes());
        let prefix = hash.as_ref().first_chunk().expect("the hash has 32 bytes");
        format!("JWKS-{:032x}", u128::from_be_bytes(*prefix))
    }

    pub(super) async fn fetch(&self) -> Result<KeySet, Cause> {
        let url = self.url()?;
        let mut document = url.get(self.ca_file.clone(), self.token_file.clone()).await?;
        if self.jwks_url.is_none() {
            let Discovery { issuer, jwks_uri } =
                serde_json::from_slice(&document).or(Err(DiscoveryError::Syntax))?;
            if issuer != self.issuer {
                return Err(DiscoveryError::Issuer(issuer).into());
            }
            let keys_url = DocumentUrl::parse(&jwks_uri)?;
            if url.is_https() && !keys_url.is_https() {
                return Err(DiscoveryError::Downgrade.into());
            }
            // Only the server that the operator has named gets the token.
            let token_file = self.token_file.clone().filter(|_| keys_url.has_server_of(&url));
            document = keys_url.get(self.ca_file.clone(), token_file).await?;
        }
        Ok(KeySet::parse(document)?)
    }
}
