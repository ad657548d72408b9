//! TLS of the client port, from `tls_server_config` of the web configuration.

mod algorithms;
mod clients;
mod reload;

use std::path::Path;
use std::sync::Arc;

use rustls::ServerConfig;
use rustls::crypto::ring::Ticketer;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::server::danger::ClientCertVerifier as _;
use rustls::sign::{CertifiedKey, SingleCertAndKey};

use self::algorithms::{Curve, Version};
use self::clients::{ClientVerifier, Policy};
use super::LoadError::{self, Setting};
use super::certificate::{date_problem, earliest_expiry};
use super::key::certified_key;
use super::pem::Pem;
use crate::reload::Sources;

/// The `tls_server_config` section of the web configuration file. Empty strings count as unset.
#[derive(Clone, Default, PartialEq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TlsServerConfig {
    cert: Option<String>,
    cert_file: Option<String>,
    key: Option<String>,
    key_file: Option<String>,
    client_ca: Option<String>,
    client_ca_file: Option<String>,
    client_auth_type: Option<String>,
    #[serde(default)]
    client_allowed_sans: AllowedNames,
    min_version: Option<Version>,
    max_version: Option<Version>,
    cipher_suites: Option<Vec<String>>,
    /// Ignored, as in the Pushgateway.
    prefer_server_cipher_suites: Option<bool>,
    curve_preferences: Option<Vec<Curve>>,
}

/// `client_allowed_sans`. Without a list, every name is allowed.
#[derive(Clone, Default, PartialEq, serde::Deserialize)]
#[serde(from = "Option<Vec<Option<String>>>")]
struct AllowedNames {
    names: Option<Vec<String>>,
    is_valueless: bool,
}

impl From<Option<Vec<Option<String>>>> for AllowedNames {
    fn from(list: Option<Vec<Option<String>>>) -> AllowedNames {
        let names = list.map(|names| names.into_iter().flatten().collect::<Vec<_>>());
        AllowedNames { is_valueless: names.is_none(), names }
    }
}

/// The loaded TLS configuration of the client port.
pub(crate) struct WebTls {
    pub(crate) config: Arc<ServerConfig>,
    /// Whether client certificates are verified against the configured CAs.
    pub(crate) verifies_clients: bool,
    pub(crate) certificate_expiry: Option<i64>,
    pub(crate) client_ca_expiry: Option<i64>,
    /// Warnings about settings that do not have their apparent effect.
    pub(crate) warnings: Vec<&'static str>,
    clients: Arc<ClientVerifier>,
    /// With `identity` and `authorities`, what a reload falls back on.
    settings: TlsServerConfig,
    identity: CertifiedKey,
    authorities: Vec<CertificateDer<'static>>,
}

impl WebTls {
    /// Whether only clients with a verified certificate can connect.
    pub(crate) fn authenticates_clients(&self) -> bool {
        self.verifies_clients && self.clients.client_auth_mandatory()
    }

    /// Repeats the handshake's check of a client's certificates, for a connection that is open.
    pub(crate) fn check_client(&self, chain: &[CertificateDer<'_>]) -> Result<(), rustls::Error> {
        match chain.split_first() {
            Some((leaf, rest)) if self.clients.offer_client_auth() => {
                self.clients.verify_client_cert(leaf, rest, UnixTime::now()).map(drop)
            }
            None if self.clients.client_auth_mandatory() => {
                Err(rustls::Error::NoCertificatesPresented)
            }
            _ => Ok(()),
        }
    }
}

impl TlsServerConfig {
    /// Unsets empty strings, and returns whether no setting is left, which means no TLS.
    pub(crate) fn is_empty(&mut self) -> bool {
        for text in self.string_fields() {
            text.take_if(|text| text.is_empty());
        }
        let valueless = AllowedNames::from(None);
        let valueless = TlsServerConfig { client_allowed_sans: valueless, ..Self::default() };
        *self == TlsServerConfig::default() || *self == valueless
    }

    /// Loads the configuration, resolving paths against `dir`. Returns `None` for an empty section.
    /// With `alpn`, the server advertises HTTP/1.1 and HTTP/1.0 in the handshake.
    pub(crate) fn load(
        mut self,
        sources: &mut Sources,
        dir: &Path,
        alpn: bool,
    ) -> Result<Option<WebTls>, LoadError> {
        if self.is_empty() { Ok(None) } else { self.build(sources, dir, alpn, None).map(Some) }
    }

