//! Maps Go's names for TLS versions, cipher suites and curves to rustls.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::version::{TLS12, TLS13};
use rustls::{ConfigBuilder, NamedGroup, ServerConfig, SupportedCipherSuite, WantsVerifier};

use super::TlsServerConfig;
use crate::tls::LoadError::{self, Setting};

/// Suites that the Pushgateway supports and rustls does not.
const CBC_SUITES: [&str; 4] = [
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
];

#[derive(Clone, Copy, PartialEq, PartialOrd, serde::Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(super) enum Version {
    Tls10,
    Tls11,
    Tls12,
    Tls13,
}

/// The numbers are those of the TLS registry.
#[derive(Clone, Copy, PartialEq, serde::Deserialize)]
pub(super) enum Curve {
    #[serde(rename = "CurveP256")]
    P256 = 23,
    #[serde(rename = "CurveP384")]
    P384 = 24,
    #[serde(rename = "CurveP521")]
    P521 = 25,
    X25519 = 29,
}

/// Starts a server configuration with only the versions, suites and curves that `section` allows.
pub(super) fn config_builder(
    section: &TlsServerConfig,
    warnings: &mut Vec<&'static str>,
) -> Result<ConfigBuilder<ServerConfig, WantsVerifier>, LoadError> {
    let min = section.min_version.unwrap_or(Version::Tls12);
    let max = section.max_version.unwrap_or(Version::Tls13);
    if max < Version::Tls12 || max < min {
        return Err(Setting("max_version must be TLS12 or TLS13, and not below min_version"));
    }
    if min < Version::Tls12 {
        warnings.push("min_version: versions before TLS 1.2 are not supported");
    }
    let versions = [(Version::Tls13, &TLS13), (Version::Tls12, &TLS12)].into_iter();
    let versions: Vec<_> = versions
        .filter_map(|(name, version)| (min..=max).contains(&name).then_some(version))
        .collect();

    let mut provider = CryptoProvider::clone(&crate::tls::provider());
    if let Some(names @ [_, ..]) = section.cipher_suites.as_deref() {
        keep_suites(&mut provider.cipher_suites, names, warnings)?;
    }
    if let Some(curves @ [_, ..]) = section.curve_preferences.as_deref() {
        let allowed: Vec<_> = curves.iter().map(|curve| NamedGroup::from(*curve as u16)).collect();
        provider.kx_groups.retain(|group| allowed.contains(&group.name()));
        if provider.kx_groups.is_empty() {
            return Err(Setting(
                "curve_preferences: CurveP521 is not supported; add another curve",
            ));
        }
        if curves.contains(&Curve::P521) {
            warnings.push("curve_preferences: CurveP521 is not supported");
        }
    }
    ServerConfig::builder_with_provider(Arc::new(provider))
        .with_protocol_versions(&versions)
        .map_err(|_| Setting("cipher_suites has no suite for the versions up to max_version"))
}

/// Keeps only the named suites. TLS 1.3 suites may be named, but are always kept.
fn keep_suites(
    suites: &mut Vec<SupportedCipherSuite>,
    names: &[String],
    warnings: &mut Vec<&'static str>,
) -> Result<(), LoadError> {
    let name_of = |suite: &SupportedCipherSuite| {
        suite.suite().as_str().unwrap_or_default().replace("TLS13_", "TLS_")
    };
    let known: Vec<_> = suites.iter().map(name_of).collect();
    let is_cbc = |name: &String| CBC_SUITES.contains(&name.as_str());
    if let Some(name) = names.iter().find(|name| !known.contains(name) && !is_cbc(name)) {
        return Err(LoadError::UnknownCipher { name: name.clone(), known: known.join(", ") });
    }
    if names.iter().all(is_cbc) {
        return Err(Setting(
            "cipher_suites: CBC is not supported; add a suite with GCM or CHACHA20",
        ));
    }
    if names.iter().any(is_cbc) {
        warnings.push("cipher_suites: CBC is not supported");
    }
    suites.retain(|suite| suite.tls13().is_some() || names.contains(&name_of(suite)));
    Ok(())
}
