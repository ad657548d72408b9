//! snappy bodies in the framing format.

use snap::read::FrameDecoder;

use super::{DecodeResult, corrupt, read_limited};
use crate::exposition::ReserveMemory;

const CORRUPT: &str = "snappy: corrupt input";
const UNSUPPORTED: &str = "snappy: unsupported input";

/// Decompresses a complete body to at most `bytes_max` bytes.
pub(in crate::http) fn decode(
    encoded: &[u8],
    bytes_max: usize,
    reserve: ReserveMemory<'_>,
) -> DecodeResult {
    let describe = |_: &_, error: &_| corrupt(go_error_text(error));
    read_limited(FrameDecoder::new(encoded), encoded.len(), bytes_max, reserve, describe)
}

fn go_error_text(error: &std::io::Error) -> &'static str {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<snap::Error>());
    match cause {
        Some(snap::Error::UnsupportedChunkType { .. }) => UNSUPPORTED,
        // As in Go, an oversized chunk is unsupported, and any other wrong length is corrupt.
        Some(snap::Error::UnsupportedChunkLength { len, header: false }) if *len > 1 << 16 => {
            UNSUPPORTED
        }
        _ => CORRUPT,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::request::decode::DecodeError;
    use proptest::prelude::*;
    use std::io::Write as _;

    fn snappy(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = snap::write::FrameEncoder::new(Vec::new());
        encoder.write_all(bytes).unwrap();
        encoder.into_inner().unwrap()
    }

    fn decoded(encoded: &[u8], bytes_max: usize) -> Result<Vec<u8>, DecodeError> {
        decode(encoded, bytes_max, &mut |_| true)
    }

    #[test]
    fn decodes_frames() {
        let large = "metric_name{label=\"value\"} 12345\n".repeat(10_000);
        for bytes in [&b""[..], b"a 1\n", large.as_bytes()] {
            assert_eq!(decoded(&snappy(bytes), 1 << 20), Ok(bytes.to_vec()));
        }
        assert_eq!(decoded(b"", 0), Ok(Vec::new()));
    }

    #[test]
    fn reports_corruption_as_go_does() {
        let valid = snappy(b"metric 12345\n");
        let block = snap::raw::Encoder::new().compress_vec(b"metric 12345\n").unwrap();
        let mut bad_crc = valid.clone();
        bad_crc[14] ^= 1;
        for (encoded, text) in [
            (&block[..], CORRUPT),
            (b"a 1\n", CORRUPT),
            (b"a", CORRUPT),
            (&valid[..5], CORRUPT),
            (&valid[..valid.len() - 1], CORRUPT),
            (&bad_crc, CORRUPT),
            (&[&valid[..10], b"\x02\0\0\0"].concat(), UNSUPPORTED),
            (&[&valid[..10], b"\x00\xff\xff\xff"].concat(), UNSUPPORTED),
            (&[&valid[..10], b"\x01\x03\0\0abc"].concat(), CORRUPT),
        ] {
            assert_eq!(decoded(encoded, 1 << 20), Err(corrupt(text)), "{encoded:?}");
        }
        let skippable = [&valid[..10], b"\x80\x02\0\0ab", &valid[10..]].concat();
        assert_eq!(decoded(&skippable, 100), Ok(b"metric 12345\n".to_vec()));
    }

    #[test]
    fn stops_at_the_size_limit() {
        let bomb = snappy(&vec![b'a'; 3_000_000]);
        assert_eq!(decoded(&bomb, 1_000_000), Err(DecodeError::TooLarge));
        assert_eq!(decoded(&bomb, 2_999_999), Err(DecodeError::TooLarge));
        assert_eq!(decoded(&bomb, 3_000_000).map(|bytes| bytes.len()), Ok(3_000_000));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        #[test]
        fn round_trips(seed in any::<[u8; 7]>(), len in 0..200_000_usize) {
            let bytes: Vec<u8> = seed.iter().copied().cycle().take(len).collect();
            prop_assert_eq!(decoded(&snappy(&bytes), bytes.len()), Ok(bytes));
        }
    }

    proptest! {
        #[test]
        fn never_panics(bytes in proptest::collection::vec(any::<u8>(), 0..200), at in 0..200_usize) {
            let mut corrupted = snappy(&bytes);
            if !corrupted.is_empty() {
                let at = at % corrupted.len();
                corrupted[at] ^= 0x55;
            }
            drop(decoded(&corrupted, 1000));
            drop(decoded(&bytes, 1000));
        }
    }
}
