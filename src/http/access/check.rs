//! One request before the guard: rate limit, who it is from, where it is from, what it wants.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::header::{ACCESS_CONTROL_ALLOW_ORIGIN, AUTHORIZATION};
use http::request::Parts;
use http::{Extensions, StatusCode};

use super::auth_file::{AuthFile, Proof};
use super::passwords::Login;
use super::rights::{Need, Verb};
use super::web_file::WebFile;
use super::{Caller, Guard, Principal, Secured, cross_site};
use crate::http::answer::denial::Denial;
use crate::http::answer::reply::Reply;
use crate::http::listener::Peer;
use crate::reload::Reloaded;

/// Both files as they were when a request came.
#[derive(Clone, Copy)]
struct Files<'a> {
    web: &'a WebFile,
    auth: Option<&'a AuthFile>,
}

impl Guard {
    /// Who asks, and whether they are let in.
    pub(in crate::http) async fn check(
        &self,
        head: &Parts,
        peer: Peer,
        need: impl FnOnce() -> Option<Need>,
        timeout: Duration,
        external_url: Option<&str>,
    ) -> (Caller, Result<(), Denial>) {
        let (web, auth) = (self.web(), self.auth.as_ref().map(Reloaded::current));
        let files = Files { web: &web, auth: auth.as_deref() };
        let identified = match &self.requests {
            Some(bucket) if !bucket.take() => Err(Denial::RateLimit),
            _ => self.identify(files, head, peer, timeout).await,
        };
        let caller = match identified {
            Ok(caller) => caller,
            Err(denial) => return (files.stranger(Principal::Anonymous), Err(denial)),
        };
        let has_credentials =
            caller.principal != Principal::Anonymous || has_certificate(&head.extensions);
        if has_credentials && cross_site::is_foreign_change(head, external_url) {
            return (caller, Err(Denial::CrossSite));
        }
        let need = files.auth.and_then(|_| need());
        let verdict = files.permit(&caller, need);
        (caller, verdict)
    }

    /// The header goes before the certificate, which may be a proxy's.
    async fn identify(
        &self,
        files: Files<'_>,
        head: &Parts,
        peer: Peer,
        timeout: Duration,
    ) -> Result<Caller, Denial> {
        let is_asked_for = files.auth.is_some() || !files.web.users.is_empty();
        let Some(header) = head.headers.get(AUTHORIZATION).filter(|_| is_asked_for) else {
            return Ok(files.by_certificate(head));
        };
        let wrong = || files.unauthorized();
        let (scheme, rest) = split(header.as_bytes(), b' ').ok_or_else(wrong)?;
        if scheme.eq_ignore_ascii_case("bearer") {
            return files.proven(&Proof::of_token(rest)).ok_or_else(wrong);
        }
        let decoded = STANDARD.decode(rest).ok().filter(|_| scheme.eq_ignore_ascii_case("basic"));
        let (name, password) =
            decoded.as_ref().and_then(|both| split(both, b':')).ok_or_else(wrong)?;
        let login = Login { name, password, from: peer.address().map(|from| from.ip()) };
        if !self.passwords.check(&files.web.users, login, timeout).await? {
            return Err(wrong());
        }
        let named = files.proven(&Proof::User(name.to_owned()));
        Ok(named.unwrap_or_else(|| files.stranger(Principal::User(name.to_owned()))))
    }

    /// Gives an answer the configured headers that it does not have itself.
    pub(in crate::http) fn finish(&self, has_certificate: bool, reply: &mut Reply) {
        if reply.status() == StatusCode::TOO_MANY_REQUESTS {
            return;
        }
        for (name, value) in &self.web().headers {
            reply.headers_mut().entry(name).or_insert_with(|| value.clone());
        }
        // Some browsers show their certificate even where a page asks without credentials.
        if has_certificate {
            reply.headers_mut().remove(ACCESS_CONTROL_ALLOW_ORIGIN);
        }
    }
}

impl Files<'_> {
    fn proven(self, proof: &Proof) -> Option<Caller> {
        self.auth?.callers.get(proof).cloned()
    }

    /// Somebody whom no rule names.
    fn stranger(self, principal: Principal) -> Caller {
        Caller { principal, grants: self.auth.map(|auth| auth.public.clone()) }
    }

    fn by_certificate(self, head: &Parts) -> Caller {
        let names = head.extensions.get::<Secured>().map_or(&[][..], |secured| &secured.names);
        let known = names.iter().find_map(|name| self.proven(&Proof::Certificate(name.clone())));
        let first = || names.first().cloned().map(Principal::Certificate).unwrap_or_default();
        known.unwrap_or_else(|| self.stranger(first()))
    }

    fn permit(self, caller: &Caller, need: Option<Need>) -> Result<(), Denial> {
        let principal = &caller.principal;
        let owes_password = !self.web.users.is_empty()
            && matches!(principal, Principal::Anonymous | Principal::Certificate(_));
        match need {
            Some(need) if caller.may(need.verb, need.job.as_deref()) => Ok(()),
            Some(need) if !owes_password && *principal != Principal::Anonymous => {
                Err(Denial::Forbidden(format!("{principal} may not {need}")))
            }
            None if !owes_password || (self.auth.is_some() && caller.may(Verb::Read, None)) => {
                Ok(())
            }
            _ => Err(self.unauthorized()),
        }
    }

    fn unauthorized(self) -> Denial {
        Denial::Unauthorized(if self.web.users.is_empty() { "Bearer" } else { "Basic" })
    }
}

/// Whether the client presented a certificate.
pub(crate) fn has_certificate(extensions: &Extensions) -> bool {
    extensions.get::<Secured>().is_some_and(|secured| secured.has_certificate)
}

/// The text before the first separator, and the bytes after it.
fn split(bytes: &[u8], separator: u8) -> Option<(&str, &[u8])> {
    let mut parts = bytes.splitn(2, |byte| *byte == separator);
    Some((std::str::from_utf8(parts.next()?).ok()?, parts.next()?))
}
