//! Formats and parses floating-point numbers for the exposition formats.

/// The magnitudes that are written without an exponent; see [`PLAIN_EXPONENTS`].
const PLAIN_RANGE: std::ops::Range<f64> = 1e-4..PLAIN_BELOW;
/// Magnitudes from this value up are written in scientific notation.
const PLAIN_BELOW: f64 = 1e6;
/// The decimal exponents of the leading digit that are written without an exponent.
const PLAIN_EXPONENTS: std::ops::Range<i32> = -4..6;
/// Decimal digits of the longest u64, and more than the shortest form of any double needs.
const DIGITS_MAX: usize = 20;

/// Writes a value for the text format: the shortest digits that round-trip, `NaN`, `+Inf` or
/// `-Inf`, and `0` for both zeros.
pub(crate) fn write_float(out: &mut Vec<u8>, value: f64) {
    if value == 0.0 {
        out.push(b'0');
    } else {
        write_float_signed_zero(out, value);
    }
}

/// Writes a value for JSON and protobuf text. Unlike in [`write_float`], `-0` keeps its sign.
pub(crate) fn write_float_signed_zero(out: &mut Vec<u8>, value: f64) {
    if value.is_nan() {
        out.extend_from_slice(b"NaN");
        return;
    }
    if value.is_infinite() {
        out.extend_from_slice(if value > 0.0 { b"+Inf" } else { b"-Inf" });
        return;
    }
    if value.is_sign_negative() {
        out.push(b'-');
    }
    let magnitude = value.abs();
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "not negative and below 10^6; a fraction fails the comparison that follows"
    )]
    let integer = if magnitude < PLAIN_BELOW { magnitude as u32 } else { 0 };
    #[expect(clippy::float_cmp, reason = "an exact comparison is intended")]
    if f64::from(integer) == magnitude {
        write_integer(out, u64::from(integer));
    } else {
        write_shortest(out, magnitude);
    }
}

/// Writes a decimal integer.
pub(crate) fn write_integer(out: &mut Vec<u8>, value: u64) {
    let mut digits = [0_u8; DIGITS_MAX];
    let mut rest = value;
    let mut length = 0;
    for slot in digits.iter_mut().rev() {
        *slot = digit(rest % 10);
        rest /= 10;
        length += 1;
        if rest == 0 {
            break;
        }
    }
    out.extend_from_slice(digits.get(DIGITS_MAX - length..).unwrap_or_default());
}

/// Writes a decimal integer that may be negative.
pub(crate) fn write_signed_integer(out: &mut Vec<u8>, value: i64) {
    if value < 0 {
        out.push(b'-');
    }
    write_integer(out, value.unsigned_abs());
}

#[expect(clippy::cast_possible_truncation, reason = "the callers pass 0..=9")]
const fn digit(value: u64) -> u8 {
    b'0' + value as u8
}

/// Writes a finite positive value that is not a small integer.
fn write_shortest(out: &mut Vec<u8>, magnitude: f64) {
    let mut buffer = zmij::Buffer::new();
    let shortest = buffer.format_finite(magnitude).as_bytes();
    // Fast path: `zmij` already prints nearly all values in the required form.
    if PLAIN_RANGE.contains(&magnitude) && memchr::memchr(b'e', shortest).is_none() {
        out.extend_from_slice(shortest.strip_suffix(b".0").unwrap_or(shortest));
        return;
    }
    let decimal = Decimal::from_shortest(shortest);
    let digits = decimal.digits();
    let exponent = decimal.exponent;
    if !PLAIN_EXPONENTS.contains(&exponent) {
        write_scientific(out, digits, exponent);
    } else if exponent < 0 {
        out.extend_from_slice(b"0.");
        out.extend(std::iter::repeat_n(b'0', exponent.unsigned_abs() as usize - 1));
        out.extend_from_slice(digits);
    } else {
        let integer_length = exponent.unsigned_abs() as usize + 1;
        let (integer, fraction) = digits.split_at(integer_length.min(digits.len()));
        out.extend_from_slice(integer);
        out.extend(std::iter::repeat_n(b'0', integer_length - integer.len()));
        if !fraction.is_empty() {
            out.push(b'.');
            out.extend_from_slice(fraction);
        }
    }
}

