//! A bcrypt hash, in any of the formats that Go's bcrypt accepts.

use base64::Engine as _;
use base64::alphabet::BCRYPT;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};

use crate::limits::PASSWORD_COST_MAX;

/// bcrypt's base64. Lenient, because some generators leave random trailing bits in the salt.
const BCRYPT_BASE64: GeneralPurpose =
    GeneralPurpose::new(&BCRYPT, NO_PAD.with_decode_allow_trailing_bits(true));
const SALT_LEN: usize = 22;
const DIGEST_LEN: usize = 31;

/// A bcrypt hash, normalized to the `$2b$` format that the bcrypt crate accepts.
#[derive(Clone)]
pub(super) struct BcryptHash(String);

impl BcryptHash {
    /// Parses a hash. The error continues the phrase "the password", and never quotes the input.
    pub(super) fn parse(text: &str) -> Result<BcryptHash, String> {
        let (cost, salt, digest) =
            parts(text).ok_or("is not a bcrypt hash; `htpasswd -nBC 10 NAME` makes one")?;
        if !(4..=PASSWORD_COST_MAX).contains(&cost) {
            return Err(format!("has bcrypt cost {cost}; allowed are 4 to {PASSWORD_COST_MAX}"));
        }
        Ok(BcryptHash(format!("$2b${cost:02}${salt}{digest}")))
    }

    /// Whether `text` continues after its hash. As in Go, the rest has no effect.
    pub(super) fn has_suffix(text: &str) -> bool {
        let encoded = text.trim_end().splitn(4, '$').nth(3);
        parts(text).is_some() && encoded.is_some_and(|it| it.len() > SALT_LEN + DIGEST_LEN)
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }

    /// Whether `password` matches. CPU-bound; the time depends on the hash's cost.
    pub(super) fn verify(&self, password: &[u8]) -> bool {
        bcrypt::verify(password, &self.0).unwrap_or(false)
    }
}

/// Splits a hash into cost, salt and digest.
fn parts(text: &str) -> Option<(u32, String, String)> {
    let ("" | "a" | "b" | "x" | "y", rest) = text.strip_prefix("$2")?.split_once('$')? else {
        return None;
    };
    let (cost, rest) = rest.split_once('$')?;
    let (salt, rest) = rest.split_at_checked(SALT_LEN)?;
    let normalize = |encoded: &str| Some(BCRYPT_BASE64.encode(BCRYPT_BASE64.decode(encoded).ok()?));
    Some((cost.parse().ok()?, normalize(salt)?, normalize(rest.get(..DIGEST_LEN)?)?))
}
