//! Parses certificates and keys from PEM. Errors are phrases that the caller prefixes with the source.

use rustls::RootCertStore;
use rustls::pki_types::pem::{Error, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

const CORRUPT: &str = "holds PEM that is corrupt or truncated";

/// Parses all certificates, in order. Fails if there is none.
pub(crate) fn certificates(text: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
    let found = found.map_err(|_| CORRUPT)?;
    let problem = if found.is_empty() && text.contains("PRIVATE KEY-----") {
        "holds a private key and no certificate; are the two swapped?"
    } else if found.is_empty() {
        "holds no certificate in PEM (-----BEGIN CERTIFICATE-----)"
    } else if found.iter().any(|der| x509_parser::parse_x509_certificate(der).is_err()) {
        "holds a certificate that is not valid X.509"
    } else {
        return Ok(found);
    };
    Err(problem.to_owned())
}

/// Parses the first private key: PKCS #8, PKCS #1 or SEC 1.
pub(crate) fn private_key(text: &str) -> Result<PrivateKeyDer<'static>, String> {
    if text.contains("BEGIN ENCRYPTED") || text.contains("4,ENCRYPTED") {
        return Err("holds an encrypted key; remove the passphrase with `openssl pkey`".to_owned());
    }
    let problem = match PrivateKeyDer::from_pem_slice(text.as_bytes()) {
        Ok(key) => return Ok(key),
        Err(Error::NoItemsFound) if text.contains("BEGIN CERTIFICATE") => {
            "holds a certificate and no private key; are the two swapped?"
        }
        Err(Error::NoItemsFound) => "holds no private key in PEM",
        Err(_) => CORRUPT,
    };
    Err(problem.to_owned())
}

/// Pairs a chain (leaf first) with its private key, and checks that they match.
pub(crate) fn certified_key(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<CertifiedKey, String> {
    let key = super::provider().key_provider.load_private_key(key).map_err(
        |_| "the private key must be RSA (2048 to 4096 bits), ECDSA (P-256, P-384) or Ed25519",
    )?;
    // Compare manually: rustls rejects X.509 version 1, which `openssl x509 -req` produces.
    let leaf = chain.first().and_then(|leaf| x509_parser::parse_x509_certificate(leaf).ok());
    if leaf.map(|(_, leaf)| leaf.tbs_certificate.subject_pki.raw) != key.public_key().as_deref() {
        return Err("the private key does not belong to the certificate".to_owned());
    }
    Ok(CertifiedKey::new(chain, key))
}

/// Builds a trust store from CA certificates.
pub(crate) fn roots(authorities: &[CertificateDer<'static>]) -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    for authority in authorities {
        let added = roots.add(authority.clone());
        added.map_err(|error| format!("holds a certificate that cannot be a CA: {error}"))?;
    }
    Ok(roots)
}
