//! TLS of the client port, from `tls_server_config` of the web configuration.

mod algorithms;
mod clients;

use std::path::Path;
use std::sync::Arc;

use rustls::ServerConfig;
use rustls::crypto::ring::Ticketer;
use rustls::server::NoServerSessionStorage;
use rustls::sign::SingleCertAndKey;

use self::algorithms::{Curve, Version};
use self::clients::{ClientVerifier, Policy};
use super::{earliest_expiry, pem};
use crate::reload::Sources;

/// The `tls_server_config` section of the web configuration file. Empty strings count as unset.
#[derive(Default, PartialEq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TlsServerConfig {
    cert: Option<String>,
    cert_file: Option<String>,
    key: Option<String>,
    key_file: Option<String>,
    client_ca: Option<String>,
    client_ca_file: Option<String>,
    client_auth_type: Option<String>,
    client_allowed_sans: Option<Vec<String>>,
    min_version: Option<Version>,
    max_version: Option<Version>,
    cipher_suites: Option<Vec<String>>,
    /// Ignored, as in the Pushgateway.
    prefer_server_cipher_suites: Option<bool>,
    curve_preferences: Option<Vec<Curve>>,
}

/// The loaded TLS configuration of the client port.
pub(crate) struct WebTls {
    pub(crate) config: Arc<ServerConfig>,
    /// Whether client certificates are verified against the configured CAs.
    pub(crate) verifies_clients: bool,
    pub(crate) certificate_expiry: Option<i64>,
    pub(crate) client_ca_expiry: Option<i64>,
    /// Number of settings and list entries, used to detect a truncated file on reload.
    pub(crate) setting_count: usize,
    /// Warnings about settings that do not have their apparent effect.
    pub(crate) warnings: Vec<&'static str>,
}

impl TlsServerConfig {
    /// Loads the configuration, resolving paths against `dir`. Returns `None` for an empty section.
    /// With `alpn`, the server advertises HTTP/1.1 and HTTP/1.0 in the handshake.
    pub(crate) fn load(
        mut self,
        sources: &mut Sources,
        dir: &Path,
        alpn: bool,
    ) -> Result<Option<WebTls>, String> {
        for text in self.string_fields() {
            text.take_if(|text| text.is_empty());
        }
        if self == TlsServerConfig::default() {
            return Ok(None);
        }
        let setting_count = self.count_settings();
        let mut files = PemLoader { sources, dir };
        let chain = files.read("cert", [&self.cert_file, &self.cert], pem::certificates)?;
        let chain = chain.ok_or("missing one of cert or cert_file")?;
        let key = files.read("key", [&self.key_file, &self.key], pem::private_key)?;
        let key = pem::certified_key(chain, key.ok_or("missing one of key or key_file")?)?;
        let given = [&self.client_ca_file, &self.client_ca];
        let authorities = files.read("client_ca", given, pem::certificates)?.unwrap_or_default();

        let mut warnings = Vec::new();
        let builder = algorithms::config_builder(&self, &mut warnings)?;
        let policy = Policy::from_name(self.client_auth_type.as_deref())?;
        if self.client_allowed_sans.is_some() && !policy.verifies {
            warnings.push("client_allowed_sans protects nothing: client_auth_type verifies no CA");
        }
        let clients = ClientVerifier::new(policy, &authorities, self.client_allowed_sans)?;
        let certificate_expiry = earliest_expiry(&key.cert);
        let mut config = builder
            .with_client_cert_verifier(Arc::new(clients))
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(key)));
        if alpn {
            config.alpn_protocols = vec![b"http/1.1".to_vec(), b"http/1.0".to_vec()];
        }
        config.session_storage = Arc::new(NoServerSessionStorage {});
        // Tickets can be renewed indefinitely, so a session could outlive the client's certificate.
        if !policy.verifies {
            config.ticketer = Ticketer::new().map_err(|error| error.to_string())?;
        }
        Ok(Some(WebTls {
            config: Arc::new(config),
            verifies_clients: policy.verifies,
            certificate_expiry,
            client_ca_expiry: earliest_expiry(&authorities),
            setting_count,
            warnings,
        }))
    }

    fn string_fields(&mut self) -> [&mut Option<String>; 7] {
        let Self { cert, cert_file, key, key_file, client_ca, client_ca_file, .. } = self;
        [cert, cert_file, key, key_file, client_ca, client_ca_file, &mut self.client_auth_type]
    }

    fn count_settings(&mut self) -> usize {
        self.string_fields().into_iter().flatten().count()
            + [self.min_version, self.max_version].iter().flatten().count()
            + self.client_allowed_sans.as_ref().map_or(0, |names| 1 + names.len())
            + self.cipher_suites.as_ref().map_or(0, Vec::len)
            + self.curve_preferences.as_ref().map_or(0, Vec::len)
    }
}

/// Loads PEM settings, which are given inline or as a path relative to `dir`.
struct PemLoader<'a> {
    sources: &'a mut Sources,
    dir: &'a Path,
}

impl PemLoader<'_> {
    /// Parses the setting `key` from its file if one is given, or else from its inline value.
    fn read<T>(
        &mut self,
        key: &str,
        [file, inline]: [&Option<String>; 2],
        parse: fn(&str) -> Result<T, String>,
    ) -> Result<Option<T>, String> {
        let Some(file) = file else {
            return inline.as_deref().map(parse).transpose().map_err(|why| format!("{key} {why}"));
        };
        // Otherwise the "file not found" error would write a private key to the log.
        if file.contains("-----BEGIN") {
            return Err(format!("{key}_file must be a path; put inline PEM under `{key}`"));
        }
        let path = self.dir.join(file);
        let text = self.sources.text(&path).map_err(|why| format!("{key}_file {why}"))?;
        parse(&text).map(Some).map_err(|why| format!("{key}_file {} {why}", path.display()))
    }
}
