//! Loads credentials and attaches them to the endpoints that the user named. Redirects and member
//! addresses never become endpoints, so a server cannot divert a password or token to another host.

use std::io::Read;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::HeaderValue;

use super::container::ContainerServer;
use super::credentials::{ClientCredentials, Credentials, Environment, PASSWORD, TOKEN};
use super::endpoint::{Access, Endpoint, Scheme};
use crate::limits::SECRET_BYTES_MAX;
use crate::reload::decode_text;
use crate::tls::client::{ClientFlags, ClientTls};

/// Attaches the credentials to `endpoints`. `server` is set if they are the container's server.
pub(crate) fn attach_credentials(
    endpoints: &mut [Endpoint],
    flags: &Credentials,
    environment: &Environment,
    server: Option<&ContainerServer>,
) -> Result<(), String> {
    let merged = flags.client.with_environment(environment)?;
    let authorization = authorization(&flags.client, &merged, environment)?;
    let peer_credentials = match flags.peer_flags(environment)?.validate() {
        // Beside the server, the variables may be only the part that its flags lack.
        Err(_)
            if server.is_some()
                && flags.peer_flags(&Environment::default())?.validate() == Ok(None) =>
        {
            None
        }
        settings => settings.map_err(|err| err.to_string())?.map(|settings| settings.credentials),
    };
    let peer_credentials = peer_credentials.or_else(|| server?.peer_credentials.clone());
    let server_cert = server.map(ContainerServer::certificate).transpose()?.flatten();
    let wants_tls = if server.is_some() {
        server_cert.is_some()
    } else {
        merged.tls() != ClientFlags::default()
    };
    for endpoint in endpoints.iter_mut().filter(|endpoint| endpoint.scheme == Scheme::Unspecified) {
        if wants_tls {
            *endpoint = Endpoint::parse(&endpoint.url.replacen("http", "https", 1))?;
        } else if authorization.is_some() && server.is_none() && !endpoint.is_loopback() {
            return Err(format!(
                "{}: the URL has no scheme; use https://, or http:// to send the password or token unencrypted",
                endpoint.authority
            ));
        }
    }
    let needs_tls = endpoints.iter().any(|endpoint| endpoint.scheme == Scheme::Https);
    let tls = needs_tls
        .then(|| ClientTls::load(&merged.tls(), server_cert))
        .transpose()
        .map_err(|err| err.to_string())?;
    let access = Access { tls, authorization, peer_credentials };
    for endpoint in endpoints {
        endpoint.access = access.clone();
    }
    Ok(())
}

/// Builds the `Authorization` header. If flags select basic or bearer authentication, the
/// environment variables of the other method are ignored.
fn authorization(
    flags: &ClientCredentials,
    merged: &ClientCredentials,
    environment: &Environment,
) -> Result<Option<HeaderValue>, String> {
    let methods = |from: &ClientCredentials| {
        (from.user.is_some() || from.password_file.is_some(), from.token_file.is_some())
    };
    let (basic, bearer) = match (methods(flags), methods(merged)) {
        ((false, false), (basic, bearer)) => (
            basic || environment.get(PASSWORD)?.is_some(),
            bearer || environment.get(TOKEN)?.is_some(),
        ),
        (chosen, _) => chosen,
    };
    let user = merged.user.as_deref().unwrap_or_default();
    let value = match (basic, bearer) {
        (false, false) => return Ok(None),
        (true, true) => {
            return Err("use either a user with a password or a token, not both \
                (check the flags and the QUORUMGATE_* environment variables)"
                .to_owned());
        }
        (false, true) => format!(
            "Bearer {}",
            secret(merged.token_file.as_deref(), TOKEN, environment)?.unwrap_or_default().trim()
        ),
        _ if user.is_empty() => {
            return Err("a password needs --user or QUORUMGATE_USER".to_owned());
        }
        _ if user.contains(':') => {
            return Err(format!(
                "--user must not contain a colon: pass the password with --password-file or {PASSWORD}"
            ));
        }
        (true, false) => {
            let password = secret(merged.password_file.as_deref(), PASSWORD, environment)?;
            let password =
                password.ok_or_else(|| format!("--user needs --password-file or {PASSWORD}"))?;
            format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
        }
    };
    let mut value = HeaderValue::try_from(value).map_err(|_| "the token has control characters")?;
    value.set_sensitive(true);
    Ok(Some(value))
}

/// Reads a secret from `file`, or from the environment variable if there is none.
fn secret(
    file: Option<&str>,
    variable: &str,
    environment: &Environment,
) -> Result<Option<String>, String> {
    let Some(file) = file else {
        let value = environment.get(variable)?;
        return value.map(|value| read_line(value.as_bytes(), variable)).transpose();
    };
    read_line_from_file(file).map(Some)
}

pub(in crate::ctl) fn read_line_from_file(file: &str) -> Result<String, String> {
    read_line(std::fs::File::open(file).map_err(|err| format!("{file}: {err}"))?, file)
}

/// Reads a single line from a file or pipe, without its byte order mark and line ending.
pub(in crate::ctl) fn read_line(source: impl Read, name: &str) -> Result<String, String> {
    let mut bytes = Vec::new();
    let mut source = source.take(SECRET_BYTES_MAX + 1);
    source.read_to_end(&mut bytes).map_err(|err| format!("{name}: {err}"))?;
    if source.limit() == 0 {
        return Err(format!(
            "{name} has more than {SECRET_BYTES_MAX} bytes; it must hold only the secret"
        ));
    }
    let text = decode_text(&bytes).map_err(|why| format!("{name}: {why}"))?;
    match text.trim_end_matches(['\r', '\n']) {
        "" => Err(format!("{name} is empty")),
        lines if lines.contains('\n') => {
            Err(format!("{name} has more than one line; it must hold only the secret"))
        }
        line => Ok(line.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_files_may_have_a_bom_crlf_or_utf16() {
        for saved in [&b"ab\n"[..], b"\xef\xbb\xbfab\r\n", b"\xff\xfea\0b\0\r\0\n\0"] {
            assert_eq!(read_line(saved, "file").as_deref(), Ok("ab"));
        }
    }

    #[test]
    fn plaintext_token_to_a_remote_host_requires_an_explicit_http_scheme() {
        let environment = [(TOKEN.into(), "hunter2".into())].into_iter().collect();
        for (url, is_granted) in [
            ("gate:9091", false),
            ("http://gate:9091", true),
            ("https://gate", true),
            ("localhost", true),
            ("[::1]:1", true),
        ] {
            let mut endpoints = [Endpoint::parse(url).unwrap()];
            let granted =
                attach_credentials(&mut endpoints, &Credentials::default(), &environment, None);
            assert_eq!(endpoints[0].access.authorization.is_some(), is_granted, "{url}");
            assert_eq!(granted.is_ok(), is_granted, "{url}");
            assert!(!format!("{endpoints:?}").contains("hunter2"));
        }
    }
}
