use std::fmt::Write as _;
use std::io::{Read, Write as _};

use super::huffman::{LONGEST, Leaves};
use super::token::{MAX_DISTANCE, Token};
use super::*;

/// A seeded xorshift generator.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        usize::try_from(self.0 >> 32).unwrap() % bound
    }

    /// A number below `2^bits`, with all magnitudes equally likely.
    fn magnitude(&mut self, bits: usize) -> usize {
        let bits = self.below(bits + 1);
        self.below(1 << bits)
    }

    fn bytes(&mut self, len: usize, alphabet: usize) -> Vec<u8> {
        (0..len).map(|_| u8::try_from(self.below(alphabet)).unwrap()).collect()
    }

    /// Noise and copies, of all lengths and distances.
    fn mixture(&mut self) -> Vec<u8> {
        let (len, alphabet) = (self.magnitude(18), 1 + self.magnitude(8));
        let mut out = Vec::new();
        while out.len() < len {
            let literals = 1 + self.magnitude(9);
            out.extend(self.bytes(literals, alphabet));
            let distance = (1 + self.magnitude(16)).min(out.len());
            for _ in 0..self.magnitude(10) {
                out.push(out[out.len() - distance]);
            }
        }
        out.truncate(len);
        out
    }
}

fn random() -> Random {
    Random(0x2545_f491_4f6c_dd1d)
}

fn gunzip<'a>(pieces: impl IntoIterator<Item = &'a Deflated>) -> Vec<u8> {
    let (mut gzip, mut file) = (Gzip::EMPTY, GZIP_HEADER.to_vec());
    for piece in pieces {
        gzip.add(piece);
        file.extend_from_slice(&piece.bytes);
    }
    file.extend_from_slice(&gzip.finish());
    let mut out = Vec::new();
    flate2::bufread::MultiGzDecoder::new(&*file).read_to_end(&mut out).unwrap();
    out
}

/// Checks the round trip and the bound on growth, and returns the compressed length.
fn check(plain: &[u8]) -> usize {
    let piece = Deflater::default().deflate(plain);
    assert!(gunzip([&piece]) == plain, "{} bytes", plain.len());
    assert!(piece.bytes.len() <= plain.len() + 5 * plain.len().div_ceil(MAX_BLOCK));
    piece.bytes.len()
}

fn fibonacci() -> impl Iterator<Item = u32> {
    std::iter::successors(Some((1, 2)), |&(a, b)| Some((b, a + b))).map(|(a, _)| a)
}

#[test]
fn any_sequence_of_pieces_is_a_gzip_file() {
    let (mut random, mut deflater) = (random(), Deflater::default());
    let plain: Vec<_> = (0..50).map(|_| random.mixture()).collect();
    let pieces: Vec<_> = plain.iter().map(|plain| deflater.deflate(plain)).collect();
    assert_eq!(gunzip([]), b"");
    assert!(gunzip(&pieces) == plain.concat());
    assert!(gunzip(pieces.iter().rev()).iter().eq(plain.iter().rev().flatten()));
}

#[test]
fn a_piece_does_not_depend_on_what_was_compressed_before() {
    let (mut random, mut used) = (random(), Deflater::default());
    for _ in 0..100 {
        let plain = random.mixture();
        for plain in [&plain, &plain[plain.len() / 2..], &plain] {
            assert!(used.deflate(plain).bytes == Deflater::default().deflate(plain).bytes);
        }
    }
}

#[test]
#[ignore = "slow"]
fn mixtures_of_noise_and_copies_round_trip() {
    let mut random = random();
    for _ in 0..1000 {
        check(&random.mixture());
    }
}

#[test]
#[ignore = "slow"]
fn runs_and_noise_round_trip_at_the_limits_of_matches_and_blocks() {
    let mut random = random();
    for len in (0..800).chain(MAX_BLOCK - 2..MAX_BLOCK + 10).chain([2 * MAX_BLOCK]) {
        check(&vec![0; len]);
        check(&random.bytes(len, 256));
        check(&random.bytes(len, 150));
    }
    assert!(check(&vec![7; 1 << 20]) < 1500);
}

