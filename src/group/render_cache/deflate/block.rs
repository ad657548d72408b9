//! Writes a deflate block in the shortest of its three forms (RFC 1951, 3.2.3 to 3.2.7).

#![expect(clippy::indexing_slicing, reason = "the symbol of a token is in its alphabet")]

use std::sync::LazyLock;

use super::bits::{Bits, Output};
use super::huffman::{Code, LONGEST, Leaves, Word};
use super::token::{DISTANCES, SYMBOLS, Token, distance_extra, symbol_extra};

/// The maximum uncompressed length of a block: that of a stored one.
pub(super) const MAX_BLOCK: usize = 0xffff;

/// The first bits of a block: that it is not the last one, and its form.
const STORED: Bits = Bits::new(0b000, 3);
const FIXED: Bits = Bits::new(0b010, 3);
const DYNAMIC: Bits = Bits::new(0b100, 3);

/// The alphabet of code lengths, in the order in which a header describes it.
const RUN_ORDER: [usize; 19] = [16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15];
/// Its symbols for 3 to 6 repetitions of the last length, for 3 to 10 zeros and for 11 to 138 zeros.
const REPEAT: usize = 16;
const FEW_ZEROS: usize = 17;
const MANY_ZEROS: usize = 18;
/// The maximum length of a code word in that alphabet.
const LONGEST_RUN_WORD: u8 = 7;

static FIXED_CODES: LazyLock<Codes> = LazyLock::new(|| {
    let lengths = std::array::from_fn(|symbol| match symbol {
        144..256 => 9,
        256..280 => 7,
        _ => 8,
    });
    Codes {
        symbols: Code::canonical(lengths, 0..SYMBOLS, symbol_extra),
        distances: Code::canonical([5; DISTANCES], 0..DISTANCES, distance_extra),
    }
});

/// Writes blocks.
#[derive(Debug, Default)]
pub(super) struct Encoder {
    /// The code lengths of the current block, run-length encoded.
    runs: Vec<Token>,
}

impl Encoder {
    /// Writes `plain`, which has at most [`MAX_BLOCK`] bytes and these `tokens`. With the empty block that
    /// may be needed to align it, it takes no more space than a stored block.
    pub(super) fn write(&mut self, plain: &[u8], tokens: &[Token], out: &mut Output) {
        let counts = count::<{ SYMBOLS + DISTANCES }>(tokens);
        let symbols = Leaves::new(&counts[..SYMBOLS]);
        let distances = Leaves::new(&counts[SYMBOLS..]);
        let cost = |codes: &Codes| {
            DYNAMIC.len + symbols.cost(&codes.symbols) + distances.cost(&codes.distances)
        };
        let codes = Codes {
            symbols: symbols.code(LONGEST, symbol_extra),
            distances: distances.code(LONGEST, distance_extra),
        };
        self.runs.clear();
        let sizes = [
            push_lengths(&symbols, &codes.symbols, &mut self.runs),
            push_lengths(&distances, &codes.distances, &mut self.runs),
        ];
        let header = Header::new(sizes, &self.runs);
        let fixed = cost(&FIXED_CODES);
        let dynamic = header.len + cost(&codes);
        let len = fixed.min(dynamic);
        if len >= plain.len() * 8 {
            return store(plain, out);
        }
        if len == fixed {
            out.append(FIXED.len, |writer| writer.put(FIXED));
            FIXED_CODES.write(tokens, fixed - FIXED.len, out);
        } else {
            out.append(DYNAMIC.len, |writer| writer.put(DYNAMIC));
            header.write(out);
            codes.write(tokens, dynamic - DYNAMIC.len - header.len, out);
        }
    }
}

/// Writes a block that is not compressed. It ends at a byte boundary.
pub(super) fn store(plain: &[u8], out: &mut Output) {
    let len = u16::try_from(plain.len()).unwrap_or(u16::MAX);
    out.align_after(STORED);
    out.bytes.extend_from_slice(&len.to_le_bytes());
    out.bytes.extend_from_slice(&(!len).to_le_bytes());
    out.bytes.extend_from_slice(plain);
}

