//! Signs JSON Web Tokens, without the library that verifies them.

use std::process::Command;
use std::sync::LazyLock;
use std::time::UNIX_EPOCH;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ring::rand::SystemRandom;
use ring::signature::{self, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _, RsaKeyPair};
use serde_json::{Value, json};

/// The `iss` of [`claims`]. Use it only with `jwks_file` or `jwks_url`.
pub(crate) const ISSUER: &str = "test-issuer";

/// ring cannot generate RSA keys, and OpenSSL is slow at it, so all RSA signers share one.
static RSA: LazyLock<RsaKeyPair> = LazyLock::new(|| {
    let args = ["genpkey", "-algorithm", "RSA", "-outform", "DER"];
    let der = Command::new("openssl").args(args).output().expect("openssl is installed").stdout;
    RsaKeyPair::from_der(&der).or_else(|_| RsaKeyPair::from_pkcs8(&der)).unwrap()
});

enum Pair {
    Rsa(&'static dyn signature::RsaEncoding),
    Ecdsa(EcdsaKeyPair),
    Ed25519(Ed25519KeyPair),
}

/// A private key with its id and algorithm.
pub(crate) struct Signer {
    id: String,
    algorithm: &'static str,
    pair: Pair,
}

impl Signer {
    /// A new ES256 key.
    pub(crate) fn new(id: &str) -> Signer {
        Signer::with_algorithm(id, "ES256")
    }

    pub(crate) fn with_algorithm(id: &str, algorithm: &'static str) -> Signer {
        let random = SystemRandom::new();
        let ecdsa = |curve| {
            let key = EcdsaKeyPair::generate_pkcs8(curve, &random).unwrap();
            Pair::Ecdsa(EcdsaKeyPair::from_pkcs8(curve, key.as_ref(), &random).unwrap())
        };
        let pair = match algorithm {
            "ES256" => ecdsa(&signature::ECDSA_P256_SHA256_FIXED_SIGNING),
            "ES384" => ecdsa(&signature::ECDSA_P384_SHA384_FIXED_SIGNING),
            "RS256" => Pair::Rsa(&signature::RSA_PKCS1_SHA256),
            "RS384" => Pair::Rsa(&signature::RSA_PKCS1_SHA384),
            "RS512" => Pair::Rsa(&signature::RSA_PKCS1_SHA512),
            "PS256" => Pair::Rsa(&signature::RSA_PSS_SHA256),
            "PS384" => Pair::Rsa(&signature::RSA_PSS_SHA384),
            "PS512" => Pair::Rsa(&signature::RSA_PSS_SHA512),
            "EdDSA" => Pair::Ed25519(Ed25519KeyPair::from_seed_unchecked(&[1; 32]).unwrap()),
            _ => panic!("unknown algorithm {algorithm}"),
        };
        Signer { id: id.to_owned(), algorithm, pair }
    }

    /// The public key.
    pub(crate) fn jwk(&self) -> Value {
        let key = match &self.pair {
            Pair::Rsa(_) => {
                let key = signature::RsaPublicKeyComponents::<Vec<u8>>::from(RSA.public());
                json!({"kty": "RSA", "n": encode(key.n), "e": encode(key.e)})
            }
            Pair::Ecdsa(pair) => {
                let (_format, point) = pair.public_key().as_ref().split_at(1);
                let (x, y) = point.split_at(point.len() / 2);
                let curve = self.algorithm.replace("ES", "P-");
                json!({"kty": "EC", "crv": curve, "x": encode(x), "y": encode(y)})
            }
            Pair::Ed25519(pair) => {
                json!({"kty": "OKP", "crv": "Ed25519", "x": encode(pair.public_key())})
            }
        };
        merged(key, &json!({"kid": self.id, "alg": self.algorithm, "use": "sig"}))
    }

    /// A token with the [`claims`] for `changes`.
    pub(crate) fn token(&self, changes: &Value) -> String {
        self.sign(&json!({}), &claims(changes).to_string())
    }

    /// A token with any payload, and with changes to the header.
    pub(crate) fn sign(&self, header: &Value, payload: &str) -> String {
        let header = merged(json!({"alg": self.algorithm, "kid": self.id}), header);
        let message = format!("{}.{}", encode(header.to_string()), encode(payload));
        let random = SystemRandom::new();
        let signature = match &self.pair {
            Pair::Rsa(padding) => {
                let mut signature = vec![0; RSA.public().modulus_len()];
                RSA.sign(*padding, &random, message.as_bytes(), &mut signature).unwrap();
                encode(signature)
            }
            Pair::Ecdsa(pair) => encode(pair.sign(&random, message.as_bytes()).unwrap()),
            Pair::Ed25519(pair) => encode(pair.sign(message.as_bytes())),
        };
        format!("{message}.{signature}")
    }
}

/// The JSON Web Key Set of `signers`.
pub(crate) fn jwks(signers: &[&Signer]) -> String {
    json!({"keys": signers.iter().map(|signer| signer.jwk()).collect::<Vec<_>>()}).to_string()
}

/// Claims that are valid for an hour, with `changes`.
pub(crate) fn claims(changes: &Value) -> Value {
    let valid = json!({"iss": ISSUER, "aud": "quorumgate", "sub": "tester", "exp": now() + 3600});
    merged(valid, changes)
}

/// Sets the fields of `changes`, and removes those that are null.
pub(crate) fn merged(mut object: Value, changes: &Value) -> Value {
    let fields = object.as_object_mut().unwrap();
    fields.extend(changes.as_object().unwrap().clone());
    fields.retain(|_, value| !value.is_null());
    object
}

pub(crate) fn now() -> u64 {
    UNIX_EPOCH.elapsed().unwrap().as_secs()
}

pub(crate) fn encode(bytes: impl AsRef<[u8]>) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}