#[test]
fn stored_and_compressed_blocks_alternate() {
    let mut random = random();
    let blocks = [256, 3, 256, 256, 1, 100, 256].map(|alphabet| random.bytes(MAX_BLOCK, alphabet));
    assert!(check(&blocks.concat()) < 6 * MAX_BLOCK);
}

#[test]
fn a_match_reaches_back_32_kib_and_no_further() {
    let noise = random().bytes(200, 256);
    // The second offset puts the copy into another block than the original.
    for offset in [0, MAX_BLOCK - 1000] {
        let len = |distance: usize| {
            check(
                &[&vec![0; offset], &noise[..], &vec![0; distance - noise.len()], &noise].concat(),
            )
        };
        let beyond = len(MAX_DISTANCE + 1);
        assert!(len(MAX_DISTANCE) + 150 < beyond);
        len(1 << 16);
    }
}

#[test]
fn a_tiny_piece_has_fixed_codes() {
    let piece = Deflater::default().deflate(b"# TYPE a_a_a_a_a_a_a_a gauge\n");
    assert_eq!(piece.bytes[0] & 0b111, 0b010);
}

#[test]
fn codes_are_complete_and_within_their_limit() {
    let mut random = random();
    for used in (0..=19).cycle().take(2000) {
        let (mut skewed, mut any) = ([0; 19], [0; 19]);
        let first = random.below(19);
        for (index, count) in fibonacci().take(used).enumerate() {
            skewed[(first + index) % 19] = count;
            any[random.below(19)] = u32::try_from(random.magnitude(16)).unwrap();
        }
        for (counts, limit) in [(skewed, 7), (skewed, LONGEST), (any, 7), (any, LONGEST)] {
            let lengths = Leaves::<19>::new(&counts).code(limit, |_| 0).lengths;
            assert!(
                lengths.iter().zip(counts).all(|(&len, n)| len <= limit && (len > 0 || n == 0))
            );
            let shares = lengths.iter().filter(|&&len| len > 0).map(|len| 1 << (limit - len));
            assert_eq!(shares.sum::<u32>(), 1 << limit, "{counts:?}");
        }
    }
}

#[test]
fn skewed_literals_round_trip() {
    // With these counts, an optimal code would have words of 21 bits.
    let counts = fibonacci().take(21);
    let runs = (0..).zip(counts).map(|(byte, count)| vec![byte; count as usize]);
    let plain: Vec<u8> = runs.flatten().collect();
    // Without the matcher, which would even out the counts.
    let tokens: Vec<_> = plain.iter().copied().map(Token::literal).chain([Token::END]).collect();
    let mut out = Output::default();
    Encoder::default().write(&plain, &tokens, &mut out);
    block::store(&[], &mut out);
    assert!(out.bytes.len() < plain.len() / 2);
    let piece = Deflated { bytes: out.bytes.into(), ..Deflater::default().deflate(&plain) };
    assert!(gunzip([&piece]) == plain);
}

#[test]
fn checksums_combine_for_every_byte_of_a_length() {
    for len in [0, 1, 255, 256, 0x01_0000, 0x0102_0304, usize::MAX >> 4] {
        let mut expected = crc32fast::Hasher::new_with_initial(0x1234_5678);
        expected.combine(&crc32fast::Hasher::new_with_initial_len(0, len as u64));
        assert_eq!(Checksum::new(0, len).after(0x1234_5678), expected.finalize(), "{len}");
    }
}

#[test]
fn pieces_of_samples_are_nearly_as_small_as_one_gzip_file() {
    for (values, percent) in [(1_000_000_000, 120), (4, 170), (1, 170)] {
        let mut random = random();
        let mut pieces = vec![String::new(); 20];
        for host in 0..1000 {
            let value = random.below(values);
            let labels = format!(r#"db="warehouse",instance="host-{host:05}",job="nightly""#);
            writeln!(pieces[host / 50], "etl_rows{{{labels}}} {value}").unwrap();
        }
        let mut whole = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::new(6));
        whole.write_all(pieces.concat().as_bytes()).unwrap();
        let whole = whole.finish().unwrap().len();
        let len: usize = pieces.iter().map(|piece| check(piece.as_bytes())).sum();
        assert!(len * 100 <= whole * percent, "{len} bytes against {whole}");
    }
}
