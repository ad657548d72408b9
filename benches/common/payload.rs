//! Push bodies that resemble those of a batch job.

use std::fmt::Write;

/// Metric families per push.
pub(crate) const FAMILIES: usize = 10;
/// Series in a typical push.
pub(crate) const GROUP_SERIES: usize = 100;

/// A text body with `series` series in [`FAMILIES`] families. `version` varies the values.
pub(crate) fn text(series: usize, version: usize) -> Vec<u8> {
    let mut out = String::new();
    for family in 0..FAMILIES.min(series) {
        write!(
            out,
            "# HELP batch_stage_{family}_items Items seen by stage {family} in its last run.\n\
             # TYPE batch_stage_{family}_items gauge\n"
        )
        .unwrap();
        for i in (family..series).step_by(FAMILIES) {
            let value = (i * 7 + version) as f64 * 1.25;
            writeln!(
                out,
                "batch_stage_{family}_items{{queue=\"queue-{i:05}\",result=\"ok\"}} {value}"
            )
            .unwrap();
        }
    }
    out.into_bytes()
}

/// The job of all stored groups, which differ in `instance`.
pub(crate) const JOB: &str = "nightly";

/// The `instance` of a stored group.
pub(crate) fn instance(group: usize) -> String {
    format!("host-{group:05}")
}
