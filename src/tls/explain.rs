//! Human-readable descriptions of TLS errors.

use rustls::pki_types::UnixTime;
use rustls::{AlertDescription as Alert, CertificateError, Error};

/// Errors of webpki that rustls passes on by name, each with its cause and remedy.
const WEBPKI_ERRORS: [(&str, &str); 4] = [
    (
        "UnsupportedCertVersion",
        "is X.509 version 1; reissue it with an extension such as subjectAltName \
         (`openssl x509 -req -extfile FILE`)",
    ),
    (
        "CaUsedAsEndEntity",
        "is a CA certificate (CA:TRUE), the default of `openssl req -x509`; reissue it with \
         `-addext basicConstraints=critical,CA:FALSE`",
    ),
    (
        "EndEntityUsedAsCa",
        "is signed by an intermediate that is not a CA; reissue the intermediate with CA:TRUE",
    ),
    ("UnsupportedCriticalExtension", "has an unknown critical extension; reissue it without one"),
];

/// Describes the rustls error in `error`'s source chain, if there is one.
pub(crate) fn explain(error: &(dyn std::error::Error + 'static)) -> Option<String> {
    if let Some(error) = error.downcast_ref::<Error>() {
        return Some(describe(error));
    }
    // `io::Error::source` skips the error that it wraps.
    match error.downcast_ref::<std::io::Error>() {
        Some(error) => explain(error.get_ref()?),
        None => explain(error.source()?),
    }
}

/// Describes an error in terms of this side and the other side.
pub(crate) fn describe(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(error) => format!("its certificate {}", problem(error)),
        Error::NoCertificatesPresented => "the other side presented no certificate".to_owned(),
        Error::InvalidMessage(_) => "the other side does not speak TLS".to_owned(),
        Error::PeerIncompatible(what) => {
            format!("the two sides have no TLS version, cipher suite or curve in common ({what:?})")
        }
        Error::AlertReceived(alert) => match alert {
            Alert::UnknownCA => "the other side rejected our certificate: unknown CA".to_owned(),
            Alert::CertificateExpired => {
                "the other side rejected our certificate: expired, or not valid yet".to_owned()
            }
            Alert::CertificateRequired => "the other side requires a client certificate".to_owned(),
            Alert::BadCertificate
            | Alert::CertificateUnknown
            | Alert::UnsupportedCertificate
            | Alert::DecryptError
            | Alert::AccessDenied => {
                format!("the other side rejected our certificate ({alert:?})")
            }
            _ => format!("the other side aborted the handshake ({alert:?})"),
        },
        Error::General(text) => text.clone(),
        other => other.to_string(),
    }
}

/// What is wrong with a certificate, as a phrase that follows "its certificate".
fn problem(error: &CertificateError) -> String {
    match error {
        CertificateError::UnknownIssuer => "is signed by an unknown CA".to_owned(),
        CertificateError::BadSignature => {
            "has an invalid signature, perhaps from an unknown CA with the name of a trusted one"
                .to_owned()
        }
        CertificateError::ExpiredContext { not_after, .. } => {
            format!("has been expired since {}", date(*not_after))
        }
        CertificateError::NotValidYetContext { not_before, .. } => {
            format!("is not valid before {}", date(*not_before))
        }
        CertificateError::NotValidForNameContext { expected, presented }
            if presented.is_empty() =>
        {
            format!(
                "has no subject alternative name, and the common name does not count; reissue it \
                 with a subjectAltName for {}",
                expected.to_str()
            )
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            format!("has the wrong name: not {}, but [{}]", expected.to_str(), presented.join(", "))
        }
        CertificateError::NotValidForName => {
            "has none of the allowed names (client_allowed_sans); \
            only subject alternative names count, not the common name"
                .to_owned()
        }
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            "has an unsupported signature, such as SHA-1 or P-521; reissue it with SHA-256, from \
             a CA with an RSA, P-256, P-384 or Ed25519 key (an unknown CA with the name of a trusted \
             one also causes this)"
                .to_owned()
        }
        CertificateError::Other(other) => {
            let name = other.to_string();
            let known = WEBPKI_ERRORS.iter().find(|(known, _)| name == *known);
            known.map_or_else(|| format!("is rejected: {name}"), |(_, text)| (*text).to_owned())
        }
        other => format!("is rejected: {other}"),
    }
}

fn date(time: UnixTime) -> jiff::Timestamp {
    jiff::Timestamp::from_second(time.as_secs().cast_signed()).unwrap_or(jiff::Timestamp::MAX)
}
