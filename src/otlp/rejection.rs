//! Why data points are rejected. The texts reach the log, so they never have a sample value.

use std::borrow::Cow;

use crate::exposition::goquote::quote;
use crate::group::shorten;

/// Longer names are truncated in a reason.
const NAME_BYTES_SHOWN: usize = 100;

/// What is wrong, and how to fix it.
pub(super) type Reason = Cow<'static, str>;

/// The rejected points of one addition.
#[derive(Debug, Default)]
pub(super) struct Rejections {
    pub(super) points: u64,
    /// The reason for the first.
    pub(super) reason: Option<String>,
    /// Describes the first accepted point that lost its value to another one.
    pub(super) warning: Option<String>,
}

impl Rejections {
    /// Counts points of a metric.
    pub(super) fn add(&mut self, points: u64, metric: &str, reason: &str) {
        self.points += points;
        if self.reason.is_none() && points > 0 {
            self.reason = Some(format!("metric {}: {reason}", shown(metric)));
        }
    }

    pub(super) fn warn(&mut self, metric: &str, warning: Option<&str>) {
        if self.warning.is_none() {
            self.warning = warning.map(|text| format!("metric {}: {text}", shown(metric)));
        }
    }
}

/// A name in quotes.
pub(super) fn shown(name: &str) -> String {
    quote(shorten(name, NAME_BYTES_SHOWN).as_bytes())
}
