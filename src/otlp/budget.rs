//! Counts what one request costs, and fails before it exceeds a limit.

use crate::exposition::{Meter, ParseError, ParseRules, ReserveMemory};
use crate::limits::{OTLP_DECODED_BYTES_MAX, OTLP_RESOURCES_MAX};

/// How often the bytes of a series or a key are held until they are committed: as they are collected,
/// packed and unpacked, in buffers that double.
pub(super) const COPIES: usize = 8;

/// What a request has used so far.
pub(super) struct Budget<'a> {
    rules: &'a ParseRules,
    /// `--limits.decoded-body-bytes`.
    bytes_max: usize,
    meter: Meter<'a>,
    resources: usize,
    points: usize,
    parts: usize,
    decoded_bytes: usize,
    exposed_bytes: usize,
}

impl<'a> Budget<'a> {
    pub(super) fn new(rules: &'a ParseRules, bytes_max: usize, reserve: ReserveMemory<'a>) -> Self {
        Budget {
            rules,
            bytes_max,
            meter: Meter::new(reserve),
            resources: 0,
            points: 0,
            parts: 0,
            decoded_bytes: 0,
            exposed_bytes: 0,
        }
    }

    pub(super) fn count_resources(&mut self, more: usize) -> Result<(), ParseError> {
        self.resources += more;
        if self.resources <= OTLP_RESOURCES_MAX {
            return Ok(());
        }
        Err(ParseError::TooLarge(format!(
            "more than {OTLP_RESOURCES_MAX} resources in one request; send smaller batches"
        )))
    }

    pub(super) fn count_points(&mut self, more: usize) -> Result<(), ParseError> {
        self.points += more;
        self.rules.check_series(self.points)
    }

    /// Counts buckets, quantiles and exemplars.
    pub(super) fn count_parts(&mut self, more: usize) -> Result<(), ParseError> {
        self.parts += more;
        self.rules.check_parts(self.parts)
    }

    /// Counts bytes that are decoded, also if they are freed at once, and so bounds the time too.
    #[inline]
    pub(super) fn count_decoded(&mut self, bytes: usize) -> Result<(), ParseError> {
        self.decoded_bytes = self.decoded_bytes.saturating_add(bytes);
        let max = self.bytes_max.max(OTLP_DECODED_BYTES_MAX);
        if self.decoded_bytes <= max {
            return Ok(());
        }
        Err(ParseError::TooLarge(format!(
            "the messages of this request decode to more than {max} bytes \
             (--limits.decoded-body-bytes); send smaller batches"
        )))
    }

    /// Counts the name and the labels of a series, which a scrape repeats on each of its lines.
    #[inline]
    pub(super) fn count_exposed(&mut self, bytes: usize, lines: usize) -> Result<(), ParseError> {
        self.exposed_bytes = self.exposed_bytes.saturating_add(bytes.saturating_mul(lines));
        if self.exposed_bytes <= self.bytes_max {
            return Ok(());
        }
        Err(ParseError::TooLarge(format!(
            "a scrape would repeat more than {} bytes of names and labels for this request \
             (--limits.decoded-body-bytes); use shorter attributes or send smaller batches",
            self.bytes_max
        )))
    }

    /// Reserves memory until the request ends.
    #[inline]
    pub(super) fn reserve(&mut self, bytes: usize) -> Result<(), ParseError> {
        self.meter.charge(bytes)
    }

    /// Counts and reserves the memory of decoded messages.
    #[inline]
    pub(super) fn reserve_decoded(&mut self, bytes: usize) -> Result<(), ParseError> {
        self.count_decoded(bytes)?;
        self.reserve(bytes)
    }
}
