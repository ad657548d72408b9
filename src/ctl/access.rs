//! Reads the credentials, and binds them to the endpoints that the user has named. Nothing that a server
//! says, neither a redirect nor a member's address, makes an endpoint, so nobody else gets them.

use std::io::Read;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::HeaderValue;

use super::container::Served;
use super::credentials::{Credentials, Environment, PASSWORD, TOKEN};
use super::endpoint::{Access, Endpoint, Scheme};
use crate::limits::SECRET_BYTES_MAX;
use crate::reload::text_of;
use crate::tls::client::{ClientFlags, ClientTls};

/// Gives the endpoints their credentials. `served` is the container's server, if they stand for it.
pub(crate) fn grant(
    endpoints: &mut [Endpoint],
    flags: &Credentials,
    environment: &Environment,
    served: Option<&Served>,
) -> Result<(), String> {
    let all = flags.or(environment)?;
    let authorization = authorization(flags, &all, environment)?;
    let proof = all.cluster.check()?.map(|settings| settings.proof);
    let proof = proof.or_else(|| served?.proof.clone());
    let own = served.map(Served::certificate).transpose()?.flatten();
    let wants_tls =
        if served.is_some() { own.is_some() } else { all.tls != ClientFlags::default() };
    for endpoint in endpoints.iter_mut().filter(|endpoint| endpoint.scheme == Scheme::Unsaid) {
        if wants_tls {
            *endpoint = Endpoint::parse(&endpoint.shown.replacen("http", "https", 1))?;
        } else if authorization.is_some() && served.is_none() && !endpoint.is_loopback() {
            return Err(format!(
                "{}: write https:// in front, or http:// to send the password or token unencrypted",
                endpoint.authority
            ));
        }
    }
    let needs_tls = endpoints.iter().any(|endpoint| endpoint.scheme == Scheme::Https);
    let tls = needs_tls.then(|| ClientTls::read(&all.tls, own)).transpose()?;
    let access = Access { tls, authorization, proof };
    for endpoint in endpoints {
        endpoint.access = access.clone();
    }
    Ok(())
}

/// Where flags choose between password and token, the variables of the other do not count.
fn authorization(
    flags: &Credentials,
    all: &Credentials,
    environment: &Environment,
) -> Result<Option<HeaderValue>, String> {
    let kinds = |of: &Credentials| {
        (!of.user.is_empty() || !of.password_file.is_empty(), !of.token_file.is_empty())
    };
    let (basic, bearer) = match (kinds(flags), kinds(all)) {
        ((false, false), (basic, bearer)) => (
            basic || environment.get(PASSWORD)?.is_some(),
            bearer || environment.get(TOKEN)?.is_some(),
        ),
        (chosen, _) => chosen,
    };
    let value = match (basic, bearer) {
        (false, false) => return Ok(None),
        (true, true) => return Err("either a user with a password or a token".to_owned()),
        (false, true) => format!(
            "Bearer {}",
            secret(&all.token_file, TOKEN, environment)?.unwrap_or_default().trim()
        ),
        _ if all.user.is_empty() => {
            return Err("a password needs --user or QUORUMGATE_USER".to_owned());
        }
        _ if all.user.contains(':') => {
            return Err(format!("--user takes a name alone: use --password-file or {PASSWORD}"));
        }
        (true, false) => {
            let password = secret(&all.password_file, PASSWORD, environment)?;
            let password =
                password.ok_or_else(|| format!("--user needs --password-file or {PASSWORD}"))?;
            format!("Basic {}", STANDARD.encode(format!("{}:{password}", all.user)))
        }
    };
    let mut value = HeaderValue::try_from(value).map_err(|_| "the token has control characters")?;
    value.set_sensitive(true);
    Ok(Some(value))
}

/// What the file holds if one is named, else the variable.
fn secret(file: &str, variable: &str, environment: &Environment) -> Result<Option<String>, String> {
    if file.is_empty() {
        return environment
            .get(variable)?
            .map(|value| line(value.as_bytes(), variable))
            .transpose();
    }
    line_of(file).map(Some)
}

pub(super) fn line_of(file: &str) -> Result<String, String> {
    line(std::fs::File::open(file).map_err(|err| format!("{file}: {err}"))?, file)
}

/// The only line of a file or a pipe, without what editors put around it.
pub(super) fn line(source: impl Read, name: &str) -> Result<String, String> {
    let mut bytes = Vec::new();
    let mut source = source.take(SECRET_BYTES_MAX + 1);
    source.read_to_end(&mut bytes).map_err(|err| format!("{name}: {err}"))?;
    if source.limit() == 0 {
        return Err(format!("{name} has more than {SECRET_BYTES_MAX} bytes"));
    }
    let text = text_of(&bytes).map_err(|why| format!("{name}: {why}"))?;
    match text.trim_end_matches(['\r', '\n']) {
        "" => Err(format!("{name} is empty")),
        lines if lines.contains('\n') => Err(format!("{name} has more than one line")),
        line => Ok(line.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_read_as_editors_and_powershell_save_it() {
        for saved in [&b"ab\n"[..], b"\xef\xbb\xbfab\r\n", b"\xff\xfea\0b\0\r\0\n\0"] {
            assert_eq!(line(saved, "file").as_deref(), Ok("ab"));
        }
    }

    #[test]
    fn a_token_leaves_the_machine_unencrypted_only_when_that_is_written_out() {
        let environment = [(TOKEN.into(), "hunter2".into())].into_iter().collect();
        for (url, is_granted) in [
            ("gate:9091", false),
            ("http://gate:9091", true),
            ("https://gate", true),
            ("localhost", true),
            ("[::1]:1", true),
        ] {
            let mut endpoints = [Endpoint::parse(url).unwrap()];
            let granted = grant(&mut endpoints, &Credentials::default(), &environment, None);
            assert_eq!(endpoints[0].access.authorization.is_some(), is_granted, "{url}");
            assert_eq!(granted.is_ok(), is_granted, "{url}");
            assert!(!format!("{endpoints:?}").contains("hunter2"));
        }
    }
}
