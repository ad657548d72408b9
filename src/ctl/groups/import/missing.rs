//! Finds the groups that the cluster lacks by scraping it: each has one `push_time_seconds` series.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use http::header::ACCEPT;
use tokio::time::Instant;

use crate::api::ServerStatus;
use crate::ctl::Failure;
use crate::ctl::remote::failover::check_status;
use crate::ctl::remote::flags::Remote;
use crate::exposition::name::Escaping;
use crate::exposition::negotiate::{Encoding, Format};
use crate::exposition::text::render::write_samples;
use crate::group::{Group, PUSH_TIME};

/// The minimum time between two scrapes.
const SCRAPE_INTERVAL_MIN: Duration = Duration::from_secs(2);
/// A scrape is also reused for this multiple of its duration, so that scraping a large cluster
/// does not dominate the import.
const SCRAPE_INTERVAL_FACTOR: u32 = 10;
/// Names are not escaped, so that distinct groups have distinct series.
const TEXT: Format = Format { encoding: Encoding::Text, escaping: Escaping::AllowUtf8 };

/// The groups to import that no scrape of the cluster has found so far, by label set.
pub(super) struct MissingGroups {
    series: BTreeSet<Arc<str>>,
    /// Until when the last scrape is reused.
    fresh_until: Instant,
}

impl MissingGroups {
    pub(super) fn new(series: impl Iterator<Item = Arc<str>>) -> MissingGroups {
        MissingGroups { series: series.collect(), fresh_until: Instant::now() }
    }

    pub(super) fn contains(&self, series: &str) -> bool {
        self.series.contains(series)
    }

    /// Scrapes the cluster, unless the last scrape is recent. Retries until `--timeout`.
    pub(super) async fn refresh(
        &mut self,
        remote: &Remote,
        server: &ServerStatus,
    ) -> Result<(), Failure> {
        if Instant::now() < self.fresh_until {
            return Ok(());
        }
        remote.retry(async || self.scrape(remote, server).await).await
    }

    async fn scrape(&mut self, remote: &Remote, server: &ServerStatus) -> Result<(), Failure> {
        let start = Instant::now();
        let path = format!("{}?consistency=linearizable", server.telemetry_path());
        let stream = remote.get(&path, &[(ACCEPT, &TEXT.content_type())]).await?;
        let mut stream = check_status(stream).await?;
        let mut in_family = false;
        // A family's samples are contiguous, so stop at the first line after the push times.
        let end = stream.has_line(|line| {
            let Some((series, value)) = parse_push_time(line) else { return in_family };
            in_family = true;
            // A push time of 0 means only failed pushes: that group has no data to lose.
            if value != "0" {
                self.series.remove(series);
            }
            false
        });
        end.await?;
        let reuse = SCRAPE_INTERVAL_MIN.max(start.elapsed() * SCRAPE_INTERVAL_FACTOR);
        self.fresh_until = Instant::now() + reuse;
        Ok(())
    }
}

/// Parses a `push_time_seconds` sample into its label set and value.
pub(super) fn parse_push_time(line: &[u8]) -> Option<(&str, &str)> {
    let sample = std::str::from_utf8(line).ok()?.strip_prefix(PUSH_TIME)?;
    sample.rsplit_once(' ').filter(|(series, _)| series.starts_with('{'))
}

/// The label set of a group's `push_time_seconds` series, as it appears in a scrape.
pub(super) fn scraped_labels(group: &Group) -> Arc<str> {
    let mut text = Vec::new();
    if let Some(times) = group.family(PUSH_TIME.as_bytes()) {
        write_samples(
            &mut text,
            PUSH_TIME,
            times.kind(),
            &times.metrics(group.key()),
            TEXT.escaping,
        );
    }
    parse_push_time(text.trim_ascii_end()).map_or("", |(series, _)| series).into()
}
