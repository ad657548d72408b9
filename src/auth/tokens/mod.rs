//! Verifies JSON Web Tokens, and keeps the public keys of their issuers up to date.
//!
//! A token only selects among the configured issuers and their keys. This module must never use a
//! URL or a key from a token, or put a token into an error.

mod crypto;
#[cfg(any(test, fuzzing))]
pub(crate) mod fuzzing;
mod issuer;
mod keys;
mod refresh;
mod source;
mod token;

pub(crate) use issuer::{Issuer, IssuerEntry, verify};
pub(crate) use token::{TokenError, Validity};
