//! Why a request is not let in.

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Denial {
    #[error("Too Many Requests")]
    RateLimit,
    /// With the scheme to ask for. What was wrong is not told.
    #[error("Unauthorized")]
    Unauthorized(&'static str),
    /// With who may not do what.
    #[error("Forbidden: {0} (--auth.config.file)")]
    Forbidden(String),
    #[error(
        "Forbidden: a page of another site may change nothing here; if it is this gateway's own \
         behind a proxy, set --web.external-url"
    )]
    CrossSite,
    #[error("the password could not be checked in time (--limits.request-timeout); try again")]
    PasswordsBusy,
}

/// What a failed handshake is counted as.
pub(crate) const HANDSHAKE: &str = "handshake";
/// All that is counted.
pub(crate) const REASONS: [&str; 6] =
    ["cross_site", "forbidden", HANDSHAKE, "passwords_busy", "rate_limit", "unauthorized"];

impl Denial {
    pub(crate) fn reason(&self) -> &'static str {
        match self {
            Denial::RateLimit => "rate_limit",
            Denial::Unauthorized(_) => "unauthorized",
            Denial::Forbidden(_) => "forbidden",
            Denial::CrossSite => "cross_site",
            Denial::PasswordsBusy => "passwords_busy",
        }
    }
}
