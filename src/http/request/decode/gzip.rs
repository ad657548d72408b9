//! gzip bodies: any number of members, each checked against its checksum and length.

use std::io::ErrorKind;

use flate2::bufread::MultiGzDecoder;

use super::{DecodeResult, corrupt, read_limited};
use crate::exposition::ReserveMemory;

const UNEXPECTED_EOF: &str = "unexpected EOF";
const INVALID_HEADER: &str = "gzip: invalid header";
/// The length of a header without its optional fields.
pub(in crate::http) const FIXED_HEADER_BYTES: usize = 10;

/// The error for a body that does not start like gzip. It needs only [`FIXED_HEADER_BYTES`].
pub(in crate::http) fn header_error(body: &[u8]) -> Option<&'static str> {
    match body {
        [] => Some("EOF"),
        _ if body.len() < FIXED_HEADER_BYTES => Some(UNEXPECTED_EOF),
        [0x1f, 0x8b, 8, ..] => None,
        _ => Some(INVALID_HEADER),
    }
}

/// Decompresses a complete body to at most `bytes_max` bytes.
pub(in crate::http) fn decode(
    encoded: &[u8],
    bytes_max: usize,
    reserve: ReserveMemory<'_>,
) -> DecodeResult {
    let decoder = MultiGzDecoder::new(encoded);
    read_limited(decoder, encoded.len(), bytes_max, reserve, |decoder, error| {
        if error.kind() == ErrorKind::UnexpectedEof {
            corrupt(UNEXPECTED_EOF)
        } else if decoder.header().is_none() {
            corrupt(INVALID_HEADER)
        } else if error.to_string().contains("checksum") {
            corrupt("gzip: invalid checksum")
        } else {
            let offset =
                (encoded.len() - decoder.get_ref().len()).saturating_sub(FIXED_HEADER_BYTES);
            corrupt(&format!("flate: corrupt input before offset {offset}"))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::request::decode::DecodeError;
    use crate::limits::Limits;
    use flate2::Compression;
    use flate2::write::GzEncoder;
    use proptest::prelude::*;
    use std::io::Write as _;

    const FLAG_HEADER_CRC: u8 = 1 << 1;
    const FLAG_EXTRA: u8 = 1 << 2;
    const FLAG_NAME: u8 = 1 << 3;
    const FLAG_COMMENT: u8 = 1 << 4;

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(bytes).unwrap();
        encoder.finish().unwrap()
    }

    fn decoded(encoded: &[u8], bytes_max: usize) -> Result<Vec<u8>, DecodeError> {
        decode(encoded, bytes_max, &mut |_| true)
    }

    fn check(encoded: &[u8], expected: Result<&[u8], &str>) {
        let expected = expected.map(<[u8]>::to_vec).map_err(corrupt);
        assert_eq!(decoded(encoded, 1 << 20), expected);
    }

    fn with_flags(flags: u8, optional: &[u8], bytes: &[u8]) -> Vec<u8> {
        let plain = gzip(bytes);
        let mut encoded = plain[..FIXED_HEADER_BYTES].to_vec();
        encoded[3] = flags;
        encoded.extend_from_slice(optional);
        encoded.extend_from_slice(&plain[FIXED_HEADER_BYTES..]);
        encoded
    }

    #[test]
    fn decodes_members() {
        check(&gzip(b"a 1\n"), Ok(b"a 1\n"));
        check(&gzip(b""), Ok(b""));
        check(&[gzip(b"a 1\n"), gzip(b""), gzip(b"b 2\n")].concat(), Ok(b"a 1\nb 2\n"));
        let large = "metric_name{label=\"value\"} 12345\n".repeat(10_000);
        check(&gzip(large.as_bytes()), Ok(large.as_bytes()));
    }

    #[test]
    fn reports_corruption_as_go_does() {
        let valid = gzip(b"metric 12345\nanother 1\n");
        assert_eq!(header_error(b""), Some("EOF"));
        check(&valid[..9], Err("unexpected EOF"));
        check(b"not gzip at all", Err("gzip: invalid header"));
        check(b"not gzip", Err("unexpected EOF"));
        for len in 1..valid.len() {
            check(&valid[..len], Err("unexpected EOF"));
        }
        let mut bad_crc = valid.clone();
        let at = bad_crc.len() - 8;
        bad_crc[at] ^= 1;
        check(&bad_crc, Err("gzip: invalid checksum"));
        let mut bad_len = valid.clone();
        let at = bad_len.len() - 1;
        bad_len[at] ^= 1;
        check(&bad_len, Err("gzip: invalid checksum"));
        check(&[&valid[..], b"junk"].concat(), Err("unexpected EOF"));
        check(&[&valid[..], b"longer junk"].concat(), Err("gzip: invalid header"));
        let mut bad_method = valid.clone();
        bad_method[2] = 7;
        check(&bad_method, Err("gzip: invalid header"));
        let mut bad_block = valid;
        bad_block[FIXED_HEADER_BYTES] = 0xff;
        assert!(matches!(
            decoded(&bad_block, 100),
            Err(DecodeError::Corrupt(text)) if text.starts_with("flate: corrupt input before offset ")
        ));
    }

    #[test]
    fn skips_optional_header_fields() {
        check(&with_flags(FLAG_NAME, b"file\0", b"a"), Ok(b"a"));
        check(&with_flags(FLAG_EXTRA, b"\x03\0xyz", b"a"), Ok(b"a"));
        check(&with_flags(FLAG_EXTRA | FLAG_NAME | FLAG_COMMENT, b"\0\0\0note\0", b"a"), Ok(b"a"));
        check(&with_flags(FLAG_HEADER_CRC, b"\0\0", b"a"), Err("gzip: invalid header"));
        check(&with_flags(FLAG_NAME, &vec![b'x'; 70_000], b"a"), Err("gzip: invalid header"));
        let mut stated = with_flags(FLAG_HEADER_CRC, b"", b"a");
        let crc = crc32fast::hash(&stated[..FIXED_HEADER_BYTES]);
        let crc = u16::try_from(crc & 0xffff).unwrap().to_le_bytes();
        stated.splice(FIXED_HEADER_BYTES..FIXED_HEADER_BYTES, crc);
        check(&stated, Ok(b"a"));
    }

    #[test]
    fn stops_at_the_size_limit() {
        let bomb = gzip(&vec![b'a'; 10_000_000]);
        assert_eq!(decoded(&bomb, 1_000_000), Err(DecodeError::TooLarge));
        assert_eq!(decoded(&bomb, 9_999_999), Err(DecodeError::TooLarge));
        assert_eq!(decoded(&bomb, 10_000_000).map(|bytes| bytes.len()), Ok(10_000_000));
        assert_eq!(decoded(&gzip(b"a"), 0), Err(DecodeError::TooLarge));
        let small = Limits { inflight_bytes: 8 << 10, ..Limits::default() };
        let mut reserve = |bytes| bytes <= small.inflight_bytes;
        assert_eq!(decode(&bomb, 10_000_000, &mut reserve), Err(DecodeError::Exhausted));
    }

    proptest! {
        #[test]
        #[ignore = "slow"]
        fn round_trips(bytes in proptest::collection::vec(any::<u8>(), 0..20_000)) {
            prop_assert_eq!(decoded(&gzip(&bytes), bytes.len()), Ok(bytes));
        }

        #[test]
        fn never_panics(bytes in proptest::collection::vec(any::<u8>(), 0..200), at in 0..200_usize) {
            let mut corrupted = gzip(&bytes);
            let at = at % corrupted.len();
            corrupted[at] ^= 0x55;
            drop(decoded(&corrupted, 1000));
            drop(decoded(&bytes, 1000));
        }
    }
}
