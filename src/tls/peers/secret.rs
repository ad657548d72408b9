//! Derives certificates from a shared secret, so that both kinds of credentials use the same TLS code.
//!
//! The CA's key and name are part of the protocol: all versions must derive the same ones.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rcgen::{CertificateParams, CertifiedIssuer, KeyPair};
use ring::hmac;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

use super::MEMBER_NAME;
use crate::tls::{issue, pem};

const CHARACTERS_MIN: usize = 32;
/// Minimum number of distinct characters. Any random secret passes; a repeated letter does not.
const DISTINCT_MIN: usize = 6;
const SECRETS_MAX: usize = 8;
const SALT: &[u8] = b"quorumgate cluster CA 1";
/// The PKCS #8 prefix of a 32-byte Ed25519 key (RFC 8410).
const ED25519_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

type Authority = CertifiedIssuer<'static, KeyPair>;

/// Derives a CA from each secret (one per line), and issues a new certificate from the first CA.
pub(super) fn derive(text: &str) -> Result<(Vec<CertificateDer<'static>>, CertifiedKey), String> {
    let mut authorities = Vec::new();
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        // A comment must not become a guessable secret.
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let distinct = line.chars().collect::<BTreeSet<_>>().len();
        if line.len() < CHARACTERS_MIN || distinct < DISTINCT_MIN || line.contains(' ') {
            return Err(format!(
                "line {number}: a secret must have at least {CHARACTERS_MIN} random characters without a \
                 space; generate one with `quorumgate ctl secret`"
            ));
        }
        if authorities.len() == SECRETS_MAX {
            return Err(format!("holds more than {SECRETS_MAX} secrets; remove the unused ones"));
        }
        authorities.push(authority(line).map_err(|err| err.to_string())?);
    }
    let first =
        authorities.first().ok_or("holds no secret; generate one with `quorumgate ctl secret`")?;
    let (certificate, key) = issue_member_certificate(first).map_err(|err| err.to_string())?;
    let identity = pem::certified_key(vec![certificate], key)?;
    Ok((authorities.iter().map(|authority| authority.der().clone()).collect(), identity))
}

/// Derives a CA from `secret`. The same secret always yields the same key and name.
fn authority(secret: &str) -> Result<Authority, rcgen::Error> {
    // HKDF-Extract, whose output has the length of an Ed25519 key.
    let seed = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, SALT), secret.as_bytes());
    let key = KeyPair::try_from([ED25519_PREFIX, seed.as_ref()].concat())?;
    let name = URL_SAFE_NO_PAD.encode(key.public_key_raw());
    CertifiedIssuer::self_signed(issue::ca_params(&name), key)
}

fn issue_member_certificate(
    authority: &Authority,
) -> Result<(CertificateDer<'static>, PrivateKeyDer<'static>), rcgen::Error> {
    let key = issue::new_key()?;
    let certificate =
        CertificateParams::new([MEMBER_NAME.to_owned()])?.signed_by(&key, authority)?;
    Ok((certificate.into(), PrivateKeyDer::Pkcs8(key.serialize_der().into())))
}
