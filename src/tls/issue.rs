//! Making a CA and certificates, for people who have no tool for it.

use std::path::Path;
use std::time::Duration;

use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use rustls::pki_types::UnixTime;

use super::{earliest_end, files};
use crate::reload::Sources;

/// The name of replicas whose CA serves one cluster only. No host can have it.
pub(crate) const MEMBER_NAME: &str = "replica.quorumgate.invalid";
/// How long a new CA is valid.
pub(crate) const CA_DAYS: u32 = 3650;
const DAY: Duration = Duration::from_hours(24);
/// A certificate is valid at once, also where a clock is so far behind.
const BACKDATED: Duration = Duration::from_hours(1);

/// Whom a certificate is for. Only a cluster's is good for both ends, so no other passes for a member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Holder {
    #[default]
    Cluster,
    Server(Vec<String>),
    Client(String),
}

/// A certificate and its key, in PEM.
pub(crate) struct Issued {
    pub(crate) cert: String,
    pub(crate) key: String,
    /// Seconds since the Unix epoch.
    pub(crate) end: i64,
}

pub(super) fn authority_params(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

/// A new CA.
pub(crate) fn authority() -> Result<Issued, rcgen::Error> {
    let key = new_key()?;
    // Two CAs of one name confuse some clients while both are trusted.
    let name = format!("quorumgate CA {:08x}", crc32fast::hash(key.public_key_raw()));
    let mut params = authority_params(&name);
    let end = date(&mut params, now() + DAY * CA_DAYS);
    Ok(Issued { cert: params.self_signed(&key)?.pem(), key: key.serialize_pem(), end })
}

/// A certificate of the CA in these files, which ends with it at the latest.
pub(crate) fn certificate(
    ca: &Path,
    ca_key: &Path,
    holder: &Holder,
    days: u32,
) -> Result<Issued, String> {
    let mut sources = Sources::default();
    let chain = files::identity(&mut sources, ca, ca_key)?.cert;
    let ca_end = chain.get(..1).and_then(earliest_end).and_then(|end| end.try_into().ok());
    let ca_end = ca_end.map(Duration::from_secs).filter(|end| *end > now());
    let ca_end =
        ca_end.ok_or_else(|| format!("{}: has expired; begin a new folder", ca.display()))?;
    let key = KeyPair::from_pem(&sources.text(ca_key)?);
    let key = key.map_err(|err| format!("{}: no key in PKCS #8: {err}", ca_key.display()))?;
    let issuer = Issuer::from_ca_cert_pem(&sources.text(ca)?, key);
    let signed = issuer.and_then(|issuer| sign(&issuer, holder, ca_end.min(now() + DAY * days)));
    signed.map_err(|err| format!("{}: {err}", ca.display()))
}

fn sign(
    issuer: &Issuer<'_, KeyPair>,
    holder: &Holder,
    end: Duration,
) -> Result<Issued, rcgen::Error> {
    let (names, purposes) = match holder {
        Holder::Cluster => (vec![MEMBER_NAME.to_owned()], vec![ServerAuth, ClientAuth]),
        Holder::Server(hosts) => (hosts.clone(), vec![ServerAuth]),
        Holder::Client(name) => (vec![name.clone()], vec![ClientAuth]),
    };
    let common_name = format!("{:.64}", names.first().map_or("", String::as_str));
    let mut params = CertificateParams::new(names)?;
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = purposes;
    params.use_authority_key_identifier_extension = true;
    let (end, key) = (date(&mut params, end), new_key()?);
    Ok(Issued { cert: params.signed_by(&key, issuer)?.pem(), key: key.serialize_pem(), end })
}

fn now() -> Duration {
    Duration::from_secs(UnixTime::now().as_secs())
}

fn date(params: &mut CertificateParams, end: Duration) -> i64 {
    let epoch = rcgen::date_time_ymd(1970, 1, 1);
    (params.not_before, params.not_after) = (epoch + now() - BACKDATED, epoch + end);
    params.not_after.unix_timestamp()
}

/// On P-256: the library's default, P-384, makes each handshake several times as dear.
pub(super) fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}
