//! The fuzz target for tokens and key sets.

use std::sync::{Arc, LazyLock};

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde_json::{Value, json};

use super::keys::KeySet;
use super::token::Token;

static SIGNER: LazyLock<Ed25519KeyPair> =
    LazyLock::new(|| Ed25519KeyPair::from_seed_unchecked(&[1; 32]).expect("any seed is valid"));

/// Uses `data` as a token, and its lines as the header, the claims and the key set of a signed
/// token. Returns whether the signer's key set accepts that token.
pub(crate) fn token(data: &[u8]) -> bool {
    let x = BASE64.encode(SIGNER.public_key());
    let keys = json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "k", "x": x}]}).to_string();
    assert_eq!(verify(data, keys.as_bytes()), None, "accepted without a signature");

    let mut lines = data.splitn(3, |byte| *byte == b'\n');
    let [header, claims, other_keys] = std::array::from_fn(|_| lines.next().unwrap_or_default());
    let message = format!("{}.{}", BASE64.encode(header), BASE64.encode(claims));
    let signed = format!("{message}.{}", BASE64.encode(SIGNER.sign(message.as_bytes())));
    verify(signed.as_bytes(), other_keys);
    let Some(claims) = verify(signed.as_bytes(), keys.as_bytes()) else { return false };
    assert!(claims.get("exp").and_then(Value::as_f64) > Some(1.7e9), "{claims}");
    assert!(claims.get("aud").is_some_and(|it| it.to_string().contains("\"a\"")), "{claims}");
    let forged = format!("{message}.{}", BASE64.encode(SIGNER.sign(b"")));
    assert_eq!(verify(forged.as_bytes(), keys.as_bytes()), None, "accepted a wrong signature");
    true
}

fn verify(token: &[u8], keys: &[u8]) -> Option<Value> {
    let keys = Arc::new(KeySet::parse(keys.to_vec()).ok()?);
    Some(Token::parse(token).ok()?.verify(&keys, "a").ok()?.0)
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt as _, SeedableRng as _};

    #[test]
    fn seeded_mutations_of_a_valid_token() {
        let valid = br#"{"alg":"EdDSA","kid":"k"}
            {"iss":"i","aud":["a","b"],"exp":9000000000,"nbf":1.5,"sub":"s"}
            {"keys":[{"kty":"RSA","n":"AQAB","e":"AQAB"}]}"#;
        let mut random = StdRng::seed_from_u64(1);
        let mut accepted = 0;
        for _ in 0..3000 {
            let mut data = valid.to_vec();
            let [to, from] = [(); 2].map(|()| random.random_range(0..valid.len() - 4));
            let [removed, added] = [(); 2].map(|()| random.random_range(0..4_usize));
            data.splice(to..to + removed, valid[from..from + added].iter().copied());
            accepted += usize::from(super::token(&data));
        }
        assert!((300..2700).contains(&accepted), "{accepted}");
    }
}
