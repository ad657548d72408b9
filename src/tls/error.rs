//! Errors in loading certificates, keys and TLS settings.

use std::path::PathBuf;

use super::explain::describe;
use super::key::KeyError;
use crate::reload::{Cause, FileError};

/// Why a TLS configuration cannot be built.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LoadError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Key(#[from] KeyError),
    #[error("{} and {}: {source}", .cert.display(), .key.display())]
    KeyFiles { cert: PathBuf, key: PathBuf, source: KeyError },
    #[error("holds a certificate that cannot be a CA: {0}")]
    NotCa(rustls::Error),
    #[error("--cluster.tls.cert-file: {}", describe(.0))]
    OwnCertificate(rustls::Error),
    /// A setting is missing, unsupported, or conflicts with another. The text names it.
    #[error("{0}")]
    Setting(&'static str),
    #[error("cipher_suites: unknown cipher {name:?}; expected one of {known}")]
    UnknownCipher { name: String, known: String },
    #[error("client_auth_type: unknown value {name:?}; expected one of {known}")]
    UnknownAuthType { name: String, known: String },
    /// The PEM in a setting of `tls_server_config`, or in the file that it names, is unusable.
    #[error("{setting} {source}")]
    Pem { setting: String, source: Cause },
    #[error("{cert}: {why}, so the previous one stays active; replace it, or correct the clock")]
    Dates { cert: String, why: String },
    #[error(transparent)]
    Verifier(#[from] rustls::server::VerifierBuilderError),
    #[error(transparent)]
    Rustls(#[from] rustls::Error),
}

impl LoadError {
    pub(super) fn pem(setting: &str, source: impl Into<Cause>) -> LoadError {
        LoadError::Pem { setting: setting.to_owned(), source: source.into() }
    }
}
