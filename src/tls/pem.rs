//! The only reader of PEM. Errors are phrases that the caller prefixes with the source.

use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::LoadError;
use crate::reload::decode_text;

const CORRUPT: &str = "holds PEM that is corrupt or truncated; copy it again from its source";
const ENCRYPTED: &str =
    "holds an encrypted key; remove the passphrase with `openssl pkey -in FILE`";
const BINARY: &str = "is binary, UTF-32 or corrupt; it must be PEM, so convert DER, PKCS #12 or a \
                      keystore with openssl or keytool";
const DASHES: &str = "-----";

/// The text of a PEM file or setting: ASCII, with each `BEGIN` and `END` on a line of its own.
pub(crate) struct Pem(String);

impl Pem {
    /// Accepts UTF-8 and UTF-16, and blocks that were concatenated, indented or joined into one line.
    pub(crate) fn new(bytes: &[u8]) -> Result<Pem, &'static str> {
        let decoded = decode_text(bytes).ok();
        // Every DER certificate and key has the tag 2. UTF-16 has at most two NUL bytes in a row.
        if decoded.is_none() && (bytes.contains(&2) || bytes.windows(3).any(|run| run == [0; 3])) {
            return Err(BINARY);
        }
        // PEM is ASCII, so this leaves it intact in concatenated files of different encodings.
        let bytes = decoded.as_ref().map_or(bytes, String::as_bytes);
        let ascii = bytes.iter().filter(|byte| (1..0x80).contains(*byte));
        let ascii: String = ascii.copied().map(char::from).collect();
        let mut lines = Vec::new();
        for line in ascii.split(['\n', '\r']).map(str::trim) {
            // After any other text, such as `#`, a block stays disabled.
            if !line.starts_with(DASHES) {
                lines.push(line.to_owned());
                continue;
            }
            for part in line.split(DASHES) {
                let is_boundary = part.starts_with("BEGIN ") || part.starts_with("END ");
                lines.push(if is_boundary {
                    format!("{DASHES}{part}{DASHES}")
                } else {
                    part.replace("\\r", "").replace("\\n", "")
                });
            }
        }
        Ok(Pem(lines.join("\n")))
    }

    /// Parses all certificates, in order. Fails if there is none.
    pub(crate) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, &'static str> {
        let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(self.0.as_bytes()).collect();
        let problem = match found {
            Ok(found) if !found.is_empty() => {
                if found.iter().all(|der| x509_parser::parse_x509_certificate(der).is_ok()) {
                    return Ok(found);
                }
                "holds a certificate that is not valid X.509; copy it again from its source"
            }
            _ if self.is_legacy_encrypted() => ENCRYPTED,
            Err(_) => CORRUPT,
            Ok(_) if self.has("PRIVATE KEY") => {
                "holds a private key and no certificate; are the two swapped?"
            }
            Ok(_) => {
                "holds no certificate in PEM (-----BEGIN CERTIFICATE-----); convert other formats, \
                 such as DER or PKCS #7, with openssl"
            }
        };
        Err(problem)
    }

    /// Parses the first private key: PKCS #8, PKCS #1 or SEC 1.
    pub(crate) fn private_key(&self) -> Result<PrivateKeyDer<'static>, &'static str> {
        let problem = match PrivateKeyDer::pem_slice_iter(self.0.as_bytes()).next() {
            Some(Ok(key)) => return Ok(key),
            _ if self.has("ENCRYPTED PRIVATE KEY") || self.is_legacy_encrypted() => ENCRYPTED,
            Some(Err(_)) => CORRUPT,
            None if self.has("CERTIFICATE") => {
                "holds a certificate and no private key; are the two swapped?"
            }
            None => {
                "holds no private key in PEM (-----BEGIN PRIVATE KEY-----); convert other formats, \
                 such as DER or PKCS #12, with openssl"
            }
        };
        Err(problem)
    }

    /// Parses CA certificates, with a warning about a part that looks effective but is ignored.
    pub(super) fn authorities(
        &self,
    ) -> Result<(Vec<CertificateDer<'static>>, Option<&'static str>), &'static str> {
        let warning = if self.has("X509 CRL") {
            Some("the CRL is ignored, so revoked certificates are still accepted")
        } else if self.has("PKCS7") || self.has("TRUSTED CERTIFICATE") {
            Some("PKCS7 and TRUSTED CERTIFICATE blocks are ignored; convert them")
        } else if self.count("END", "CERTIFICATE") > self.count("BEGIN", "CERTIFICATE") {
            Some("a certificate is ignored: its BEGIN line is missing or corrupt")
        } else {
            None
        };
        Ok((self.certificates()?, warning))
    }

    fn is_legacy_encrypted(&self) -> bool {
        self.0.contains("Proc-Type: 4,ENCRYPTED")
    }

    fn has(&self, label: &str) -> bool {
        self.count("BEGIN", label) > 0
    }

    /// Counts the `BEGIN` or `END` lines whose label ends with `label`.
    fn count(&self, boundary: &str, label: &str) -> usize {
        let start = format!("{DASHES}{boundary} ");
        let end = format!(" {label}{DASHES}");
        self.0.lines().filter(|line| line.starts_with(&start) && line.ends_with(&end)).count()
    }
}

/// Builds a trust store from CA certificates.
pub(crate) fn roots(authorities: &[CertificateDer<'static>]) -> Result<RootCertStore, LoadError> {
    let mut roots = RootCertStore::empty();
    for authority in authorities {
        roots.add(authority.clone()).map_err(LoadError::NotCa)?;
    }
    Ok(roots)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOCK: &str = "-----BEGIN CERTIFICATE-----\nAAEC\n-----END CERTIFICATE-----\n";

    #[test]
    fn utf16_may_be_indented_with_any_space() {
        let text = format!("\u{feff}\u{2003}{BLOCK}\u{3000}{BLOCK}");
        let bytes: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(Pem::new(&bytes).unwrap().count("BEGIN", "CERTIFICATE"), 2);
    }

    #[test]
    fn der_in_a_bundle_is_an_error() {
        let der = [0x30, 0x82, 0x01, 0x5b, 0xa0, 0x03, 0x02, 0x01, 0x02];
        assert_eq!(Pem::new(&[BLOCK.as_bytes(), &der].concat()).err(), Some(BINARY));
    }
}
