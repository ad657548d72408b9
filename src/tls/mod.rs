//! TLS for both ports and for the tools: one provider, certificates and keys, and words for what fails.
//!
//! What it must never do: show a key, or read a file other than through `reload`.

mod certificate;
pub(crate) mod client;
mod explain;
pub(crate) mod files;
pub(crate) mod issue;
pub(crate) mod peers;
pub(crate) mod pem;
mod signatures;
pub(crate) mod web;
mod wire;

use std::sync::{Arc, LazyLock};

pub(crate) use certificate::{earliest_end, names};
pub(crate) use explain::explain;
use rustls::crypto::CryptoProvider;
pub(crate) use wire::Wire;

/// The cryptography of every connection.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but is small and builds fast"
)]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    static PROVIDER: LazyLock<Arc<CryptoProvider>> =
        LazyLock::new(|| Arc::new(rustls::crypto::ring::default_provider()));
    Arc::clone(&PROVIDER)
}