    /// Loads the certificate and key. Invalid dates are an error only while `active` has valid ones.
    fn load_identity(
        &self,
        files: &mut PemLoader<'_>,
        active: Option<&WebTls>,
    ) -> Result<CertifiedKey, LoadError> {
        let chain = files.read("cert", [&self.cert_file, &self.cert], Pem::certificates)?;
        let chain = chain.ok_or(Setting("missing one of cert or cert_file"))?;
        let key = files.read("key", [&self.key_file, &self.key], Pem::private_key)?;
        let identity =
            certified_key(chain, &key.ok_or(Setting("missing one of key or key_file"))?)?;
        if let Some(why) = date_problem(&identity.cert) {
            let name = self.cert_file.as_deref().unwrap_or("cert");
            if active.is_some_and(|active| date_problem(&active.identity.cert).is_none()) {
                return Err(LoadError::Dates { cert: name.to_owned(), why });
            }
            files.sources.warn(format!(
                "{name}: {why}, so clients reject it; replace it, or correct the clock"
            ));
        }
        Ok(identity)
    }

    fn build(
        self,
        sources: &mut Sources,
        dir: &Path,
        alpn: bool,
        active: Option<&WebTls>,
    ) -> Result<WebTls, LoadError> {
        let mut files = PemLoader { sources, dir };
        let key = self.load_identity(&mut files, active);
        let key = files.sources.recover(key, active.map(|tls| tls.identity.clone()))?;
        let given = [&self.client_ca_file, &self.client_ca];
        let authorities = files.read("client_ca", given, Pem::authorities).map(|loaded| {
            let (authorities, warning) = loaded.unwrap_or_default();
            if let Some(warning) = warning {
                files.sources.warn(format!("client_ca: {warning}"));
            }
            authorities
        });
        let authorities =
            sources.recover(authorities, active.map(|tls| tls.authorities.clone()))?;

        let mut warnings = Vec::new();
        let builder = algorithms::config_builder(&self, &mut warnings)?;
        let policy = Policy::from_name(self.client_auth_type.as_deref())?;
        let AllowedNames { names, is_valueless } = self.client_allowed_sans.clone();
        if is_valueless {
            warnings
                .push("client_allowed_sans has no value, which allows every name; [] allows none");
        }
        if names.is_some() && !policy.verifies {
            warnings.push("client_allowed_sans protects nothing: client_auth_type verifies no CA");
        }
        let clients = Arc::new(ClientVerifier::new(policy, &authorities, names)?);
        let certificate_expiry = earliest_expiry(&key.cert);
        let mut config = builder
            .with_client_cert_verifier(clients.clone())
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(key.clone())));
        if alpn {
            config.alpn_protocols = vec![b"http/1.1".to_vec(), b"http/1.0".to_vec()];
        }
        config.session_storage = Arc::new(NoServerSessionStorage {});
        // Tickets can be renewed indefinitely, so a session could outlive the client's certificate.
        if !policy.verifies {
            config.ticketer = Ticketer::new()?;
        }
        Ok(WebTls {
            config: Arc::new(config),
            verifies_clients: policy.verifies,
            certificate_expiry,
            client_ca_expiry: earliest_expiry(&authorities),
            warnings,
            clients,
            settings: self,
            identity: key,
            authorities,
        })
    }

    fn string_fields(&mut self) -> [&mut Option<String>; 7] {
        let Self { cert, cert_file, key, key_file, client_ca, client_ca_file, .. } = self;
        [cert, cert_file, key, key_file, client_ca, client_ca_file, &mut self.client_auth_type]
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
        parse: fn(&Pem) -> Result<T, &'static str>,
    ) -> Result<Option<T>, LoadError> {
        let parse = |bytes: &[u8]| parse(&Pem::new(bytes)?);
        let Some(file) = file else {
            let parsed = inline.as_deref().map(str::as_bytes).map(parse);
            return parsed.transpose().map_err(|why| LoadError::pem(key, why));
        };
        let setting = format!("{key}_file");
        // Otherwise the "file not found" error would write a private key to the log.
        if file.contains("-----BEGIN") {
            let why = format!("must be a path; put inline PEM under `{key}`");
            return Err(LoadError::pem(&setting, why));
        }
        let path = self.dir.join(file);
        let bytes = self.sources.bytes(&path).map_err(|why| LoadError::pem(&setting, why))?;
        let setting = format!("{setting} {}", path.display());
        parse(&bytes).map(Some).map_err(|why| LoadError::pem(&setting, why))
    }
}
