//! Pairs a private key with its certificate, or explains why the two cannot be used.

use std::sync::Arc;

use rustls::pki_types::{AlgorithmIdentifier, CertificateDer, PrivateKeyDer, alg_id};
use rustls::sign::{CertifiedKey, SigningKey};
use x509_parser::der_parser::ber::BerObjectContent::OctetString;
use x509_parser::der_parser::parse_der;
use x509_parser::parse_x509_certificate;

/// Why a private key cannot be used with a certificate chain.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KeyError {
    #[error(
        "the certificates are in the wrong order: the private key belongs to certificate {0}; put \
         that one first, followed by its CAs"
    )]
    Order(usize),
    #[error(
        "the private key is not supported, or does not belong to the certificate; it must be RSA \
         (2048, 3072 or 4096 bits), ECDSA (P-256 or P-384) or Ed25519"
    )]
    Unusable,
    #[error(
        "the private key does not belong to the certificate; use the key for which it was issued"
    )]
    Mismatch,
}

/// Pairs a chain (leaf first) with its private key, and checks that they match.
pub(super) fn certified_key(
    chain: Vec<CertificateDer<'static>>,
    key: &PrivateKeyDer<'_>,
) -> Result<CertifiedKey, KeyError> {
    let found = (1..).zip(&chain).find_map(|(number, leaf)| Some((number, load(key, leaf)?)));
    match found {
        Some((1, key)) => Ok(CertifiedKey::new(chain, key)),
        Some((number, _)) => Err(KeyError::Order(number)),
        None if super::provider().key_provider.load_private_key(key.clone_key()).is_ok() => {
            Err(KeyError::Mismatch)
        }
        None => Err(KeyError::Unusable),
    }
}

/// Loads `key` if it is supported and belongs to `leaf`.
fn load(key: &PrivateKeyDer<'_>, leaf: &CertificateDer<'_>) -> Option<Arc<dyn SigningKey>> {
    let key = super::provider().key_provider.load_private_key(pkcs8(key, leaf)).ok()?;
    // Compare manually: rustls rejects X.509 version 1, which `openssl x509 -req` produces.
    let (_, leaf) = parse_x509_certificate(leaf).ok()?;
    let is_match = key.public_key().as_deref() == Some(leaf.public_key().raw);
    is_match.then_some(key)
}

/// Converts the key of `leaf` to the form of PKCS #8 that ring and rcgen read.
pub(super) fn pkcs8(key: &PrivateKeyDer<'_>, leaf: &CertificateDer<'_>) -> PrivateKeyDer<'static> {
    let parts = match key {
        PrivateKeyDer::Pkcs1(_) => Some((alg_id::RSA_ENCRYPTION, key.secret_der().to_vec())),
        PrivateKeyDer::Sec1(_) => complete_ec_key(key.secret_der(), leaf),
        _ => octets_at(key.secret_der(), 2).and_then(|inner| complete_ec_key(inner, leaf)),
    };
    let Some((algorithm, inner)) = parts else { return key.clone_key() };
    let der = yasna::construct_der(|der| {
        der.write_sequence(|fields| {
            fields.next().write_u8(0);
            fields.next().write_sequence(|id| id.next().write_der(&algorithm));
            fields.next().write_bytes(&inner);
        });
    });
    PrivateKeyDer::Pkcs8(der.into())
}

/// Rebuilds an EC key (RFC 5915) with the public key of `leaf`. That field is optional and Java omits
/// it, but ring requires it. ring checks that the two parts match.
fn complete_ec_key(
    sec1: &[u8],
    leaf: &CertificateDer<'_>,
) -> Option<(AlgorithmIdentifier, Vec<u8>)> {
    let (_, leaf) = parse_x509_certificate(leaf).ok()?;
    let secret = octets_at(sec1, 1)?;
    let point = &leaf.public_key().subject_public_key.data;
    let algorithm = match point.len() {
        65 => alg_id::ECDSA_P256,
        97 => alg_id::ECDSA_P384,
        _ => return None,
    };
    // Some encoders drop leading zeros.
    let padding = vec![0; (point.len() / 2).saturating_sub(secret.len())];
    let der = yasna::construct_der(|der| {
        der.write_sequence(|fields| {
            fields.next().write_u8(1);
            fields.next().write_bytes(&[&padding, secret].concat());
            fields.next().write_tagged(yasna::Tag::context(1), |field| {
                field.write_bitvec_bytes(point, 8 * point.len());
            });
        });
    });
    Some((algorithm, der))
}

/// The octet string at `index` of a DER sequence.
fn octets_at(der: &[u8], index: usize) -> Option<&[u8]> {
    match parse_der(der).ok()?.1.as_sequence().ok()?.get(index)?.content {
        OctetString(octets) => Some(octets),
        _ => None,
    }
}
