//! Parses one token, and checks its signature and claims.

use std::sync::{Arc, Weak};

use jsonwebtoken::dangerous::insecure_decode_claims;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{AlgorithmFamily, Header, Validation, decode, decode_header};
use serde_json::Value;

use super::crypto::PROVIDER;
use super::keys::KeySet;
use crate::time::clock::Clock;

const TOKEN_BYTES_MAX: usize = 16 << 10;
const LEEWAY_SECONDS: u32 = 30;
/// Limits the cost of a token without a key id.
const KEYS_TRIED_MAX: usize = 8;

/// Why a token is not accepted. If several issuer entries reject it, the first variant is reported.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum TokenError {
    #[error("the token has more than {TOKEN_BYTES_MAX} bytes")]
    TooLarge,
    #[error("the token is neither in tokens_sha256 nor a well-formed JWT")]
    Malformed,
    #[error("the header is malformed, or its algorithm (alg) is not accepted")]
    Header,
    #[error("the claim iss is missing or has the wrong type")]
    NoIssuer,
    #[error("the claim {0} is missing or has the wrong type")]
    Claim(String),
    #[error("the token has expired (exp)")]
    Expired,
    #[error("the token is not valid yet (nbf); check the clocks")]
    NotYetValid,
    #[error("the audience (aud) is not {0}")]
    Audience(String),
    #[error("the signature is invalid")]
    Signature,
    #[error("the issuer's keys are unavailable")]
    KeysUnavailable,
    #[error("the signing key (kid) is not among the issuer's keys")]
    UnknownKey,
    #[error("the issuer (iss) is not configured: {0:.200}")]
    Issuer(String),
}

impl TokenError {
    /// Whether this error arises only after the signature was verified, so its sender may learn it.
    pub(crate) fn has_valid_signature(&self) -> bool {
        matches!(self, Self::Claim(_) | Self::Expired | Self::NotYetValid | Self::Audience(_))
    }
}

/// A token that is well-formed, but not verified.
pub(super) struct Token<'a> {
    encoded: &'a [u8],
    pub(super) header: Header,
    pub(super) issuer: String,
}

/// A verification holds until the token expires or its issuer's keys are replaced.
pub(crate) struct Validity {
    until_seconds: f64,
    keys: Weak<KeySet>,
}

impl Validity {
    pub(crate) fn holds(&self) -> bool {
        self.keys.strong_count() > 0 && Clock::System.now().as_seconds() < self.until_seconds
    }
}

impl Token<'_> {
    pub(super) fn parse(encoded: &[u8]) -> Result<Token<'_>, TokenError> {
        if encoded.len() > TOKEN_BYTES_MAX {
            return Err(TokenError::TooLarge);
        }
        let claims: Value = insecure_decode_claims(encoded).or(Err(TokenError::Malformed))?;
        let header = decode_header(encoded).or(Err(TokenError::Header))?;
        if header.alg.family() == AlgorithmFamily::Hmac {
            return Err(TokenError::Header);
        }
        let issuer = claims.get("iss").and_then(Value::as_str);
        let issuer = issuer.ok_or(TokenError::NoIssuer)?.to_owned();
        Ok(Token { encoded, header, issuer })
    }

    /// Returns the claims. `keys` must be those of `self.issuer`.
    pub(super) fn verify(
        &self,
        keys: &Arc<KeySet>,
        audience: &str,
    ) -> Result<(Value, Validity), TokenError> {
        keys.require_keys().or(Err(TokenError::KeysUnavailable))?;
        let _already_installed = PROVIDER.install_default();
        let mut rules = Validation::new(self.header.alg);
        rules.set_required_spec_claims(&["aud", "exp"]);
        rules.set_audience(&[audience]);
        rules.validate_nbf = true;
        rules.leeway = LEEWAY_SECONDS.into();
        for key in keys.candidates(&self.header).take(KEYS_TRIED_MAX) {
            let claims: Value = match decode(self.encoded, key, &rules) {
                Ok(token) => token.claims,
                Err(err) if matches!(err.kind(), ErrorKind::InvalidSignature) => continue,
                Err(err) => return Err(explain(err.into_kind(), audience)),
            };
            let expiry = claims.get("exp").and_then(Value::as_f64).unwrap_or_default();
            let until_seconds = expiry + f64::from(LEEWAY_SECONDS);
            return Ok((claims, Validity { until_seconds, keys: Arc::downgrade(keys) }));
        }
        Err(if keys.has_id(&self.header) { TokenError::Signature } else { TokenError::UnknownKey })
    }
}

/// The library's own messages may quote the token.
fn explain(error: ErrorKind, audience: &str) -> TokenError {
    match error {
        ErrorKind::MissingRequiredClaim(name) | ErrorKind::InvalidClaimFormat(name) => {
            TokenError::Claim(name)
        }
        ErrorKind::ExpiredSignature => TokenError::Expired,
        ErrorKind::ImmatureSignature => TokenError::NotYetValid,
        ErrorKind::InvalidAudience => TokenError::Audience(audience.to_owned()),
        _ => TokenError::Malformed,
    }
}
