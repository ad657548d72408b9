//! Certificates from a shared secret, so that it takes the same way as any others.
//!
//! Key and name of the CA are part of the protocol: replicas of all versions must derive the same.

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
/// So few that no random text falls short, and a row of one letter does.
const DIFFERENT_MIN: usize = 6;
const SECRETS_MAX: usize = 8;
const SALT: &[u8] = b"quorumgate cluster CA 1";
/// What stands before the 32 bytes of an Ed25519 key in PKCS #8 (RFC 8410).
const ED25519_HEAD: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

type Authority = CertifiedIssuer<'static, KeyPair>;

/// The CA of each line, and a new certificate from that of the first.
pub(super) fn derive(text: &str) -> Result<(Vec<CertificateDer<'static>>, CertifiedKey), String> {
    let mut authorities = Vec::new();
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        // A remark must not become a secret that anybody can guess.
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let different = line.chars().collect::<BTreeSet<_>>().len();
        if line.len() < CHARACTERS_MIN || different < DIFFERENT_MIN || line.contains(' ') {
            return Err(format!(
                "line {number}: a secret is at least {CHARACTERS_MIN} random characters without a \
                 space; `quorumgate ctl secret` makes one"
            ));
        }
        if authorities.len() == SECRETS_MAX {
            return Err(format!("holds more than {SECRETS_MAX} secrets"));
        }
        authorities.push(authority(line).map_err(|err| err.to_string())?);
    }
    let first = authorities.first().ok_or("holds no secret; `quorumgate ctl secret` makes one")?;
    let (certificate, key) = member(first).map_err(|err| err.to_string())?;
    let own = pem::certified_key(vec![certificate], key)?;
    Ok((authorities.iter().map(|authority| authority.der().clone()).collect(), own))
}

fn authority(secret: &str) -> Result<Authority, rcgen::Error> {
    // The first step of HKDF, whose result is just as long as a key.
    let seed = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, SALT), secret.as_bytes());
    let key = KeyPair::try_from([ED25519_HEAD, seed.as_ref()].concat())?;
    let name = URL_SAFE_NO_PAD.encode(key.public_key_raw());
    CertifiedIssuer::self_signed(issue::authority_params(&name), key)
}

fn member(
    authority: &Authority,
) -> Result<(CertificateDer<'static>, PrivateKeyDer<'static>), rcgen::Error> {
    let key = issue::new_key()?;
    let certificate =
        CertificateParams::new([MEMBER_NAME.to_owned()])?.signed_by(&key, authority)?;
    Ok((certificate.into(), PrivateKeyDer::Pkcs8(key.serialize_der().into())))
}
