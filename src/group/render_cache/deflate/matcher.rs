//! Finds repetitions (LZ77).
//!
//! Only literals and the first bytes of a match are hashed; the rest of a match is compared by words. In
//! regular text that is enough, because matches begin at the same places in each line.

use super::token::{MAX_DISTANCE, MAX_LENGTH, MIN_LENGTH, Token};

/// How many bytes are hashed. A shorter match of digits takes more bits than its literals.
const HASHED: usize = 5;
/// At how many positions after the start of a match a longer one is looked for.
const LOOKAHEAD: usize = 2;
/// The table is small, because it is cleared for each piece.
const TABLE_BITS: u32 = 11;
/// 2^64 divided by the golden ratio.
const HASH_FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;

/// The bytes from `start` to `end` equal those `distance` earlier.
#[derive(Debug, Clone, Copy)]
struct Match {
    start: usize,
    end: usize,
    distance: usize,
}

/// The last position with a hash.
#[derive(Debug, Clone, Copy, Default)]
struct Slot {
    /// More bits of the hash, which reject most collisions without a look at the text.
    tag: u16,
    /// Modulo 2^16.
    position: u16,
}

/// Turns the blocks of a piece into tokens.
#[derive(Debug)]
pub(super) struct Matcher {
    table: [Slot; 1 << TABLE_BITS],
    tokens: Vec<Token>,
}

impl Default for Matcher {
    fn default() -> Self {
        Matcher { table: [Slot::default(); _], tokens: Vec::new() }
    }
}

impl Matcher {
    /// Starts a piece.
    pub(super) fn reset(&mut self) {
        self.table.fill(Slot::default());
    }

    /// The tokens of the block `text[start..]`. What precedes it are the earlier blocks of the piece.
    pub(super) fn tokens(&mut self, text: &[u8], start: usize) -> &[Token] {
        self.tokens.clear();
        let mut last = Match { start, end: start, distance: 0 };
        while let Some(found) = self.next_match(text, last) {
            self.push_literals(text.get(last.end..found.start));
            self.push_match(found);
            last = found;
        }
        self.push_literals(text.get(last.end..));
        self.tokens.push(Token::END);
        &self.tokens
    }

    fn next_match(&mut self, text: &[u8], last: Match) -> Option<Match> {
        // Often a single byte differs, such as the last digit of a label value.
        let mut best = Match::at(text, last.end + 1, last.distance);
        let mut at = last.end;
        if best.end - best.start < HASHED {
            best = self.first_match(text, at)?;
            at = best.start + 1;
        }
        for at in at..best.start + 1 + LOOKAHEAD {
            if let Some(distance) = self.candidate(text, at)
                && best.may_be_outrun(text, distance)
            {
                let other = Match::at(text, at, distance);
                if other.end > best.end {
                    best = other;
                }
            }
        }
        while best.start > last.end.max(best.distance)
            && text.get(best.start - 1) == text.get(best.start - 1 - best.distance)
        {
            best.start -= 1;
        }
        Some(best)
    }

    fn first_match(&mut self, text: &[u8], from: usize) -> Option<Match> {
        for (at, bytes) in (from..text.len()).zip(text.get(from..)?.array_windows()) {
            if let Some(distance) = self.replace(*bytes, at) {
                let found = Match::at(text, at, distance);
                if found.end - at >= HASHED {
                    return Some(found);
                }
            }
        }
        None
    }

    fn candidate(&mut self, text: &[u8], at: usize) -> Option<usize> {
        self.replace(*text.get(at..)?.first_chunk()?, at)
    }

    /// Records that `bytes` are at `at`. Returns how far back they probably were before.
    #[expect(clippy::cast_possible_truncation, reason = "a slot has the low bits only")]
    fn replace(&mut self, bytes: [u8; 8], at: usize) -> Option<usize> {
        let hash = u64::from_le_bytes(bytes).wrapping_mul(HASH_FACTOR << (64 - 8 * HASHED));
        let new = Slot { tag: (hash >> 32) as u16, position: at as u16 };
        let old = std::mem::replace(self.table.get_mut((hash >> (64 - TABLE_BITS)) as usize)?, new);
        (old.tag == new.tag).then(|| new.position.wrapping_sub(old.position).into())
    }

    fn push_literals(&mut self, bytes: Option<&[u8]>) {
        self.tokens.extend(bytes.unwrap_or_default().iter().copied().map(Token::literal));
    }

    fn push_match(&mut self, found: Match) {
        let mut left = found.end - found.start;
        let distance = Token::distance(found.distance);
        while left > MAX_LENGTH {
            let length = MAX_LENGTH.min(left - MIN_LENGTH);
            self.tokens.extend([Token::length(length), distance]);
            left -= length;
        }
        self.tokens.extend([Token::length(left), distance]);
    }
}

impl Match {
    /// The longest match with this start and distance. It is empty if the distance is not allowed.
    #[inline]
    fn at(text: &[u8], start: usize, distance: usize) -> Match {
        let len = match (text.get(start..), text.get(start.wrapping_sub(distance)..)) {
            (Some(here), Some(earlier)) if (1..=MAX_DISTANCE).contains(&distance) => {
                common_prefix(here, earlier)
            }
            _ => 0,
        };
        Match { start, end: start + len, distance }
    }

    /// Whether a match at `distance` could include the byte that ends this one.
    fn may_be_outrun(self, text: &[u8], distance: usize) -> bool {
        text.get(self.end) == text.get(self.end.wrapping_sub(distance))
    }
}

#[inline]
fn common_prefix(a: &[u8], b: &[u8]) -> usize {
    let mut len = 0;
    for (a, b) in a.as_chunks().0.iter().zip(b.as_chunks().0) {
        let difference = u128::from_le_bytes(*a) ^ u128::from_le_bytes(*b);
        if difference != 0 {
            return len + difference.trailing_zeros() as usize / 8;
        }
        len += a.len();
    }
    len + a.iter().skip(len).zip(b.iter().skip(len)).take_while(|(a, b)| a == b).count()
}
