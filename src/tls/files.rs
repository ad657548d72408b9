//! Loads certificates and keys from files, with errors that name the file.

use std::path::Path;

use rustls::pki_types::CertificateDer;
use rustls::sign::CertifiedKey;

use super::pem;
use crate::reload::{Sources, with_path};

/// Loads all certificates of a PEM file.
pub(crate) fn certificates(
    files: &mut Sources,
    path: &Path,
) -> Result<Vec<CertificateDer<'static>>, String> {
    pem::certificates(&files.text(path)?).map_err(with_path(path))
}

/// Loads a certificate chain and its private key.
pub(super) fn identity(
    files: &mut Sources,
    cert: &Path,
    key: &Path,
) -> Result<CertifiedKey, String> {
    let chain = certificates(files, cert)?;
    let private_key = pem::private_key(&files.text(key)?).map_err(with_path(key))?;
    pem::certified_key(chain, private_key).map_err(with_path(key))
}
