//! The only reader of PEM. Errors are phrases that the caller prefixes with the source.

use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::LoadError;
use crate::reload::decode_text;

const CORRUPT: &str = "holds PEM that is corrupt or truncated; copy it again from its source";
const ENCRYPTED: &str =
    "holds an encrypted key; remove the passphrase with `openssl pkey -in FILE`";
const DASHES: &str = "-----";

/// Labels of blocks that are mistaken for a certificate or a key, each with its error.
const OTHER_BLOCKS: [(&str, &str); 6] = [
    ("CERTIFICATE REQUEST", "holds a certificate signing request (CSR); have a CA sign it first"),
    ("X509 CRL", "holds a certificate revocation list (CRL), which is not supported"),
    ("PKCS7", "holds a PKCS #7 bundle; convert it with `openssl pkcs7 -print_certs -in FILE`"),
    (
        "TRUSTED CERTIFICATE",
        "holds OpenSSL trust settings; remove them with `openssl x509 -in FILE`",
    ),
    ("OPENSSH PRIVATE KEY", "holds an SSH key; create a TLS key with `openssl genpkey`"),
    ("PUBLIC KEY", "holds a public key, which is neither a certificate nor a private key"),
];

/// The text of a PEM file or setting: ASCII, with each `BEGIN` and `END` on a line of its own.
pub(crate) struct Pem(String);

impl Pem {
    /// Accepts any text encoding, and blocks that were concatenated, indented or joined into one line.
    pub(crate) fn new(bytes: &[u8]) -> Result<Pem, &'static str> {
        let decoded = decode_text(bytes).ok();
        let bytes =
            decoded.as_ref().map_or_else(|| reject_binary(bytes), |text| Ok(text.as_bytes()))?;
        // PEM is ASCII, so this leaves it intact in concatenated files of different encodings.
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
            Ok(_) => match self.other_block() {
                Some(problem) => problem,
                None if self.has("PRIVATE KEY") => {
                    "holds a private key and no certificate; are the two swapped?"
                }
                None => "holds no certificate in PEM (-----BEGIN CERTIFICATE-----)",
            },
        };
        Err(problem)
    }

    /// Parses the first private key: PKCS #8, PKCS #1 or SEC 1.
    pub(crate) fn private_key(&self) -> Result<PrivateKeyDer<'static>, &'static str> {
        let problem = match PrivateKeyDer::pem_slice_iter(self.0.as_bytes()).next() {
            Some(Ok(key)) => return Ok(key),
            _ if self.has("ENCRYPTED PRIVATE KEY") || self.is_legacy_encrypted() => ENCRYPTED,
            Some(Err(_)) => CORRUPT,
            None => match self.other_block() {
                Some(problem) => problem,
                None if self.has("CERTIFICATE") => {
                    "holds a certificate and no private key; are the two swapped?"
                }
                None => "holds no private key in PEM (-----BEGIN PRIVATE KEY-----)",
            },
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

    fn other_block(&self) -> Option<&'static str> {
        OTHER_BLOCKS.iter().find(|(label, _)| self.has(label)).map(|(_, problem)| *problem)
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

/// Fails with the name of the format if `bytes` are not text.
fn reject_binary(bytes: &[u8]) -> Result<&[u8], &'static str> {
    match bytes {
        [0xfe, 0xed, 0xfe, 0xed, ..] | [0xce, 0xce, 0xce, 0xce, ..] => {
            Err("is a Java keystore, not PEM; convert it with `keytool -importkeystore \
             -deststoretype pkcs12`, then `openssl pkcs12 -nodes -in FILE`")
        }
        // A sequence that starts with version 3.
        [0x30, 0x80, 2, 1, 3, ..] | [0x30, 0x82, _, _, 2, 1, 3, ..] => {
            Err("is PKCS #12, not PEM; convert it with `openssl pkcs12 -nodes -in FILE`")
        }
        // Every certificate and key contains these ASN.1 tags, and text does not.
        _ if bytes.contains(&0x30) && bytes.contains(&2) => Err(
            "holds binary data, probably DER, not PEM; convert a certificate with `openssl x509 \
             -inform der -in FILE`, or a key with `openssl pkey -inform der -in FILE`",
        ),
        // A crash leaves NUL bytes in unwritten blocks. UTF-16 has at most two in a row.
        _ if bytes.windows(3).any(|run| run == [0; 3]) => Err(CORRUPT),
        _ => Ok(bytes),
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
