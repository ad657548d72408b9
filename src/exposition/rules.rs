//! Limits on a pushed body, and parse errors.

use crate::exposition::goquote::quote;
use crate::limits::Limits;

/// A push may have this many times `--limits.series-per-push` parts: buckets, quantiles, spans
/// and exemplars.
///
/// Like series, they cost memory for only a few bytes of body each, so they need a bound. No
/// realistic body of the default maximum size reaches it.
const PARTS_PER_SERIES: usize = 16;

/// The limits and name rules that the parsers enforce.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ParseRules {
    /// `--push.enable-utf8-names`: names may be any text.
    pub(crate) utf8_names: bool,
    /// `--limits.series-per-push`.
    pub(crate) series_max: usize,
    /// `--limits.buckets-per-series`.
    pub(crate) buckets_max: usize,
    /// `--limits.labels-per-series`.
    pub(crate) labels_max: usize,
    /// `--limits.name-bytes`.
    pub(crate) name_bytes_max: usize,
    /// `--limits.label-value-bytes`.
    pub(crate) value_bytes_max: usize,
}

impl ParseRules {
    /// No limits, for data that has already been accepted.
    pub(crate) const UNLIMITED: ParseRules = ParseRules {
        utf8_names: true,
        series_max: usize::MAX,
        buckets_max: usize::MAX,
        labels_max: usize::MAX,
        name_bytes_max: usize::MAX,
        value_bytes_max: usize::MAX,
    };

    /// Creates the rules from the configured limits.
    pub(crate) fn new(limits: &Limits, utf8_names: bool) -> ParseRules {
        ParseRules {
            utf8_names,
            series_max: limits.series_per_push,
            buckets_max: limits.buckets_per_series,
            labels_max: limits.labels_per_series,
            name_bytes_max: limits.name_bytes,
            value_bytes_max: limits.label_value_bytes,
        }
    }

    /// Fails if a push has too many series.
    #[inline]
    pub(crate) fn check_series(&self, series: usize) -> Result<(), ParseError> {
        if series <= self.series_max {
            return Ok(());
        }
        let text = format!("more than {} series in one push", self.series_max);
        Err(ParseError::TooLarge(text + " (--limits.series-per-push)"))
    }

    /// Fails if one series has too many buckets, quantiles, spans or exemplars.
    #[inline]
    pub(crate) fn check_buckets(&self, buckets: usize) -> Result<(), ParseError> {
        if buckets <= self.buckets_max {
            return Ok(());
        }
        let text = format!("more than {} buckets or quantiles in one series", self.buckets_max);
        Err(ParseError::TooLarge(text + " (--limits.buckets-per-series)"))
    }

    /// Fails if a push has too many buckets, quantiles, spans or exemplars in total.
    #[inline]
    pub(crate) fn check_parts(&self, parts: usize) -> Result<(), ParseError> {
        let parts_max = self.series_max.saturating_mul(PARTS_PER_SERIES);
        if parts <= parts_max {
            return Ok(());
        }
        let text = format!("more than {parts_max} buckets and quantiles in one push");
        Err(ParseError::TooLarge(text + " (16 times --limits.series-per-push)"))
    }

    /// Returns an error message if a name is too long. `what` is `metric` or `label`.
    #[inline]
    pub(crate) fn name_error(&self, what: &str, name_bytes: usize) -> Option<String> {
        (name_bytes > self.name_bytes_max).then(|| {
            let max = self.name_bytes_max;
            format!("{what} name of {name_bytes} bytes, {max} are allowed (--limits.name-bytes)")
        })
    }

    /// Returns an error message if a label value is too long.
    #[inline]
    pub(crate) fn value_error(&self, label: &[u8], value_bytes: usize) -> Option<String> {
        (value_bytes > self.value_bytes_max).then(|| {
            let max = self.value_bytes_max;
            format!(
                "value of label {} of {value_bytes} bytes, {max} are allowed \
                 (--limits.label-value-bytes)",
                quote(label)
            )
        })
    }

    /// Returns an error message if a metric has too many labels.
    #[inline]
    pub(crate) fn labels_error(&self, labels: usize) -> Option<String> {
        (labels > self.labels_max).then(|| {
            let max = self.labels_max;
            format!("more than {max} labels on one metric (--limits.labels-per-series)")
        })
    }
}

/// The flags that change what a pushed body means, and its sender.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ParseOptions {
    /// `--push.openmetrics`.
    pub(crate) openmetrics: bool,
    /// `--push.timestamps=strip`.
    pub(crate) strip_timestamps: bool,
    /// Whether causes and warnings give advice for PowerShell instead of curl.
    pub(crate) from_powershell: bool,
}

/// Why a body is rejected. Except for `NoRoom`, the message is the response body.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ParseError {
    /// The body is malformed, or exceeds a limit on names or labels: 400.
    #[error("{0}")]
    Syntax(String),
    /// The body has too many series or buckets: 413.
    #[error("{0}")]
    TooLarge(String),
    /// The memory to parse the body could not be reserved: 503.
    #[error("no memory is left to parse the body")]
    NoRoom,
}

impl ParseError {
    /// Appends a `cause:` line to a syntax error if a cause is found. The first line is unchanged.
    pub(super) fn with_cause(self, cause: impl FnOnce() -> Option<String>) -> ParseError {
        let ParseError::Syntax(text) = &self else { return self };
        cause().map(|cause| ParseError::Syntax(format!("{text}\ncause: {cause}"))).unwrap_or(self)
    }
}
