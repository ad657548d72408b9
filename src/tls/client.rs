//! TLS client for the command-line tools (to the client port) and for the trace exporter.

use std::io;
use std::path::Path;
use std::sync::Arc;

use rustls::CertificateError::{BadSignature, NotValidForNameContext, UnknownIssuer};
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::SingleCertAndKey;
use rustls::{AlertDescription, ClientConfig, Error, RootCertStore};
use x509_parser::parse_x509_certificate;

use super::certificate::{check_validity_period, date_problem};
use super::issue::MEMBER_NAME;
use super::signatures::verify_signatures;
use super::{LoadError, explain, files, provider, subject_alt_names};
use crate::reload::{Sources, with_path};

/// The `--tls.*` flags. An empty string means unset.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ClientFlags {
    pub(crate) ca_file: String,
    pub(crate) cert_file: String,
    pub(crate) key_file: String,
    pub(crate) server_name: String,
}

/// A TLS client configuration: trusted CAs, client certificate and server name override.
#[derive(Debug, Clone)]
pub(crate) struct ClientTls {
    pub(crate) config: Arc<ClientConfig>,
    pub(crate) server_name: String,
}

impl ClientTls {
    /// Loads the files. A server that presents `pinned` is trusted without further checks;
    /// `quorumgate ctl` pins the certificate of the server in its own container.
    pub(crate) fn load(
        flags: &ClientFlags,
        pinned: Option<CertificateDer<'static>>,
    ) -> Result<ClientTls, LoadError> {
        let mut sources = Sources::default();
        let trusted = match flags.ca_file.as_str() {
            "" => rustls_native_certs::load_native_certs().certs,
            file => files::certificates(&mut sources, Path::new(file))?,
        };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.iter().cloned());
        let config = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(ServerVerifier { roots, trusted, pinned }));
        let config = match (flags.cert_file.as_str(), flags.key_file.as_str()) {
            ("", "") => config.with_no_client_auth(),
            ("", _) | (_, "") => {
                return Err(LoadError::Setting(
                    "--tls.cert-file and --tls.key-file must be set together",
                ));
            }
            (cert, key) => {
                let identity = files::identity(&mut sources, Path::new(cert), Path::new(key))?;
                // Check locally, because the server's alert would not include the date.
                if let Some(why) = date_problem(&identity.cert) {
                    return Err(with_path(Path::new(cert))(why).into());
                }
                config.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity)))
            }
        };
        Ok(ClientTls { config: Arc::new(config), server_name: flags.server_name.clone() })
    }
}

/// Explains a TLS error and names the flag that may fix it. Returns `None` for other I/O errors.
pub(crate) fn explain_with_hint(err: &io::Error) -> Option<String> {
    let remedy = match err.get_ref()?.downcast_ref()? {
        Error::InvalidCertificate(UnknownIssuer | BadSignature) => " (--tls.ca-file)",
        Error::InvalidCertificate(NotValidForNameContext { presented, .. })
            if !presented.is_empty() =>
        {
            " (--tls.server-name)"
        }
        Error::AlertReceived(AlertDescription::CertificateRequired) => " (--tls.cert-file)",
        Error::AlertReceived(
            AlertDescription::BadCertificate | AlertDescription::CertificateUnknown,
        ) => "; the server's log has the reason",
        Error::InvalidMessage(_) => " (try http:// instead of https://)",
        _ => "",
    };
    Some(explain(err)? + remedy)
}

const PEER_CERTIFICATE: &str = "its certificate is that of a replica's peer port \
    (--cluster.listen-address); use the web port (--web.listen-address, 9091 by default)";

/// Verifies server certificates. Also accepts the pinned one and trusted self-signed ones.
#[derive(Debug)]
struct ServerVerifier {
    roots: RootCertStore,
    trusted: Vec<CertificateDer<'static>>,
    pinned: Option<CertificateDer<'static>>,
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.pinned.as_ref() == Some(leaf) {
            return Ok(ServerCertVerified::assertion());
        }
        // This would fail below too, but with a remedy that does not help.
        if name.to_str() != MEMBER_NAME && subject_alt_names(leaf) == [MEMBER_NAME] {
            return Err(Error::General(PEER_CERTIFICATE.to_owned()));
        }
        let parsed = ParsedCertificate::try_from(leaf)?;
        // Like curl and Go, but unlike rustls, accept a trusted CA as the leaf (`openssl req -x509`).
        if self.trusted.contains(leaf) {
            check_validity_period(leaf, now)?;
        } else if is_self_signed_ca(leaf) {
            return Err(UnknownIssuer.into());
        } else {
            let algorithms = provider().signature_verification_algorithms.all;
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &self.roots,
                chain,
                now,
                algorithms,
            )?;
        }
        let wrong_name = |_| NotValidForNameContext {
            expected: name.to_owned(),
            presented: subject_alt_names(leaf),
        };
        verify_server_name(&parsed, name).map_err(wrong_name)?;
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures!();
}

fn is_self_signed_ca(leaf: &CertificateDer<'_>) -> bool {
    parse_x509_certificate(leaf)
        .is_ok_and(|(_, leaf)| leaf.is_ca() && leaf.issuer() == leaf.subject())
}
