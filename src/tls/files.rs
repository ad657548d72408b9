//! Loads certificates and keys from files, with errors that name the file.

use std::path::Path;

use rustls::pki_types::CertificateDer;
use rustls::sign::CertifiedKey;

use super::LoadError;
use super::key::certified_key;
use super::pem::Pem;
use crate::reload::{FileError, Sources, with_path};

pub(super) fn pem(files: &mut Sources, path: &Path) -> Result<Pem, FileError> {
    Pem::new(&files.bytes(path)?).map_err(with_path(path))
}

/// Loads all certificates of a PEM file.
pub(crate) fn certificates(
    files: &mut Sources,
    path: &Path,
) -> Result<Vec<CertificateDer<'static>>, FileError> {
    pem(files, path)?.certificates().map_err(with_path(path))
}

/// Loads a certificate chain and its private key.
pub(super) fn identity(
    files: &mut Sources,
    cert: &Path,
    key: &Path,
) -> Result<CertifiedKey, LoadError> {
    let chain = certificates(files, cert)?;
    let private_key = pem(files, key)?.private_key().map_err(with_path(key))?;
    certified_key(chain, &private_key).map_err(|source| LoadError::KeyFiles {
        cert: cert.into(),
        key: key.into(),
        source,
    })
}
