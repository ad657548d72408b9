//! Parses the workload's groups and the counters' totals out of a scrape.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher};
use std::sync::Arc;

use super::{COUNTER, SUM};
use crate::history::totals::Totals;
use crate::history::{Cell, Group, MIXED, ScrapeContents, ScrapedGroup};

/// The timestamp families that every group has.
const PUSH_TIME: &str = "push_time_seconds";
const FAILURE_TIME: &str = "push_failure_time_seconds";
const BUILD: &str = "\npushgateway_build_info{";

/// Extracts the groups of `job`. Fails on a line that is not a valid sample.
pub(crate) fn parse(body: &[u8], job: &str) -> Result<ScrapeContents, String> {
    let text = str::from_utf8(body).map_err(|err| err.to_string())?;
    let mut hasher = DefaultHasher::new();
    // Leave the build info out of the hash, since two versions may run side by side.
    let (before, rest) = text.split_once(BUILD).unwrap_or((text, ""));
    hasher.write(before.as_bytes());
    hasher.write(rest.split_once('\n').map_or("", |(_, after)| after).as_bytes());
    let job_label = format!("job=\"{job}\"");
    let mut groups: BTreeMap<Group, ScrapedGroup> = BTreeMap::new();
    for line in text.lines().filter(|line| !line.starts_with('#') && line.contains(&job_label)) {
        let sample = sample(line).ok_or_else(|| format!("invalid sample: {line}"))?;
        let shown = match groups.get_mut(sample.group) {
            Some(shown) => shown,
            None => groups.entry(Arc::from(sample.group)).or_default(),
        };
        match sample.family {
            PUSH_TIME => shown.pushed = sample.value,
            FAILURE_TIME => shown.failed = sample.value,
            family => add(shown, family, to_integer(sample.value)),
        }
    }
    let (totals, sums) = (totals(text, COUNTER)?, totals(text, SUM)?);
    Ok(ScrapeContents { bytes: hasher.finish(), groups, totals, sums })
}

fn totals(text: &str, family: &str) -> Result<Totals, String> {
    let mut totals = Totals::default();
    for line in text.lines().filter(|line| line.starts_with(family)) {
        let (series, total) = total(line).ok_or_else(|| format!("invalid total: {line}"))?;
        totals.add(series.into(), to_integer(total));
    }
    Ok(totals)
}

fn total(line: &str) -> Option<(u16, f64)> {
    let (series, value) = line.split_once("series=\"")?.1.split_once("\"} ")?;
    Some((series.parse().ok()?, value.parse().ok()?))
}

struct Sample<'a> {
    family: &'a str,
    group: &'a str,
    value: f64,
}

fn sample(line: &str) -> Option<Sample<'_>> {
    let (family, rest) = line.split_once('{')?;
    let (labels, value) = rest.rsplit_once("} ")?;
    let (_, group) = labels.split_once("group=\"")?;
    let (group, _) = group.split_once('"')?;
    Some(Sample { family, group, value: value.parse().ok()? })
}

/// Converts a sample value; a negative or fractional one becomes `MIXED`, which no client pushes.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "values are below 2^53, and the checkers report any other"
)]
fn to_integer(value: f64) -> u64 {
    if value.fract() == 0.0 && value >= 0.0 { value as u64 } else { MIXED }
}

fn add(shown: &mut ScrapedGroup, family: &str, value: u64) {
    match shown.cells.get_mut(family) {
        Some(cell) => {
            cell.series += 1;
            if cell.value != value {
                cell.value = MIXED;
            }
        }
        None => {
            shown.cells.insert(Arc::from(family), Cell { value, series: 1 });
        }
    }
}
