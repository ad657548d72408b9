//! A bcrypt hash, in the spellings that Go reads.

use base64::Engine as _;
use base64::alphabet::BCRYPT;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};

use crate::limits::PASSWORD_COST_MAX;

/// Some generators leave random bits in the last letter of the salt.
const LETTERS: GeneralPurpose =
    GeneralPurpose::new(&BCRYPT, NO_PAD.with_decode_allow_trailing_bits(true));
const SALT_LEN: usize = 22;
const DIGEST_LEN: usize = 31;

/// In the one spelling that the library takes.
#[derive(Clone)]
pub(super) struct Hash(String);

impl Hash {
    /// The error goes on from "the password", and shows nothing of it.
    pub(super) fn parse(text: &str) -> Result<Hash, String> {
        let (cost, salt, digest) =
            parts(text).ok_or("is not a bcrypt hash; `htpasswd -nBC 10 NAME` makes one")?;
        if !(4..=PASSWORD_COST_MAX).contains(&cost) {
            return Err(format!("has the cost {cost}; 4 to {PASSWORD_COST_MAX} are allowed"));
        }
        Ok(Hash(format!("$2b${cost:02}${salt}{digest}")))
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }

    /// Keeps a processor busy for as long as the cost says.
    pub(super) fn is_of(&self, password: &[u8]) -> bool {
        bcrypt::verify(password, &self.0).unwrap_or(false)
    }
}

fn parts(text: &str) -> Option<(u32, String, String)> {
    let ("" | "a" | "b" | "x" | "y", rest) = text.strip_prefix("$2")?.split_once('$')? else {
        return None;
    };
    let (cost, rest) = rest.split_once('$')?;
    let (salt, rest) = rest.split_at_checked(SALT_LEN)?;
    let respelled = |letters: &str| Some(LETTERS.encode(LETTERS.decode(letters).ok()?));
    Some((cost.parse().ok()?, respelled(salt)?, respelled(rest.get(..DIGEST_LEN)?)?))
}
