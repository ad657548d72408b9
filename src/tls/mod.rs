//! TLS for the client port, the peer port and the command-line tools.
//!
//! This module never prints a key, and reads files only through `reload`.

mod certificate;
pub(crate) mod client;
mod duplex;
mod error;
mod explain;
pub(crate) mod files;
pub(crate) mod issue;
mod key;
pub(crate) mod peers;
pub(crate) mod pem;
mod signatures;
pub(crate) mod web;

use std::sync::{Arc, LazyLock};

pub(crate) use certificate::{earliest_expiry, subject_alt_names};
pub(crate) use duplex::BoxedIo;
pub(crate) use error::LoadError;
pub(crate) use explain::{describe, explain};
use rustls::crypto::CryptoProvider;

/// The crypto provider of all connections.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but is small and builds fast"
)]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    static PROVIDER: LazyLock<Arc<CryptoProvider>> =
        LazyLock::new(|| Arc::new(rustls::crypto::ring::default_provider()));
    Arc::clone(&PROVIDER)
}
