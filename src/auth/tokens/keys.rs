//! JSON Web Key Sets (RFC 7517).

use jsonwebtoken::DecodingKeyKind::{RsaModulusExponent, SecretOrDer};
use jsonwebtoken::jwk::{Jwk, KeyOperations, PublicKeyUse};
use jsonwebtoken::{Algorithm, AlgorithmFamily, DecodingKey, Header};
use serde::Deserialize;
use serde_json::Value;

#[derive(Debug, thiserror::Error)]
pub(super) enum KeysError {
    /// Has only the position, because the file may be a private key.
    #[error("line {0}, column {1}: expected a JSON Web Key Set, as in {{\"keys\": [...]}}")]
    Syntax(usize, usize),
    #[error(
        "no usable signing key; use RSA with 2048 to 8192 bits, P-256, P-384 or Ed25519, \
         whose \"use\" is sig or jwt-svid and whose \"alg\" and \"key_ops\" allow verifying"
    )]
    Empty,
}

#[derive(Default)]
pub(super) struct KeySet {
    pub(super) document: Vec<u8>,
    keys: Vec<Key>,
}

struct Key {
    id: Option<String>,
    algorithms: Vec<Algorithm>,
    public: DecodingKey,
}

impl KeySet {
    /// Skips the keys that it cannot use, as the RFC asks.
    pub(super) fn parse(document: Vec<u8>) -> Result<KeySet, KeysError> {
        #[derive(Deserialize)]
        struct RawKeySet {
            keys: Vec<Value>,
        }
        let RawKeySet { keys } = serde_json::from_slice(&document)
            .map_err(|err| KeysError::Syntax(err.line(), err.column()))?;
        Ok(KeySet { document, keys: keys.into_iter().filter_map(Key::parse).collect() })
    }

    /// Separate from parsing, because an empty set still revokes the previous keys.
    pub(super) fn require_keys(&self) -> Result<(), KeysError> {
        if self.keys.is_empty() { Err(KeysError::Empty) } else { Ok(()) }
    }

    pub(super) fn has_id(&self, header: &Header) -> bool {
        header.kid.is_some() && self.keys.iter().any(|key| key.id == header.kid)
    }

    /// The keys that may have signed a token. Ids are optional on both sides.
    pub(super) fn candidates(&self, header: &Header) -> impl Iterator<Item = &DecodingKey> {
        self.keys
            .iter()
            .filter(|key| key.id.is_none() || header.kid.is_none() || key.id == header.kid)
            .filter(|key| key.algorithms.contains(&header.alg))
            .map(|key| &key.public)
    }
}

impl Key {
    fn parse(json: Value) -> Option<Key> {
        let jwk: Jwk = serde_json::from_value(json).ok()?;
        let public = DecodingKey::from_jwk(&jwk).ok()?;
        let (RsaModulusExponent { n: bytes, .. } | SecretOrDer(bytes)) = public.kind();
        let mut algorithms = match (public.family(), bytes.len()) {
            (AlgorithmFamily::Rsa, 256..=1025) => AlgorithmFamily::Rsa.algorithms().to_vec(),
            (AlgorithmFamily::Ec, 65) => vec![Algorithm::ES256],
            (AlgorithmFamily::Ec, 97) => vec![Algorithm::ES384],
            (AlgorithmFamily::Ed, 32) => vec![Algorithm::EdDSA],
            _ => return None,
        };
        algorithms.retain(|it| jwk.common.key_algorithm.is_none_or(|only| only == (*it).into()));
        // A SPIFFE bundle marks the keys for tokens with `jwt-svid`.
        let uses = [PublicKeyUse::Signature, PublicKeyUse::Other("jwt-svid".to_owned())];
        let signs = jwk.common.public_key_use.is_none_or(|it| uses.contains(&it))
            && jwk.common.key_operations.is_none_or(|it| it.contains(&KeyOperations::Verify));
        let id = jwk.common.key_id;
        (signs && !algorithms.is_empty()).then_some(Key { id, algorithms, public })
    }
}