fn write_scientific(out: &mut Vec<u8>, digits: &[u8], exponent: i32) {
    if let [first, fraction @ ..] = digits {
        out.push(*first);
        if !fraction.is_empty() {
            out.push(b'.');
            out.extend_from_slice(fraction);
        }
    }
    out.extend_from_slice(if exponent < 0 { b"e-" } else { b"e+" });
    let exponent = exponent.unsigned_abs();
    if exponent < 10 {
        out.push(b'0');
    }
    write_integer(out, u64::from(exponent));
}

/// The significant digits of a positive number, without zeros at either end.
struct Decimal {
    digits: [u8; DIGITS_MAX],
    length: usize,
    /// The decimal exponent of the first digit.
    exponent: i32,
}

impl Decimal {
    /// Parses the output of `zmij`: `12.5`, `0.001` or `1.5e-7`.
    fn from_shortest(text: &[u8]) -> Decimal {
        let split = text.iter().position(|byte| *byte == b'e').unwrap_or(text.len());
        let (mantissa, scale) = text.split_at(split);
        let mut decimal =
            Decimal { digits: [0; DIGITS_MAX], length: 0, exponent: parse_exponent(scale) - 1 };
        let mut seen_point = false;
        let mut zeros_pending = 0;
        for byte in mantissa {
            match byte {
                b'.' => seen_point = true,
                b'0' if decimal.length == 0 => decimal.exponent -= i32::from(seen_point),
                _ => {
                    decimal.exponent += i32::from(!seen_point);
                    if *byte == b'0' {
                        zeros_pending += 1;
                    } else {
                        (0..zeros_pending).for_each(|_| decimal.push(b'0'));
                        zeros_pending = 0;
                        decimal.push(*byte);
                    }
                }
            }
        }
        decimal
    }

    fn push(&mut self, digit: u8) {
        if let Some(slot) = self.digits.get_mut(self.length) {
            *slot = digit;
            self.length += 1;
        }
    }

    fn digits(&self) -> &[u8] {
        self.digits.get(..self.length).unwrap_or_default()
    }
}

/// Parses an exponent such as `e-7`, `e+20` or `e16`; an empty one is 0.
fn parse_exponent(text: &[u8]) -> i32 {
    let negative = text.contains(&b'-');
    let magnitude = text
        .iter()
        .filter(|byte| byte.is_ascii_digit())
        .fold(0, |scale, byte| scale * 10 + i32::from(byte - b'0'));
    if negative { -magnitude } else { magnitude }
}

/// Parses a value of the text format: a decimal, or `NaN`, `Inf`, `Infinity` (case-insensitive).
///
/// Rejects hexadecimal numbers, digit separators, a signed `NaN` and overflow. Underflow gives 0.
pub(crate) fn parse_float(text: &str) -> Option<f64> {
    let value: f64 = text.parse().ok()?;
    let spelled_out = || text.bytes().any(|byte| byte.eq_ignore_ascii_case(&b'n'));
    let is_invalid =
        value.is_nan() && text.starts_with(['+', '-']) || value.is_infinite() && !spelled_out();
    (!is_invalid).then_some(value)
}

/// Like [`parse_float`], and faster for the usual values: a few digits and perhaps a point.
#[inline]
pub(crate) fn parse_float_bytes(text: &[u8]) -> Option<f64> {
    parse_short_decimal(text).or_else(|| parse_float(std::str::from_utf8(text).ok()?))
}

