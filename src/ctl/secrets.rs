//! New secrets, and the hashes by which a replica knows them.

use std::io::{IsTerminal as _, stdin};

use ring::digest::{SHA256, digest};
use ring::rand::{SystemRandom, generate};
use serde_json::json;

use super::invocation::Invocation;
use super::{Done, access, table};

/// What a replica pays for each wrong password doubles with each step.
const BCRYPT_COST: u32 = 10;
/// bcrypt ignores what comes after.
const PASSWORD_BYTES_MAX: usize = 72;

fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 0xf]);
    digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect()
}

fn random() -> Result<String, String> {
    let bytes = generate::<[u8; 32]>(&SystemRandom::new());
    Ok(hex(&bytes.map_err(|_| "the system gives no random numbers")?.expose()))
}

pub(super) fn secret() -> Result<Done, String> {
    Ok(Done::well(random()? + "\n"))
}

pub(super) fn token(asked: &Invocation) -> Result<Done, String> {
    let token = random()?;
    let hash = hex(digest(&SHA256, token.as_bytes()).as_ref());
    Ok(Done::well(if asked.json {
        table::json(&json!({ "token": token, "token_sha256": hash }))
    } else {
        table::pairs(&[("token", token), ("token_sha256", hash)])
    }))
}

/// Not from the variable: that holds the operator's own password, and this is mostly somebody else's.
pub(super) fn password(asked: &Invocation) -> Result<Done, String> {
    let password = match asked.credentials.password_file.as_str() {
        "" if stdin().is_terminal() => {
            return Err(
                "a terminal would show the password: use --password-file, or a pipe".to_owned()
            );
        }
        "" => access::line(stdin(), "standard input")?,
        file => access::line_of(file)?,
    };
    if password.len() > PASSWORD_BYTES_MAX {
        return Err(format!("bcrypt takes no more than {PASSWORD_BYTES_MAX} bytes of a password"));
    }
    Ok(Done::well(bcrypt::hash(password, BCRYPT_COST).map_err(|err| err.to_string())? + "\n"))
}
