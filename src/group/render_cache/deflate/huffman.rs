//! Canonical Huffman codes of limited length (RFC 1951, 3.2.2).

#![expect(
    clippy::indexing_slicing,
    reason = "every array has a place for each of the `N` symbols, and a tree has fewer inner nodes"
)]
#![expect(clippy::cast_possible_truncation, reason = "symbols and code words have at most 15 bits")]

use super::bits::Bits;
use super::token::Token;

/// The maximum length of a code word.
pub(super) const LONGEST: u8 = 15;
/// A leaf is a number with its symbol in this many low bits, and its count above them.
const SYMBOL_BITS: u32 = 9;

/// A prefix code for the symbols below `N`.
#[derive(Debug)]
pub(super) struct Code<const N: usize> {
    /// Zero for a symbol without a code word.
    pub(super) lengths: [u8; N],
    pub(super) words: [Word; N],
}

/// A code word.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Word {
    value: u16,
    len: u8,
    /// The length with the extra bits.
    total: u8,
}

impl Word {
    /// The bits of a token that has this word's symbol.
    pub(super) fn with(self, token: Token) -> Bits {
        Bits::new(usize::from(self.value) | usize::from(token.extra) << self.len, self.total.into())
    }
}

/// The symbols that occur, in ascending order, with their counts.
pub(super) struct Leaves<const N: usize> {
    leaves: [u32; N],
    len: usize,
}

impl<const N: usize> Leaves<N> {
    /// There are `N` counts, whose sum is below 2^23.
    pub(super) fn new(counts: &[u32]) -> Self {
        let (mut leaves, mut len) = ([0; N], 0);
        // Most symbols do not occur, so it pays to skip them in groups.
        for (group, counts) in counts.chunks(8).enumerate() {
            if counts.iter().fold(0, |any, count| any | count) != 0 {
                for (index, count) in counts.iter().enumerate() {
                    leaves[len] = count << SYMBOL_BITS | (group * 8 + index) as u32;
                    len += usize::from(*count != 0);
                }
            }
        }
        // Strict decoders accept only complete codes, which have at least two words.
        if len < 2 {
            let other = if len == 0 { 1 } else { leaves[0] };
            let pair = if symbol(other) == 0 { [other, 1] } else { [0, other] };
            leaves[..2].copy_from_slice(&pair);
            len = 2;
        }
        Leaves { leaves, len }
    }

    fn as_slice(&self) -> &[u32] {
        &self.leaves[..self.len]
    }

    /// The symbols that have a word in [`Self::code`], in ascending order.
    pub(super) fn symbols(&self) -> impl Iterator<Item = usize> + Clone {
        self.as_slice().iter().map(|&leaf| symbol(leaf))
    }

    /// The number of bits that all occurrences take in `code`, with their extra bits.
    pub(super) fn cost(&self, code: &Code<N>) -> usize {
        let cost = |&leaf: &u32| count(leaf) as usize * usize::from(code.words[symbol(leaf)].total);
        self.as_slice().iter().map(cost).sum()
    }

    /// A complete code without words longer than `limit`. It is optimal unless it meets the limit.
    pub(super) fn code(&self, limit: u8, extra: impl Fn(usize) -> u8) -> Code<N> {
        let mut sorted = self.leaves;
        let sorted = &mut sorted[..self.len];
        sorted.sort_unstable();
        let mut lengths = [0; N];
        // Halving keeps the order, and ends with a balanced tree at the latest.
        while Self::depths(sorted, &mut lengths) > limit {
            for leaf in &mut *sorted {
                *leaf = count(*leaf).div_ceil(2) << SYMBOL_BITS | symbol(*leaf) as u32;
            }
        }
        Code::canonical(lengths, self.symbols(), extra)
    }

    /// Sets the depth of each symbol in a Huffman tree, and returns the greatest.
    fn depths(sorted: &[u32], depths: &mut [u8; N]) -> u8 {
        // Inner nodes arise in the order of their weights, so the lightest node that has no parent
        // is the next leaf or the next inner node.
        let mut weights = [u32::MAX; N];
        let (mut leaf_parents, mut inner_parents) = ([0_u16; N], [0_u16; N]);
        let mut leaf = 0;
        let mut inner = 0;
        let root = sorted.len() - 2;
        for parent in 0..=root {
            let mut weight = 0;
            for _ in 0..2 {
                let leaf_weight = sorted.get(leaf).map_or(u32::MAX, |&leaf| count(leaf));
                // Branchless: the one that is not taken gets another parent later.
                if let Some(slot) = leaf_parents.get_mut(leaf) {
                    *slot = parent as u16;
                }
                inner_parents[inner] = parent as u16;
                let takes_leaf = leaf_weight <= weights[inner];
                weight += leaf_weight.min(weights[inner]);
                leaf += usize::from(takes_leaf);
                inner += usize::from(!takes_leaf);
            }
            weights[parent] = weight;
        }
        let mut inner_depths = [0_u8; N];
        for node in (0..root).rev() {
            inner_depths[node] = inner_depths[usize::from(inner_parents[node])] + 1;
        }
        for (&leaf, parent) in sorted.iter().zip(leaf_parents) {
            depths[symbol(leaf)] = inner_depths[usize::from(parent)] + 1;
        }
        inner_depths[0] + 1
    }
}

fn symbol(leaf: u32) -> usize {
    leaf as usize % (1 << SYMBOL_BITS)
}

fn count(leaf: u32) -> u32 {
    leaf >> SYMBOL_BITS
}

impl<const N: usize> Code<N> {
    /// The code with these lengths. `symbols` are those whose length is not zero, in ascending order.
    /// `extra` gives the number of extra bits of a symbol.
    pub(super) fn canonical(
        lengths: [u8; N],
        symbols: impl Iterator<Item = usize> + Clone,
        extra: impl Fn(usize) -> u8,
    ) -> Self {
        let mut next = [0_u32; LONGEST as usize + 1];
        for symbol in symbols.clone() {
            next[usize::from(lengths[symbol])] += 1;
        }
        let mut first = 0;
        for next in &mut next {
            first = (first + std::mem::replace(next, first)) * 2;
        }
        let mut words = [Word::default(); N];
        for symbol in symbols {
            let next = &mut next[usize::from(lengths[symbol])];
            // Unlike other numbers, a code word is sent with its highest bit first.
            let len = lengths[symbol];
            words[symbol] = Word {
                value: (*next as u16).reverse_bits() >> (16 - len),
                len,
                total: len + extra(symbol),
            };
            *next += 1;
        }
        Code { lengths, words }
    }
}
