//! Why access control rejects a request.

/// The values of a response's `WWW-Authenticate` headers.
pub(crate) type Challenges = &'static [&'static str];

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Denial {
    #[error("Too Many Requests")]
    RateLimit,
    /// The response does not reveal whether the user or the password was wrong.
    #[error("Unauthorized")]
    Unauthorized(Challenges),
    /// Holds the reason why a correctly signed token is not accepted.
    #[error("Unauthorized: {0}")]
    InvalidClaims(String, Challenges),
    /// Holds a text that names the principal and the denied action.
    #[error("Forbidden: {0} (--auth.config.file)")]
    Forbidden(String, Challenges),
    #[error(
        "Forbidden: cross-site request rejected; to let another site push, set --web.cors.origin; \
             if a proxy rewrites the Host of this site's own request, set --web.external-url"
    )]
    CrossSite,
    #[error("timed out waiting to verify the password (--limits.request-timeout); try again")]
    PasswordsBusy,
    #[error("the keys of the token's issuer are unavailable; try again, or see the gateway's log")]
    NoIssuerKeys,
}

/// The `reason` label of a failed TLS handshake.
pub(crate) const HANDSHAKE: &str = "handshake";
/// All values of the `reason` label of the denial counter.
pub(crate) const REASONS: [&str; 7] = [
    "cross_site",
    "forbidden",
    HANDSHAKE,
    "no_issuer_keys",
    "passwords_busy",
    "rate_limit",
    "unauthorized",
];

impl Denial {
    pub(crate) fn reason(&self) -> &'static str {
        match self {
            Denial::RateLimit => "rate_limit",
            Denial::Unauthorized(_) | Denial::InvalidClaims(..) => "unauthorized",
            Denial::Forbidden(..) => "forbidden",
            Denial::CrossSite => "cross_site",
            Denial::PasswordsBusy => "passwords_busy",
            Denial::NoIssuerKeys => "no_issuer_keys",
        }
    }
}
