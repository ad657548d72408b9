//! Base64 in push paths: URL-safe, with optional padding, and as lenient as Go's decoder.
//!
//! Error messages need Go's offset and partial output, so the input is checked before it is decoded.

use base64::Engine as _;
use base64::alphabet::URL_SAFE;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};

const LENIENT: GeneralPurpose =
    GeneralPurpose::new(&URL_SAFE, NO_PAD.with_decode_allow_trailing_bits(true));

/// Invalid base64 input.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Corrupt {
    /// The offset of the offending byte in the input.
    pub(crate) at: usize,
    /// The output decoded before the error.
    pub(crate) decoded: Vec<u8>,
}

/// Decodes `encoded`: trailing `=` are cut, line breaks skipped, unused trailing bits ignored.
pub(crate) fn decode(encoded: &[u8]) -> Result<Vec<u8>, Corrupt> {
    let is_symbol = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    let len = encoded.iter().rposition(|byte| *byte != b'=').map_or(0, |last| last + 1);
    let invalid =
        encoded.iter().take(len).position(|byte| !is_symbol(byte) && !b"\r\n".contains(byte));
    let valid = encoded.iter().take(invalid.unwrap_or(len));
    let mut symbols: Vec<u8> = valid.copied().filter(is_symbol).collect();
    // A single symbol at the end has too few bits for a byte.
    let error_at = invalid.or_else(|| (symbols.len() % 4 == 1).then(|| len - 1));
    if error_at.is_some() {
        symbols.truncate(symbols.len() / 4 * 4);
    }
    let decoded = LENIENT.decode(symbols).expect("the symbols and their number are valid");
    match error_at {
        Some(at) => Err(Corrupt { at, decoded }),
        None => Ok(decoded),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::engine::general_purpose::{URL_SAFE, URL_SAFE_NO_PAD};
    use proptest::prelude::*;

    #[test]
    fn decodes_leniently_and_reports_the_error_offset() {
        let corrupt = |at, decoded: &str| Err(Corrupt { at, decoded: decoded.as_bytes().to_vec() });
        for (encoded, expected) in [
            ("", Ok(b"".to_vec())),
            ("=", Ok(b"".to_vec())),
            ("====", Ok(b"".to_vec())),
            ("Zm9v", Ok(b"foo".to_vec())),
            ("Zm9v=", Ok(b"foo".to_vec())),
            ("YQ", Ok(b"a".to_vec())),
            ("YQ==", Ok(b"a".to_vec())),
            ("Zh", Ok(b"f".to_vec())),
            ("_-8", Ok(b"\xff\xef".to_vec())),
            ("Zm\r\n9v", Ok(b"foo".to_vec())),
            ("Zm9v\n", Ok(b"foo".to_vec())),
            ("Z", corrupt(0, "")),
            ("Zm9vY", corrupt(4, "foo")),
            ("Zm9vYm*", corrupt(6, "foo")),
            ("Zm9vYm=9v", corrupt(6, "foo")),
            ("+/", corrupt(0, "")),
            ("Zm9v YQ", corrupt(4, "foo")),
        ] {
            assert_eq!(decode(encoded.as_bytes()), expected, "{encoded:?}");
        }
    }

    proptest! {
        #[test]
        fn decodes_the_output_of_the_base64_crate(bytes in proptest::collection::vec(any::<u8>(), 0..40)) {
            prop_assert_eq!(decode(URL_SAFE.encode(&bytes).as_bytes()), Ok(bytes.clone()));
            prop_assert_eq!(decode(URL_SAFE_NO_PAD.encode(&bytes).as_bytes()), Ok(bytes));
        }
    }
}
