//! Finds the groups that the cluster lacks by scraping it: each has one `push_time_seconds` series.

use std::collections::BTreeSet;
use std::sync::Arc;

use http::header::ACCEPT;

use crate::api::ServerStatus;
use crate::ctl::Failure;
use crate::ctl::remote::failover::check_status;
use crate::ctl::remote::flags::Remote;
use crate::exposition::name::Escaping;
use crate::exposition::negotiate::{Encoding, Format};
use crate::exposition::text::render::write_samples;
use crate::group::{Group, PUSH_TIME};

/// Names are not escaped, so that distinct groups have distinct series.
const TEXT: Format = Format { encoding: Encoding::Text, escaping: Escaping::AllowUtf8 };

/// Removes the label sets of the groups that the cluster has. Retries until `--timeout`.
pub(super) async fn remove_existing(
    missing: &mut BTreeSet<Arc<str>>,
    remote: &Remote,
    server: &ServerStatus,
) -> Result<(), Failure> {
    let path = format!("{}?consistency=linearizable", server.telemetry_path());
    let scrape = async || {
        let stream = remote.get(&path, &[(ACCEPT, &TEXT.content_type())]).await?;
        let mut stream = check_status(stream).await?;
        let mut in_family = false;
        // A family's samples are contiguous, so stop at the first line after the push times.
        let end = stream.has_line(|line| {
            let Some((series, value)) = parse_push_time(line) else { return in_family };
            in_family = true;
            // A push time of 0 means only failed pushes: that group has no data to lose.
            if value != "0" {
                missing.remove(series);
            }
            false
        });
        end.await?;
        Ok(())
    };
    remote.retry(scrape).await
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
