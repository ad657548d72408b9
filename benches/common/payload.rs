//! Push bodies, with values that differ between groups and between pushes.

use std::fmt::Write;
use std::sync::{Arc, LazyLock};

use bytes::Bytes;

/// The job of all stored groups, which differ in `instance`.
pub(crate) const JOB: &str = "nightly";
/// The number of groups that pushes are spread over.
pub(crate) const GROUPS: usize = 1000;

/// The `instance` of a stored group.
pub(crate) fn instance(group: usize) -> String {
    format!("host-{group:05}")
}

static BODIES: LazyLock<[Body; 7]> = LazyLock::new(|| {
    [
        Body::new("cron", include_str!("../bodies/cron.prom")),
        Body::new("histograms", include_str!("../bodies/histograms.prom")),
        Body::new("families", include_str!("../bodies/families.prom")),
        Body::ten_families("10x10", 100),
        Body::new("200 B", &of_size(200)),
        Body::new("1 KiB", &of_size(1024)),
        Body::new("16 KiB", &of_size(16 * 1024)),
    ]
});

/// A body in the text format. Its variants are built in advance, so that sending one is cheap.
#[derive(Debug, Clone)]
pub(crate) struct Body {
    pub(crate) name: &'static str,
    /// The number of sample lines.
    pub(crate) series: usize,
    variants: Arc<[Bytes]>,
}

impl Body {
    /// The bodies that resemble those of real jobs.
    pub(crate) fn realistic() -> &'static [Body] {
        &BODIES[..4]
    }

    /// The realistic bodies, and those of an exact size.
    pub(crate) fn all() -> &'static [Body] {
        &*BODIES
    }

    pub(crate) fn named(name: &str) -> &'static Body {
        Body::all().iter().find(|body| body.name == name).unwrap()
    }

    /// `series` gauges in ten families.
    pub(crate) fn ten_families(name: &'static str, series: usize) -> Body {
        let mut out = String::new();
        for family in 0..10 {
            let metric = format!("batch_stage_{family}_items");
            writeln!(out, "# HELP {metric} Items seen by stage {family} in its last run.").unwrap();
            writeln!(out, "# TYPE {metric} gauge").unwrap();
            for i in (family..series).step_by(10) {
                let value = i as f64 * 8.75;
                writeln!(out, "{metric}{{queue=\"queue-{i:05}\",result=\"ok\"}} {value}").unwrap();
            }
        }
        Body::new(name, &out)
    }

    /// Variants of the text `sample`.
    pub(crate) fn new(name: &'static str, sample: &str) -> Body {
        // Both are prime. With 1009, equal values are too far apart in a scrape for gzip to find.
        let count = if sample.len() < 256 * 1024 { 1009 } else { 7 };
        let mut random = Random(1);
        let variants = (0..count).map(|_| vary(sample, &mut random).into()).collect();
        let series = sample.lines().filter(|line| !line.starts_with('#')).count();
        Body { name, series, variants }
    }

    /// The text of push number `version` to `group`.
    pub(crate) fn text(&self, group: usize, version: usize) -> Bytes {
        self.variants[(group + version * 389) % self.variants.len()].clone()
    }
}

/// Gives each sample another value with as many decimals. Buckets stay cumulative, and the count of a
/// histogram equals its last bucket.
fn vary(sample: &str, random: &mut Random) -> String {
    let mut out = String::new();
    // The previous bucket, in the sample and in the variant.
    let (mut below, mut total) = (0.0, 0.0);
    for line in sample.lines() {
        if line.starts_with('#') {
            writeln!(out, "{line}").unwrap();
            continue;
        }
        let (series, digits) = line.rsplit_once(' ').unwrap();
        let value: f64 = digits.parse().unwrap();
        let varied = if series.contains("_bucket{") {
            total += random.raise(value - below).round();
            below = value;
            total
        } else if series.contains("_count{") {
            below = 0.0;
            std::mem::take(&mut total)
        } else {
            random.raise(value)
        };
        let plain = if digits.contains('e') { &value.to_string() } else { digits };
        let decimals = plain.split_once('.').map_or(0, |(_, decimals)| decimals.len());
        writeln!(out, "{series} {varied:.decimals$}").unwrap();
    }
    out
}

/// A linear congruential generator, so that all runs push the same values.
struct Random(u64);

impl Random {
    /// At most doubles `value`. A flag stays 0 or 1, and a timestamp moves by days.
    fn raise(&mut self, value: f64) -> f64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        value + self.0 as f64 / u64::MAX as f64 * value.clamp(1.0, 1e6)
    }
}

/// One family of exactly `bytes` bytes: as many samples as fit, padded with help text. The values have
/// three digits in every variant.
fn of_size(bytes: usize) -> String {
    const HELP: &str = "# HELP batch_rows Rows handled";
    let mut samples = "\n# TYPE batch_rows gauge\n".to_owned();
    for i in 0.. {
        let sample = format!("batch_rows{{stage=\"stage-{i}\",result=\"ok\"}} {}.5\n", 100 + i);
        if HELP.len() + samples.len() + sample.len() > bytes {
            break;
        }
        samples.push_str(&sample);
    }
    let filler = ".".repeat(bytes - HELP.len() - samples.len());
    format!("{HELP}{filler}{samples}")
}
