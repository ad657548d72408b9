//! The errors of the client. None contains a password or a token.

use http::HeaderName;
use tower::BoxError;

use crate::limits::SECRET_BYTES_MAX;

/// Why the flags and variables do not yield endpoints with credentials.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SetupError {
    #[error("{0} is not UTF-8")]
    VariableNotUtf8(String),
    #[error("--endpoint contains no URL")]
    NoUrl,
    /// The text of the URL parser, which clap also uses.
    #[error("{0}")]
    InvalidUrl(String),
    #[error(
        "{0}: the URL has no scheme; use https://, or http:// to send the password, token or --header unencrypted"
    )]
    NoScheme(String),
    #[error(
        "use either a user with a password or a token, not both (check the flags and the QUORUMGATE_* environment variables)"
    )]
    PasswordAndToken,
    #[error("a password needs --user or QUORUMGATE_USER")]
    NoUser,
    #[error(
        "--user must not contain a colon: pass the password with --password-file or QUORUMGATE_PASSWORD"
    )]
    ColonInUser,
    #[error("--user needs --password-file or QUORUMGATE_PASSWORD")]
    NoPassword,
    #[error("the token has control characters")]
    InvalidToken,
    #[error(
        "--header and QUORUMGATE_HEADER need 'NAME: VALUE' without control characters, or @FILE"
    )]
    InvalidHeader,
    #[error("--header cannot set {0}, which this tool controls")]
    ReservedHeader(HeaderName),
    #[error("{0}: {1}")]
    Unreadable(String, BoxError),
    #[error("{0} is empty")]
    EmptySecret(String),
    #[error("{0} has more than {max} bytes; it must hold only the secret", max = SECRET_BYTES_MAX)]
    LongSecret(String),
    #[error("{0} has more than one line; it must hold only the secret")]
    MultilineSecret(String),
    /// A TLS flag, or a file that it names, is invalid.
    #[error(transparent)]
    Tls(BoxError),
}

impl SetupError {
    pub(super) fn tls(err: impl Into<BoxError>) -> SetupError {
        SetupError::Tls(err.into())
    }
}

/// Why a request got no complete response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    /// The request was not sent, so it is safe to retry.
    #[error("{0}")]
    NotSent(String),
    /// The request may have been applied.
    #[error("{0}")]
    Unanswered(String),
}

/// A [`RequestError`] with the URL of its endpoint.
#[derive(Debug, thiserror::Error)]
#[error("{url}: {cause}")]
pub(crate) struct NoResponse {
    pub(super) url: String,
    pub(crate) cause: RequestError,
}

/// An error response of an endpoint, or a check that its cluster has failed.
#[derive(Debug, thiserror::Error)]
#[error("{endpoint}: {text}")]
pub(crate) struct Rejection {
    pub(crate) endpoint: String,
    pub(crate) text: String,
}
