//! The count and the sum of a summary or histogram, and arithmetic on counts.

use super::error::{CombineError, shown};
use crate::exposition::wire::Count;

/// Native buckets are encoded as signed differences, so counts must fit in 63 bits.
const COUNT_MAX: u64 = i64::MAX.unsigned_abs();
/// 2^63, the first double above [`COUNT_MAX`].
const COUNT_END: f64 = 9_223_372_036_854_775_808.0;

pub(super) const ZERO: Count = Count::Integer(0);

/// Whether a count is from 0 to 2^63-1.
#[inline]
pub(super) fn is_valid(count: Count) -> bool {
    match count {
        Count::Integer(count) => count <= COUNT_MAX,
        Count::Float(count) => (0.0..COUNT_END).contains(&count),
    }
}

/// Adds two counts. The result may be too large to be valid.
#[inline]
pub(super) fn plus(a: Count, b: Count) -> Count {
    match (a, b) {
        (Count::Integer(a), Count::Integer(b)) => Count::Integer(a.saturating_add(b)),
        _ => Count::Float(a.as_f64() + b.as_f64()),
    }
}

/// Subtracts valid counts; `None` if `b` is the larger one.
#[inline]
pub(super) fn minus(a: Count, b: Count) -> Option<Count> {
    match (a, b) {
        (Count::Integer(a), Count::Integer(b)) => a.checked_sub(b).map(Count::Integer),
        _ => Some(a.as_f64() - b.as_f64()).filter(|it| *it >= 0.0).map(Count::Float),
    }
}

pub(super) fn is_less(a: Count, b: Count) -> bool {
    match (a, b) {
        (Count::Integer(a), Count::Integer(b)) => a < b,
        _ => a.as_f64() < b.as_f64(),
    }
}

/// Sets one of the two protobuf fields for a count: the integer or the float.
pub(super) fn split(count: Count, is_float: bool) -> (Option<u64>, Option<f64>) {
    match count {
        Count::Integer(count) if !is_float => (Some(count), None),
        _ => (None, Some(count.as_f64())),
    }
}

/// A valid count and a finite sum.
#[derive(Debug, Clone, Copy)]
pub(super) struct Totals {
    pub(super) count: Count,
    pub(super) sum: f64,
}

impl Totals {
    pub(super) const EMPTY: Totals = Totals { count: ZERO, sum: 0.0 };

    #[inline]
    pub(super) fn new(count: Count, sum: f64) -> Result<Totals, CombineError> {
        if !is_valid(count) {
            return Err(CombineError::invalid(
                "has an invalid count; push a number of observations from 0 to 2^63-1",
            ));
        }
        if !sum.is_finite() {
            return Err(CombineError::Invalid(format!(
                "has the sum {}, which cannot be added; observe only finite values",
                shown(sum)
            )));
        }
        Ok(Totals { count, sum })
    }

    pub(super) fn minus(self, other: Totals) -> Option<Totals> {
        Totals::new(minus(self.count, other.count)?, self.sum - other.sum).ok()
    }

    #[inline]
    pub(super) fn plus(self, other: Totals) -> Result<Totals, CombineError> {
        let count = plus(self.count, other.count);
        let sum = self.sum + other.sum;
        if !is_valid(count) {
            return Err(CombineError::overflow("count", "exceed 2^63-1"));
        }
        if !sum.is_finite() {
            return Err(CombineError::overflow("sum", "infinite"));
        }
        Ok(Totals { count, sum })
    }
}
