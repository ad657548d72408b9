//! Why a handshake failed, for people. "It" is the other side.

use rustls::pki_types::UnixTime;
use rustls::{AlertDescription, CertificateError, Error};

/// A sentence for the error of TLS that is among the causes of an error, if there is one.
pub(crate) fn explain(error: &(dyn std::error::Error + 'static)) -> Option<String> {
    if let Some(error) = error.downcast_ref::<Error>() {
        return Some(sentence(error));
    }
    // The source of an I/O error skips what it wraps.
    match error.downcast_ref::<std::io::Error>() {
        Some(error) => explain(error.get_ref()?),
        None => explain(error.source()?),
    }
}

fn sentence(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(error) => format!("its certificate {}", fault(error)),
        Error::NoCertificatesPresented => "it has shown no certificate".to_owned(),
        Error::InvalidMessage(_) => "it does not speak TLS".to_owned(),
        Error::PeerIncompatible(what) => {
            format!("it has no TLS version, cipher suite or curve in common with ours ({what:?})")
        }
        Error::AlertReceived(alert) => match alert {
            AlertDescription::UnknownCA => "it refuses our certificate: unknown CA".to_owned(),
            AlertDescription::CertificateExpired => {
                "it refuses our certificate: expired, or not valid yet".to_owned()
            }
            AlertDescription::CertificateRequired => "it asks for a client certificate".to_owned(),
            AlertDescription::BadCertificate
            | AlertDescription::CertificateUnknown
            | AlertDescription::UnsupportedCertificate
            | AlertDescription::DecryptError
            | AlertDescription::AccessDenied => format!("it refuses our certificate ({alert:?})"),
            _ => format!("it has ended the handshake ({alert:?})"),
        },
        Error::General(text) => text.clone(),
        other => other.to_string(),
    }
}

fn fault(error: &CertificateError) -> String {
    match error {
        CertificateError::UnknownIssuer => "is signed by an unknown CA".to_owned(),
        CertificateError::BadSignature => {
            "has a wrong signature, as from an unknown CA with the name of a known one".to_owned()
        }
        CertificateError::ExpiredContext { not_after, .. } => {
            format!("has been expired since {}", date(*not_after))
        }
        CertificateError::NotValidYetContext { not_before, .. } => {
            format!("is not valid before {}", date(*not_before))
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            format!("has the wrong name: not {}, but [{}]", expected.to_str(), presented.join(", "))
        }
        CertificateError::NotValidForName => "has none of the allowed names".to_owned(),
        CertificateError::Other(other) => format!("is refused: {other}"),
        other => format!("is refused: {other}"),
    }
}

fn date(time: UnixTime) -> jiff::Timestamp {
    jiff::Timestamp::from_second(time.as_secs().cast_signed()).unwrap_or(jiff::Timestamp::MAX)
}