/// Up to 15 digits and a power of ten are both exact doubles, so their quotient is rounded correctly.
#[inline]
fn parse_short_decimal(text: &[u8]) -> Option<f64> {
    const SCALES: [f64; 15] =
        [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14];
    if text.len() > SCALES.len() || matches!(text, b"" | b".") {
        return None;
    }
    let mut digits = 0_i64;
    let mut decimals = None;
    for (at, byte) in text.iter().enumerate() {
        match byte {
            b'0'..=b'9' => digits = digits.wrapping_mul(10).wrapping_add(i64::from(byte - b'0')),
            b'.' if decimals.is_none() => decimals = Some(text.len() - 1 - at),
            _ => return None,
        }
    }
    #[expect(clippy::cast_precision_loss, reason = "below 10^15")]
    Some(digits as f64 / SCALES.get(decimals.unwrap_or(0))?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn text(value: f64) -> String {
        let mut out = Vec::new();
        write_float(&mut out, value);
        String::from_utf8(out).unwrap()
    }

    fn json(value: f64) -> String {
        let mut out = Vec::new();
        write_float_signed_zero(&mut out, value);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn writes_floats() {
        for (input, output) in [
            ("100000", "100000"),
            ("1000000", "1e+06"),
            ("999999", "999999"),
            ("999999.5", "999999.5"),
            ("123456.789", "123456.789"),
            ("1234567.89", "1.23456789e+06"),
            ("12345678.9", "1.23456789e+07"),
            ("123456789", "1.23456789e+08"),
            ("4503599627370497.5", "4.503599627370498e+15"),
            ("1234567890123456789", "1.2345678901234568e+18"),
            ("0.0001", "0.0001"),
            ("0.00001", "1e-05"),
            ("12e-5", "0.00012"),
            ("1e-7", "1e-07"),
            ("1e20", "1e+20"),
            ("1e21", "1e+21"),
            ("1.7976931348623157e308", "1.7976931348623157e+308"),
            ("5e-324", "5e-324"),
            ("Inf", "+Inf"),
            ("-Inf", "-Inf"),
            ("NaN", "NaN"),
            ("0", "0"),
            ("1", "1"),
            ("-1", "-1"),
            ("-2.5", "-2.5"),
            ("0.1", "0.1"),
            ("100.25", "100.25"),
            ("-1e6", "-1e+06"),
            ("1e100", "1e+100"),
            ("1e-100", "1e-100"),
            ("1795226107.352385", "1.795226107352385e+09"),
            ("18446744073709551612", "1.8446744073709552e+19"),
            ("123456", "123456"),
            ("1e5", "100000"),
            ("100000.5", "100000.5"),
            ("0.001", "0.001"),
            ("0.30000000000000004", "0.30000000000000004"),
        ] {
            let value = parse_float(input).unwrap();
            assert_eq!(text(value), output, "{input}");
            assert_eq!(json(value), output, "{input}");
        }
        assert_eq!(text(-0.0), "0");
        assert_eq!(json(-0.0), "-0");
    }

    #[test]
    fn integers() {
        let mut out = Vec::new();
        for value in [0, 7, 10, u64::MAX] {
            write_integer(&mut out, value);
            out.push(b' ');
        }
        write_signed_integer(&mut out, i64::MIN);
        assert_eq!(out, b"0 7 10 18446744073709551615 -9223372036854775808");
    }

    #[test]
    fn parses_floats() {
        for (input, value) in [
            ("+1", 1.0),
            (".5", 0.5),
            ("1.", 1.0),
            ("1E3", 1000.0),
            ("1e-400", 0.0),
            ("-1", -1.0),
            ("Inf", f64::INFINITY),
            ("+Inf", f64::INFINITY),
            ("-inf", f64::NEG_INFINITY),
            ("INFINITY", f64::INFINITY),
            ("1.7976931348623157e308", f64::MAX),
        ] {
            assert_eq!(parse_float(input), Some(value), "{input}");
        }
        for input in ["NaN", "nan"] {
            assert!(parse_float(input).unwrap().is_nan());
        }
        assert!(parse_float("-0").unwrap().is_sign_negative());
        for input in [
            "",
            "-",
            ".",
            "-NaN",
            "+NaN",
            "0x1",
            "0x1p3",
            "1_000",
            "0b1",
            "1e400",
            "-1e400",
            "1,0",
            "1\r",
            " 1",
            "1 ",
            "infi",
            "1e",
            "e5",
            "--1",
            "1e99999999999999999999",
            "nano",
        ] {
            assert_eq!(parse_float(input), None, "{input}");
        }
    }

    proptest! {
        #[test]
        fn round_trip(bits: u64) {
            let value = f64::from_bits(bits);
            let read = parse_float(&json(value)).unwrap();
            prop_assert!(read.to_bits() == value.to_bits() || value.is_nan() && read.is_nan());
        }

        #[test]
        fn bytes_parse_like_text(text in "[0-9]{0,17}\\.?[0-9]{0,17}|[0-9]{0,8}\\.[0-9]{0,8}|[-+.e019]{0,4}") {
            let bits = |value: Option<f64>| value.map(f64::to_bits);
            prop_assert_eq!(bits(parse_float_bytes(text.as_bytes())), bits(parse_float(&text)));
        }

        #[test]
        fn output_length_is_bounded(value in -1e7..1e7) {
            // 17 digits, a sign, a point and an exponent.
            prop_assert!(json(value).len() <= 24);
        }
    }
}
