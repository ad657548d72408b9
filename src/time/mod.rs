//! Wall-clock time, and the two syntaxes for durations: Go's for flags, Prometheus's for TTLs.

pub(crate) mod clock;
pub(crate) mod go_duration;
pub(crate) mod period;
