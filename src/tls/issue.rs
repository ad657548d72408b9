//! Generates a CA and certificates, for operators without their own PKI.

use std::path::Path;
use std::time::Duration;

use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use rustls::pki_types::UnixTime;

use super::key::pkcs8;
use super::{LoadError, earliest_expiry, files};
use crate::reload::{Sources, with_path};

/// The DNS name in generated member certificates, whose CA serves one cluster. No host can have it.
pub(crate) const MEMBER_NAME: &str = "replica.quorumgate.invalid";
/// How long a new CA is valid.
pub(crate) const CA_DAYS: u32 = 3650;
const DAY: Duration = Duration::from_hours(24);
/// Certificates are backdated by this much, to tolerate clock skew.
const BACKDATED: Duration = Duration::from_hours(1);

/// The purpose of a certificate. Only `Cluster` allows both server and client use, as members need.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum CertificateRole {
    #[default]
    Cluster,
    /// A server with these host names or IP addresses.
    Server(Vec<String>),
    /// A client with this name.
    Client(String),
}

/// A certificate and its key, in PEM.
pub(crate) struct Issued {
    pub(crate) cert: String,
    pub(crate) key: String,
    /// Expiry time in seconds since the Unix epoch.
    pub(crate) expires_at: i64,
}

pub(super) fn ca_params(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

/// Generates a self-signed CA.
pub(crate) fn new_ca() -> Result<Issued, rcgen::Error> {
    let key = new_key()?;
    // Use a unique name: two trusted CAs with the same name confuse some clients.
    let name = format!("quorumgate CA {:08x}", crc32fast::hash(key.public_key_raw()));
    let mut params = ca_params(&name);
    let expires_at = set_validity(&mut params, now() + DAY * CA_DAYS);
    Ok(Issued { cert: params.self_signed(&key)?.pem(), key: key.serialize_pem(), expires_at })
}

/// Issues a certificate from the CA in these files. It expires after `days`, or earlier with the CA.
pub(crate) fn new_certificate(
    ca: &Path,
    ca_key: &Path,
    role: &CertificateRole,
    days: u32,
) -> Result<Issued, LoadError> {
    let mut sources = Sources::default();
    let chain = files::identity(&mut sources, ca, ca_key)?.cert;
    let ca_cert = chain.first().expect("a chain has the certificate of its key");
    let ca_expiry = chain.get(..1).and_then(earliest_expiry).and_then(|end| end.try_into().ok());
    let ca_expiry = ca_expiry.map(Duration::from_secs).filter(|end| *end > now());
    let ca_expiry = ca_expiry.ok_or_else(|| {
        with_path(ca)("the CA has expired; create a new one in an empty directory")
    })?;
    let key = files::pem(&mut sources, ca_key)?.private_key().map_err(with_path(ca_key))?;
    let key = KeyPair::try_from(&pkcs8(&key, ca_cert)).map_err(with_path(ca_key))?;
    let issuer = Issuer::from_ca_cert_der(ca_cert, key);
    let signed = issuer.and_then(|issuer| sign(&issuer, role, ca_expiry.min(now() + DAY * days)));
    Ok(signed.map_err(with_path(ca))?)
}

/// Generates a key and its certificate, which expires at `end` (time since the Unix epoch).
fn sign(
    issuer: &Issuer<'_, KeyPair>,
    role: &CertificateRole,
    end: Duration,
) -> Result<Issued, rcgen::Error> {
    let (names, purposes) = match role {
        CertificateRole::Cluster => (vec![MEMBER_NAME.to_owned()], vec![ServerAuth, ClientAuth]),
        CertificateRole::Server(hosts) => (hosts.clone(), vec![ServerAuth]),
        CertificateRole::Client(name) => (vec![name.clone()], vec![ClientAuth]),
    };
    let common_name = format!("{:.64}", names.first().map_or("", String::as_str));
    let mut params = CertificateParams::new(names)?;
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = purposes;
    params.use_authority_key_identifier_extension = true;
    let expires_at = set_validity(&mut params, end);
    let key = new_key()?;
    Ok(Issued { cert: params.signed_by(&key, issuer)?.pem(), key: key.serialize_pem(), expires_at })
}

fn now() -> Duration {
    Duration::from_secs(UnixTime::now().as_secs())
}

/// Makes the certificate valid from now (backdated) until `end`, and returns `end` in Unix seconds.
fn set_validity(params: &mut CertificateParams, end: Duration) -> i64 {
    let epoch = rcgen::date_time_ymd(1970, 1, 1);
    (params.not_before, params.not_after) = (epoch + now() - BACKDATED, epoch + end);
    params.not_after.unix_timestamp()
}

/// Generates a P-256 key. The library's default, P-384, makes each handshake several times slower.
pub(super) fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}