/// Counts each symbol.
fn count<const N: usize>(tokens: &[Token]) -> [u32; N] {
    let mut counts = [0_u32; N];
    for token in tokens {
        let count = &mut counts[usize::from(token.symbol)];
        *count = count.wrapping_add(1);
    }
    counts
}

/// The codes of a block.
struct Codes {
    symbols: Code<SYMBOLS>,
    distances: Code<DISTANCES>,
}

impl Codes {
    /// Writes `tokens`, which take `len` bits.
    fn write(&self, tokens: &[Token], len: usize, out: &mut Output) {
        let mut words = [Word::default(); SYMBOLS + DISTANCES];
        words[..SYMBOLS].copy_from_slice(&self.symbols.words);
        words[SYMBOLS..].copy_from_slice(&self.distances.words);
        let bits = |token: Token| words[usize::from(token.symbol)].with(token);
        let (pairs, rest) = tokens.as_chunks();
        out.append(len, |writer| {
            // A token has at most 15 + 13 bits.
            for &[first, second] in pairs {
                writer.put(bits(first).then(bits(second)));
            }
            for &token in rest {
                writer.put(bits(token));
            }
        });
    }
}

/// The description of the codes of a dynamic block.
struct Header<'a> {
    /// How many lengths of each of the three codes follow.
    sizes: Bits,
    order: &'static [usize],
    code: Code<{ RUN_ORDER.len() }>,
    runs: &'a [Token],
    /// The length in bits.
    len: usize,
}

impl<'a> Header<'a> {
    fn new([symbols, distances]: [usize; 2], runs: &'a [Token]) -> Self {
        let counts = count::<{ RUN_ORDER.len() }>(runs);
        let leaves = Leaves::new(&counts);
        let code = leaves.code(LONGEST_RUN_WORD, run_extra);
        let unused =
            RUN_ORDER.iter().rev().take_while(|&&symbol| code.lengths[symbol] == 0).count();
        let order = &RUN_ORDER[..RUN_ORDER.len() - unused];
        let sizes = Bits::new(symbols - 257, 5)
            .then(Bits::new(distances - 1, 5))
            .then(Bits::new(order.len() - 4, 4));
        let len = sizes.len + 3 * order.len() + leaves.cost(&code);
        Header { sizes, order, code, runs, len }
    }

    fn write(&self, out: &mut Output) {
        out.append(self.len, |writer| {
            writer.put(self.sizes);
            for &symbol in self.order {
                writer.put(Bits::new(self.code.lengths[symbol].into(), 3));
            }
            for &token in self.runs {
                writer.put(self.code.words[usize::from(token.symbol)].with(token));
            }
        });
    }
}

/// Run-length encodes the lengths of `code` up to its last word, and returns how many those are.
fn push_lengths<const N: usize>(
    leaves: &Leaves<N>,
    code: &Code<N>,
    runs: &mut Vec<Token>,
) -> usize {
    let mut end = 0;
    for symbol in leaves.symbols() {
        if symbol < end {
            continue;
        }
        push_zeros(symbol - end, runs);
        let length = code.lengths[symbol];
        runs.push(Token::literal(length));
        end = symbol + 1;
        while code.lengths[end..].starts_with(&[length; 3]) {
            let repeats =
                code.lengths[end..].iter().take(6).take_while(|&&next| next == length).count();
            runs.push(Token::new(REPEAT, repeats - 3));
            end += repeats;
        }
    }
    end
}

fn push_zeros(mut left: usize, runs: &mut Vec<Token>) {
    while left > 0 {
        let (token, zeros) = match left {
            ..3 => (Token::literal(0), 1),
            3..11 => (Token::new(FEW_ZEROS, left - 3), left),
            _ => (Token::new(MANY_ZEROS, left.min(138) - 11), left.min(138)),
        };
        runs.push(token);
        left -= zeros;
    }
}

/// The number of extra bits after a symbol of the alphabet of code lengths.
fn run_extra(symbol: usize) -> u8 {
    match symbol {
        REPEAT => 2,
        FEW_ZEROS => 3,
        MANY_ZEROS => 7,
        _ => 0,
    }
}
