//! Verification of client certificates on the client port.

use std::sync::Arc;

use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DistinguishedName, Error};

use crate::tls::LoadError::{self, Setting};
use crate::tls::signatures::verify_signatures;
use crate::tls::{pem, provider, subject_alt_names};

/// Whether a `client_auth_type` requests, requires and verifies a client certificate.
#[derive(Debug, Clone, Copy)]
pub(super) struct Policy {
    pub(super) requests: bool,
    requires: bool,
    pub(super) verifies: bool,
}

const POLICIES: [(&str, Policy); 6] = [
    ("NoClientCert", Policy { requests: false, requires: false, verifies: false }),
    ("RequestClientCert", Policy { requests: true, requires: false, verifies: false }),
    ("RequireAnyClientCert", Policy { requests: true, requires: true, verifies: false }),
    ("RequireClientCert", Policy { requests: true, requires: true, verifies: false }),
    ("VerifyClientCertIfGiven", Policy { requests: true, requires: false, verifies: true }),
    ("RequireAndVerifyClientCert", Policy { requests: true, requires: true, verifies: true }),
];

impl Policy {
    pub(super) fn from_name(value: Option<&str>) -> Result<Policy, LoadError> {
        let value = value.unwrap_or("NoClientCert");
        let found = POLICIES.iter().find(|(name, _)| *name == value);
        found.map(|(_, policy)| *policy).ok_or_else(|| {
            let known = POLICIES.map(|(name, _)| name).join(", ");
            LoadError::UnknownAuthType { name: value.to_owned(), known }
        })
    }
}

/// Checks client certificates against the policy, the CAs and `client_allowed_sans`.
#[derive(Debug)]
pub(super) struct ClientVerifier {
    policy: Policy,
    /// Set if the policy verifies certificates.
    chain_verifier: Option<Arc<dyn ClientCertVerifier>>,
    authorities: Vec<DistinguishedName>,
    allowed_names: Option<Vec<String>>,
}

impl ClientVerifier {
    pub(super) fn new(
        policy: Policy,
        authorities: &[CertificateDer<'static>],
        allowed_names: Option<Vec<String>>,
    ) -> Result<ClientVerifier, LoadError> {
        if !policy.requests && !authorities.is_empty() {
            return Err(Setting(
                "client_ca needs a client_auth_type other than NoClientCert; set one, such as \
                 RequireAndVerifyClientCert, or remove client_ca and client_ca_file",
            ));
        }
        let roots =
            Arc::new(pem::roots(authorities).map_err(|why| LoadError::pem("client_ca", why))?);
        let authorities = roots.subjects();
        let build = || WebPkiClientVerifier::builder_with_provider(roots, provider()).build();
        let chain_verifier = policy.verifies.then(build).transpose();
        let chain_verifier = chain_verifier
            .map_err(|_| Setting("this client_auth_type needs client_ca or client_ca_file"))?;
        Ok(ClientVerifier { policy, chain_verifier, authorities, allowed_names })
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn offer_client_auth(&self) -> bool {
        self.policy.requests
    }

    fn client_auth_mandatory(&self) -> bool {
        self.policy.requires || (self.policy.requests && self.allowed_names.is_some())
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.authorities
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if let Some(chain_verifier) = &self.chain_verifier {
            chain_verifier.verify_client_cert(leaf, intermediates, now)?;
        }
        if let Some(allowed) = &self.allowed_names
            && !subject_alt_names(leaf).iter().any(|name| allowed.contains(name))
        {
            return Err(CertificateError::NotValidForName.into());
        }
        Ok(ClientCertVerified::assertion())
    }

    verify_signatures!();
}
