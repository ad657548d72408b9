//! CRC-32 checksums that can be combined without the bytes.
//!
//! As polynomials over GF(2), `crc(a ++ b) = crc(a) * shift(b) + crc(b)`, where `shift(b)` is x to the
//! power of the number of bits in `b`.

/// The CRC-32 polynomial. Like all polynomials here, it has the lowest power in the highest bit.
const POLYNOMIAL: u32 = 0xedb8_8320;
/// The polynomial 1.
const ONE: u32 = 1 << 31;
/// The polynomial x^8: one byte.
const BYTE: u32 = 1 << 23;
/// At `[place][digit]`, the shift for `digit * 256^place` bytes.
static SHIFTS: [[u32; 256]; size_of::<usize>()] = shifts();

/// A CRC-32, with the factor needed to append it to another one.
#[derive(Debug, Clone, Copy)]
pub(super) struct Checksum {
    crc: u32,
    shift: u32,
}

impl Checksum {
    /// The checksum of `len` bytes whose CRC-32 is `crc`.
    pub(super) fn new(crc: u32, len: usize) -> Checksum {
        let digits = len.to_le_bytes().into_iter().zip(&SHIFTS).filter(|&(digit, _)| digit != 0);
        let factors = digits.filter_map(|(digit, shifts)| shifts.get(usize::from(digit)).copied());
        Checksum { crc, shift: factors.reduce(product).unwrap_or(ONE) }
    }

    /// The CRC-32 of these bytes, preceded by bytes whose CRC-32 is `crc`.
    pub(super) fn after(self, crc: u32) -> u32 {
        product(crc, self.shift) ^ self.crc
    }
}

#[expect(clippy::indexing_slicing, reason = "evaluated by the compiler")]
const fn shifts() -> [[u32; 256]; size_of::<usize>()] {
    let mut shifts = [[ONE; 256]; size_of::<usize>()];
    let mut place = 0;
    let mut unit = BYTE;
    while place < shifts.len() {
        let mut digit = 1;
        while digit < 256 {
            shifts[place][digit] = product(shifts[place][digit - 1], unit);
            digit += 1;
        }
        unit = product(shifts[place][255], unit);
        place += 1;
    }
    shifts
}

/// Multiplies two polynomials modulo the CRC-32 polynomial.
const fn product(a: u32, mut b: u32) -> u32 {
    let mut sum = 0;
    let mut bit = u32::BITS;
    while bit > 0 {
        bit -= 1;
        // Branchless, because the bits are unpredictable.
        sum ^= b & ((a >> bit) & 1).wrapping_neg();
        b = (b >> 1) ^ (POLYNOMIAL & (b & 1).wrapping_neg());
    }
    sum
}
