//! The `Authorization` header, and the `WWW-Authenticate` challenges that ask for it.
//!
//! RFC 7235 defines both headers, RFC 7617 the Basic scheme, and RFC 6750 the Bearer scheme.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::HeaderMap;
use http::header::AUTHORIZATION;

use super::denial::Challenges;

const BASIC: &str = r#"Basic realm="quorumgate", charset="UTF-8""#;
const BEARER: &str = r#"Bearer realm="quorumgate""#;
const INVALID_TOKEN: &str = r#"Bearer realm="quorumgate", error="invalid_token""#;
/// The challenge of a 403 for a valid token.
pub(super) const INSUFFICIENT_SCOPE: Challenges =
    &[r#"Bearer realm="quorumgate", error="insufficient_scope""#];

/// The schemes for which at least one credential is configured.
#[derive(Clone, Copy)]
pub(super) struct Schemes {
    pub(super) basic: bool,
    pub(super) bearer: bool,
}

/// The credentials in an `Authorization` header.
pub(super) enum Authorization<'a> {
    /// The user name and the password; `None` if they are malformed.
    Basic(Option<(String, Vec<u8>)>),
    Bearer(&'a [u8]),
}

impl Schemes {
    /// Parses the header if it has one of these schemes. Any other is ignored: it may be meant for
    /// a proxy, or come from a client that has its credentials before or after the gateway does.
    pub(super) fn parse(self, headers: &HeaderMap) -> Option<Authorization<'_>> {
        let header = headers.get(AUTHORIZATION)?.as_bytes();
        let mut parts = header.splitn(2, |byte| *byte == b' ');
        let scheme = parts.next()?;
        let value = parts.next().unwrap_or_default().trim_ascii();
        if self.basic && scheme.eq_ignore_ascii_case(b"basic") {
            Some(Authorization::Basic(decode_basic(value)))
        } else if self.bearer && scheme.eq_ignore_ascii_case(b"bearer") {
            Some(Authorization::Bearer(value))
        } else {
            None
        }
    }

    /// The challenges of a 401, which needs one even if no scheme has credentials.
    pub(super) fn challenges(self) -> Challenges {
        match (self.basic, self.bearer) {
            (true, true) => &[BASIC, BEARER],
            (true, false) => &[BASIC],
            (false, _) => &[BEARER],
        }
    }

    /// The challenges of a 401 for an unknown token.
    pub(super) fn invalid_token_challenges(self) -> Challenges {
        if self.basic { &[BASIC, INVALID_TOKEN] } else { &[INVALID_TOKEN] }
    }
}

/// The first colon ends the user name, so a password may contain colons.
fn decode_basic(value: &[u8]) -> Option<(String, Vec<u8>)> {
    let decoded = STANDARD.decode(value).ok()?;
    let mut parts = decoded.splitn(2, |byte| *byte == b':');
    Some((std::str::from_utf8(parts.next()?).ok()?.to_owned(), parts.next()?.to_vec()))
}
