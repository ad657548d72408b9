//! Test certificates. A suite that needs them includes this file as its module `certs`.

use std::sync::Arc;

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose, SanType, date_time_ymd,
};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// A certificate authority, valid until January 1, 2100.
pub(crate) struct Authority(CertifiedIssuer<'static, KeyPair>);

/// A PEM certificate for server and client authentication, with its private key.
pub(crate) struct Identity {
    pub(crate) cert: String,
    pub(crate) key: String,
}

impl Authority {
    pub(crate) fn new(name: &str) -> Authority {
        let mut params = params(name, 2100);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        Authority(
            CertifiedIssuer::self_signed(
                params,
                KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
            )
            .unwrap(),
        )
    }

    pub(crate) fn pem(&self) -> String {
        self.0.pem()
    }

    /// Issues a certificate valid until 2090. Each name's syntax decides its SAN type: IP, URI, e-mail or DNS.
    pub(crate) fn issue(&self, names: &[&str]) -> Identity {
        self.issue_until(names, 2090)
    }

    /// Issues a certificate valid from 1975 until January 1 of `year`.
    pub(crate) fn issue_until(&self, names: &[&str], year: i32) -> Identity {
        self.issue_between(names, 1975, year)
    }

    /// Issues a certificate valid from January 1 of `from` until January 1 of `until`.
    pub(crate) fn issue_between(&self, names: &[&str], from: i32, until: i32) -> Identity {
        let mut params = params("common-name", until);
        params.not_before = date_time_ymd(from, 1, 1);
        params.subject_alt_names = names.iter().copied().map(alternative_name).collect();
        params.use_authority_key_identifier_extension = true;
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        Identity { cert: params.signed_by(&key, &self.0).unwrap().pem(), key: key.serialize_pem() }
    }
}

fn params(common_name: &str, until_year: i32) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.not_after = date_time_ymd(until_year, 1, 1);
    params
}

fn alternative_name(name: &str) -> SanType {
    match name.parse() {
        Ok(address) => SanType::IpAddress(address),
        Err(_) if name.contains("://") => SanType::URI(name.try_into().unwrap()),
        Err(_) if name.contains('@') => SanType::Rfc822Name(name.try_into().unwrap()),
        Err(_) => SanType::DnsName(name.try_into().unwrap()),
    }
}

#[expect(deprecated, reason = "only one crypto provider is compiled in")]
pub(crate) fn tls_config(identity: &Identity) -> Arc<ServerConfig> {
    let cert = CertificateDer::from_pem_slice(identity.cert.as_bytes()).unwrap();
    let key = PrivateKeyDer::from_pem_slice(identity.key.as_bytes()).unwrap();
    Arc::new(
        ServerConfig::builder().with_no_client_auth().with_single_cert(vec![cert], key).unwrap(),
    )
}
