//! Reads fields of a certificate without verifying it.

use std::net::IpAddr;
use std::time::Duration;

use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CertificateError, Error};
use x509_parser::extensions::GeneralName;
use x509_parser::parse_x509_certificate;
use x509_parser::time::ASN1Time;

use super::describe;

/// The subject alternative names: DNS, e-mail, IP and URI. The common name is not included.
pub(crate) fn subject_alt_names(certificate: &CertificateDer<'_>) -> Vec<String> {
    alt_names(certificate, |name| match *name {
        GeneralName::DNSName(text) | GeneralName::RFC822Name(text) | GeneralName::URI(text) => {
            Some(text.to_owned())
        }
        GeneralName::IPAddress(bytes) => {
            let short = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            let address = short.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
            Some(address.ok()?.to_canonical().to_string())
        }
        _ => None,
    })
}

/// The DNS names of a certificate.
pub(super) fn dns_names(certificate: &CertificateDer<'_>) -> Vec<String> {
    alt_names(certificate, |name| match *name {
        GeneralName::DNSName(name) => Some(name.to_owned()),
        _ => None,
    })
}

fn alt_names(
    der: &CertificateDer<'_>,
    text: fn(&GeneralName<'_>) -> Option<String>,
) -> Vec<String> {
    let Ok((_, parsed)) = parse_x509_certificate(der) else { return Vec::new() };
    let Ok(Some(names)) = parsed.subject_alternative_name() else { return Vec::new() };
    names.value.general_names.iter().filter_map(text).collect()
}

/// The earliest expiry time of these certificates, in seconds since the Unix epoch.
pub(crate) fn earliest_expiry(certificates: &[CertificateDer<'_>]) -> Option<i64> {
    let parsed = certificates.iter().filter_map(|der| parse_x509_certificate(der).ok());
    parsed.map(|(_, certificate)| certificate.validity().not_after.timestamp()).min()
}

/// Describes the leaf of `chain` if it has expired or is not valid yet.
pub(super) fn date_problem(chain: &[CertificateDer<'_>]) -> Option<String> {
    Some(describe(&check_validity_period(chain.first()?, UnixTime::now()).err()?))
}

pub(super) fn check_validity_period(
    leaf: &CertificateDer<'_>,
    time: UnixTime,
) -> Result<(), Error> {
    let (_, leaf) = parse_x509_certificate(leaf).map_err(|_| CertificateError::BadEncoding)?;
    let unix = |at: ASN1Time| {
        UnixTime::since_unix_epoch(Duration::from_secs(at.timestamp().try_into().unwrap_or(0)))
    };
    match (unix(leaf.validity().not_before), unix(leaf.validity().not_after)) {
        (not_before, _) if time < not_before => {
            Err(CertificateError::NotValidYetContext { time, not_before }.into())
        }
        (_, not_after) if time > not_after => {
            Err(CertificateError::ExpiredContext { time, not_after }.into())
        }
        _ => Ok(()),
    }
}
