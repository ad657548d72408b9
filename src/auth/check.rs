//! Access checks for one request: rate limit, authentication and authorization.

use std::time::Duration;

use http::header::ACCESS_CONTROL_ALLOW_ORIGIN;
use http::request::Parts;
use http::{Extensions, StatusCode};

use super::auth_file::{AuthFile, Credential};
use super::authorization::{Authorization, Schemes};
use super::denial::Denial;
use super::passwords::Login;
use super::principal::Rejection;
use super::rights::{RequiredAccess, Verb};
use super::tokens::TokenError;
use super::web_file::WebFile;
use super::{AccessGuard, Caller, Principal, TlsInfo};
use crate::reload::Reloaded;
use crate::telemetry::client_log::{Peer, warn_about_client};

/// The web and auth configuration that was active when a request arrived.
#[derive(Clone, Copy)]
struct AccessConfig<'a> {
    web: &'a WebFile,
    auth: Option<&'a AuthFile>,
}

impl AccessGuard {
    /// Identifies the caller, and decides whether the request is allowed.
    pub(crate) async fn check(
        &self,
        head: &Parts,
        peer: Peer,
        required: impl FnOnce() -> Option<RequiredAccess>,
        timeout: Duration,
    ) -> (Caller, Result<(), Denial>) {
        let web = self.web();
        let auth = self.auth.as_ref().map(Reloaded::current);
        let config = AccessConfig { web: &web, auth: auth.as_deref() };
        let identified = match &self.requests {
            Some(bucket) if !bucket.try_take() => Err(Denial::RateLimit),
            _ => self.identify(config, head, peer, timeout).await,
        };
        let caller = match identified {
            Ok(caller) => caller,
            Err(denial) => return (config.unlisted_caller(Principal::Anonymous), Err(denial)),
        };
        let required = config.auth.and_then(|_| required());
        let verdict = config.authorize(&caller, required);
        (caller, verdict)
    }

    /// Authenticates. `Authorization` takes precedence over the certificate, which may be a proxy's.
    async fn identify(
        &self,
        config: AccessConfig<'_>,
        head: &Parts,
        peer: Peer,
        timeout: Duration,
    ) -> Result<Caller, Denial> {
        let schemes = config.schemes();
        let unauthorized = || Denial::Unauthorized(schemes.challenges());
        let (name, password) = match schemes.parse(&head.headers) {
            None => return Ok(config.caller_by_certificate(head)),
            Some(Authorization::Bearer(token)) => {
                return config.caller_by_token(token, head.uri.path(), peer, timeout).await;
            }
            Some(Authorization::Basic(login)) => login.ok_or_else(unauthorized)?,
        };
        let from = peer.address().map(|from| from.ip());
        let login = Login { name: &name, password: &password, from };
        if !self.passwords.check(&config.web.users, login, timeout).await? {
            return Err(unauthorized());
        }
        let named = config.find_caller(&Credential::User(name.clone()));
        Ok(named.unwrap_or_else(|| config.unlisted_caller(Principal::User(name))))
    }

    /// Adds the headers from `--web.config.file` that the response does not have yet.
    pub(crate) fn add_response_headers<B>(
        &self,
        has_certificate: bool,
        reply: &mut http::Response<B>,
    ) {
        if reply.status() == StatusCode::TOO_MANY_REQUESTS {
            return;
        }
        for (name, value) in &self.web().headers {
            reply.headers_mut().entry(name).or_insert_with(|| value.clone());
        }
        // No CORS: some browsers send their certificate even with a request without credentials.
        if has_certificate {
            reply.headers_mut().remove(ACCESS_CONTROL_ALLOW_ORIGIN);
        }
    }
}

impl AccessConfig<'_> {
    fn schemes(self) -> Schemes {
        let bearer = self.auth.is_some_and(|auth| auth.has_tokens);
        Schemes { basic: !self.web.users.is_empty(), bearer }
    }

    fn find_caller(self, credential: &Credential) -> Option<Caller> {
        self.auth?.callers.get(credential).cloned()
    }

    /// A caller that is not a principal of the auth file, and has only the public grants.
    fn unlisted_caller(self, principal: Principal) -> Caller {
        let rejection = if principal == Principal::Anonymous || self.lacks_password(&principal) {
            Rejection::Unauthorized(self.schemes().challenges())
        } else {
            Rejection::Forbidden
        };
        Caller { principal, grants: self.auth.map(|auth| auth.public.clone()), rejection }
    }

    /// Whether there are users, and `principal` is neither one of them nor in the auth file.
    fn lacks_password(self, principal: &Principal) -> bool {
        self.schemes().basic
            && matches!(principal, Principal::Anonymous | Principal::Certificate(_))
    }

    /// A static token takes precedence, even if it is a JWT.
    async fn caller_by_token(
        self,
        token: &[u8],
        path: &str,
        peer: Peer,
        timeout: Duration,
    ) -> Result<Caller, Denial> {
        let challenges = self.schemes().invalid_token_challenges();
        let invalid = || Denial::Unauthorized(challenges);
        let credential = Credential::from_token(token);
        let (auth, hash) = match (self.find_caller(&credential), self.auth, credential) {
            (None, Some(auth), Credential::Token(hash)) if !auth.issuers.is_empty() => (auth, hash),
            (caller, ..) => return caller.ok_or_else(invalid),
        };
        let resolve = |issuer: &str, claims: &_| auth.caller_for_token(issuer, claims);
        auth.issuers.identify(token, hash, timeout, resolve).await.map_err(|err| {
            if err == TokenError::KeysUnavailable {
                return Denial::NoIssuerKeys;
            }
            warn_about_client!(peer, path, "rejected a bearer token", logged_source = %peer, %err);
            if err.has_valid_signature() {
                Denial::InvalidClaims(err.to_string(), challenges)
            } else {
                invalid()
            }
        })
    }

    fn caller_by_certificate(self, head: &Parts) -> Caller {
        let names = head.extensions.get::<TlsInfo>().map_or(&[][..], |tls| &tls.names);
        let find = |name: &String| self.find_caller(&Credential::Certificate(name.clone()));
        let first = || names.first().cloned().map(Principal::Certificate).unwrap_or_default();
        names.iter().find_map(find).unwrap_or_else(|| self.unlisted_caller(first()))
    }

    /// Checks the caller's grants. `required` is `None` for a public route, or without an auth file.
    fn authorize(self, caller: &Caller, required: Option<RequiredAccess>) -> Result<(), Denial> {
        let is_allowed = match &required {
            Some(required) => caller.may(required.verb, required.job.as_deref()),
            None if self.lacks_password(&caller.principal) => {
                self.auth.is_some() && caller.may(Verb::Read, None)
            }
            None => true,
        };
        let required = required.unwrap_or(RequiredAccess { verb: Verb::Read, job: None });
        caller.require(is_allowed, format_args!("may not {required}"))
    }
}

pub(crate) fn has_certificate(extensions: &Extensions) -> bool {
    extensions.get::<TlsInfo>().is_some_and(|tls| tls.has_certificate)
}
