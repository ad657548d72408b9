//! gzip bodies: any number of members, each checked against its checksum and length.

use flate2::{Decompress, FlushDecompress, Status};

use super::{DecodeError, DecodeResult, Output, UNEXPECTED_EOF, corrupt};
use crate::exposition::ReserveMemory;

const INVALID_HEADER: &str = "gzip: invalid header";
const INVALID_CHECKSUM: &str = "gzip: invalid checksum";
const FIXED_HEADER_BYTES: usize = 10;
const TRAILER_BYTES: usize = 8;
/// Maximum length of a file name or comment in a header, including its NUL.
const HEADER_STRING_BYTES_MAX: usize = 512;

const FLAG_HEADER_CRC: u8 = 1 << 1;
const FLAG_EXTRA: u8 = 1 << 2;
const FLAG_NAME: u8 = 1 << 3;
const FLAG_COMMENT: u8 = 1 << 4;

/// The result of parsing the header of a gzip member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::http) enum Header {
    /// A valid header of this many bytes.
    Complete(usize),
    Incomplete,
    Invalid,
}

impl Header {
    pub(in crate::http) fn read(bytes: &[u8]) -> Header {
        read_header(bytes).map_or_else(|failure| failure, Header::Complete)
    }

    /// The error message if the body ends after `bytes`; `None` for a valid header.
    pub(in crate::http) fn error(self, bytes: &[u8]) -> Option<&'static str> {
        match self {
            Header::Complete(_) => None,
            Header::Incomplete if bytes.is_empty() => Some("EOF"),
            Header::Incomplete => Some(UNEXPECTED_EOF),
            Header::Invalid => Some(INVALID_HEADER),
        }
    }
}

fn read_header(bytes: &[u8]) -> Result<usize, Header> {
    let (fixed, mut rest) =
        bytes.split_first_chunk::<FIXED_HEADER_BYTES>().ok_or(Header::Incomplete)?;
    let &[0x1f, 0x8b, 8, flags, ..] = fixed else {
        return Err(Header::Invalid);
    };
    if flags & FLAG_EXTRA != 0 {
        let (len, after) = rest.split_first_chunk::<2>().ok_or(Header::Incomplete)?;
        let len = usize::from(u16::from_le_bytes(*len));
        rest = after.get(len..).ok_or(Header::Incomplete)?;
    }
    for flag in [FLAG_NAME, FLAG_COMMENT] {
        if flags & flag != 0 {
            rest = skip_string(rest)?;
        }
    }
    if flags & FLAG_HEADER_CRC != 0 {
        let (stated, after) = rest.split_first_chunk::<2>().ok_or(Header::Incomplete)?;
        let covered = bytes.len() - rest.len();
        let crc = crc32fast::hash(bytes.split_at(covered).0);
        if crc & 0xffff != u32::from(u16::from_le_bytes(*stated)) {
            return Err(Header::Invalid);
        }
        rest = after;
    }
    Ok(bytes.len() - rest.len())
}

fn skip_string(bytes: &[u8]) -> Result<&[u8], Header> {
    match bytes.iter().take(HEADER_STRING_BYTES_MAX).position(|&byte| byte == 0) {
        Some(len) => bytes.get(len + 1..).ok_or(Header::Incomplete),
        None if bytes.len() < HEADER_STRING_BYTES_MAX => Err(Header::Incomplete),
        None => Err(Header::Invalid),
    }
}

/// Decompresses a complete body to at most `bytes_max` bytes.
pub(in crate::http) fn decode(
    encoded: &[u8],
    bytes_max: usize,
    reserve: ReserveMemory<'_>,
) -> DecodeResult {
    let mut output = Output::new(encoded.len(), bytes_max, reserve);
    let mut rest = encoded;
    loop {
        let header = Header::read(rest);
        let Header::Complete(header_len) = header else {
            return Err(corrupt(header.error(rest).unwrap_or(INVALID_HEADER)));
        };
        let body = rest.split_at(header_len).1;
        rest = inflate_member(body, &mut output)?;
        if rest.is_empty() {
            return output.finish();
        }
    }
}

/// Decodes one member after its header and returns what follows it.
fn inflate_member<'a>(body: &'a [u8], output: &mut Output<'_>) -> Result<&'a [u8], DecodeError> {
    let start = output.bytes.len();
    let after = inflate(body, output)?;
    let Some((trailer, rest)) = after.split_first_chunk::<TRAILER_BYTES>() else {
        return Err(corrupt(UNEXPECTED_EOF));
    };
    let member = output.bytes.split_at(start).1;
    let stated = u64::from_le_bytes(*trailer);
    let actual = (member.len() as u64) << 32 | u64::from(crc32fast::hash(member));
    if stated == actual { Ok(rest) } else { Err(corrupt(INVALID_CHECKSUM)) }
}

/// Inflates one deflate stream and returns what follows it.
fn inflate<'a>(body: &'a [u8], output: &mut Output<'_>) -> Result<&'a [u8], DecodeError> {
    let mut inflater = Decompress::new(false);
    let mut rest = body;
    loop {
        output.reserve()?;
        let status = inflater.decompress_vec(rest, &mut output.bytes, FlushDecompress::None);
        let offset = usize::try_from(inflater.total_in()).unwrap_or(usize::MAX);
        rest = body.get(offset..).unwrap_or_default();
        let is_full = output.bytes.len() == output.bytes.capacity();
        match status {
            Ok(Status::StreamEnd) => return Ok(rest),
            Ok(_) if rest.is_empty() && !is_full => return Err(corrupt(UNEXPECTED_EOF)),
            Ok(_) => {}
            Err(_) => return Err(corrupt(&format!("flate: corrupt input before offset {offset}"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::Limits;
    use flate2::Compression;
    use flate2::write::GzEncoder;
    use proptest::prelude::*;
    use std::io::Write as _;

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
        check(b"", Err("EOF"));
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
        check(&with_flags(FLAG_NAME, &[b'x'; 600], b"a"), Err("gzip: invalid header"));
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
