//! The fast route for the usual histograms: classic, with integer counts and equal, sorted bounds.
//!
//! It allocates nothing, and gives the same bytes as the general route or declines.

use crate::exposition::wire::{Count, Fields, Wire};
use crate::group::combine::fields::{put_bytes, put_double, put_integer, put_message};
use crate::group::combine::totals::Totals;

/// Field numbers of `Histogram`, and of `Bucket`.
const COUNT: u8 = 1;
const SUM: u8 = 2;
const BUCKET: u8 = 3;
const BOUND: u8 = 2;
const EXEMPLAR: u8 = 3;
/// The encoded keys of `Histogram.bucket` and `Histogram.created_timestamp`.
const BUCKET_KEY: u8 = 0x1a;
const CREATED_KEY: u8 = 0x7a;

/// Writes the sum of two `Histogram` messages. If it declines, `out` has an incomplete one.
pub(in crate::group::combine) fn add(
    stored: Option<&[u8]>,
    pushed: &[u8],
    buckets_max: usize,
    out: &mut Vec<u8>,
) -> Option<()> {
    let mut pushed = Reader::new(pushed)?;
    let mut stored = match stored {
        Some(stored) => Some(Reader::new(stored)?),
        None => None,
    };
    let before = stored.as_ref().map_or(Some(Totals::EMPTY), Reader::totals)?;
    let Totals { count: Count::Integer(count), sum } = before.plus(pushed.totals()?).ok()? else {
        return None;
    };
    put_integer(out, COUNT, count);
    put_double(out, SUM, sum);
    // Only a new histogram grows.
    let allowed = if stored.is_some() { usize::MAX } else { buckets_max };
    for _ in 0..allowed {
        let mut bucket = pushed.bucket()?;
        if let Some(stored) = &mut stored {
            let old =
                stored.bucket().filter(|old| old.bound.to_bits() == bucket.bound.to_bits())?;
            bucket.count = bucket.count.checked_add(old.count)?;
            bucket.exemplar = bucket.exemplar.or(old.exemplar);
        }
        bucket.write(out);
        if bucket.bound == f64::INFINITY {
            return (pushed.finish() && stored.is_none_or(Reader::finish)).then_some(());
        }
    }
    None
}

/// Like [`add`], for the difference between a pushed histogram and its baseline.
pub(in crate::group::combine) fn subtract(
    pushed: &[u8],
    baseline: &[u8],
    out: &mut Vec<u8>,
) -> Option<()> {
    let mut pushed = Reader::new(pushed)?;
    let mut baseline = Reader::new(baseline)?;
    put_integer(out, COUNT, pushed.count.checked_sub(baseline.count)?);
    put_double(out, SUM, pushed.totals()?.minus(baseline.totals()?)?.sum);
    let mut below = 0;
    loop {
        let new = pushed.bucket()?;
        let old = baseline.bucket().filter(|old| old.bound.to_bits() == new.bound.to_bits())?;
        below = new.count.checked_sub(old.count).filter(|count| *count >= below)?;
        let exemplar = new.exemplar.filter(|_| new.exemplar != old.exemplar);
        Bucket { count: below, exemplar, ..new }.write(out);
        if new.bound == f64::INFINITY {
            return (pushed.finish() && baseline.finish()).then_some(());
        }
    }
}

#[derive(Clone, Copy)]
struct Bucket<'a> {
    count: u64,
    bound: f64,
    exemplar: Option<&'a [u8]>,
}

impl Bucket<'_> {
    #[inline]
    fn write(self, out: &mut Vec<u8>) {
        put_message(out, BUCKET, |out| {
            put_integer(out, COUNT, self.count);
            put_double(out, BOUND, self.bound);
            if let Some(exemplar) = self.exemplar {
                put_bytes(out, EXEMPLAR, exemplar);
            }
        });
    }
}

/// Reads a histogram whose fields are in the order of their numbers.
struct Reader<'a> {
    fields: Fields<'a>,
    count: u64,
    sum: f64,
    /// The last bucket that was read.
    last: Bucket<'a>,
}

impl<'a> Reader<'a> {
    #[inline]
    fn new(message: &'a [u8]) -> Option<Reader<'a>> {
        let mut fields = Fields::new(message);
        let (count, sum) = integer_and_double(&mut fields)?;
        let last = Bucket { count: 0, bound: f64::NEG_INFINITY, exemplar: None };
        Some(Reader { fields, count, sum, last })
    }

    fn totals(&self) -> Option<Totals> {
        Totals::new(Count::Integer(self.count), self.sum).ok()
    }

    /// The next bucket, if it follows the last one. Supplies a missing `+Inf`.
    #[inline]
    fn bucket(&mut self) -> Option<Bucket<'a>> {
        let mut bucket = Bucket { count: self.count, bound: f64::INFINITY, exemplar: None };
        if self.fields.rest().first() == Some(&BUCKET_KEY) {
            let mut fields = Fields::new(self.fields.next()?.1.bytes()?);
            (bucket.count, bucket.bound) = integer_and_double(&mut fields)?;
            bucket.bound += 0.0;
            if !fields.is_at_end() {
                let (number, exemplar) = fields.next()?;
                (number == u32::from(EXEMPLAR) && fields.is_at_end()).then_some(())?;
                bucket.exemplar = Some(exemplar.bytes()?);
            }
        }
        let last = std::mem::replace(&mut self.last, bucket);
        (last.bound < bucket.bound && last.count <= bucket.count).then_some(bucket)
    }

    /// Whether the last bucket has all observations, and only a created time follows it.
    fn finish(mut self) -> bool {
        if self.fields.rest().first() == Some(&CREATED_KEY) {
            self.fields.next();
        }
        self.last.count == self.count && self.fields.is_at_end()
    }
}

/// Reads the fields 1 and 2, with which both messages begin.
#[inline]
fn integer_and_double(fields: &mut Fields<'_>) -> Option<(u64, f64)> {
    let (1, Wire::Varint(integer)) = fields.next()? else { return None };
    let (2, Wire::Fixed64(bits)) = fields.next()? else { return None };
    Some((integer, f64::from_bits(bits)))
}
