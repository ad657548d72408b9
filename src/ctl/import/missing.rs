//! Which groups the cluster lacks, by a scrape: each group shows one series of push times.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use http::header::ACCEPT;
use tokio::time::{Instant, sleep};

use super::super::invocation::Invocation;
use super::super::{Failure, client};
use super::carrier::PAUSE;
use crate::api::ServerStatus;
use crate::exposition::name::Escaping;
use crate::exposition::negotiate::{Encoding, Format};
use crate::exposition::text::render::write_samples;
use crate::group::{Group, PUSH_TIME};

/// How old a look at the cluster may get.
const FRESH: Duration = Duration::from_secs(2);
/// Of a large cluster it may get so many times older than it took, so that looking is not most of the
/// work.
const FRESH_PER_LOOK: u32 = 10;
/// Names as they are, so that no two groups look the same.
const TEXT: Format = Format { encoding: Encoding::Text, escaping: Escaping::AllowUtf8 };

/// The groups that are to be brought and that the cluster lacked when it was looked at last.
pub(super) struct Missing {
    series: BTreeSet<Arc<str>>,
    /// When, and how long it took.
    looked: Option<(Instant, Duration)>,
}

impl Missing {
    pub(super) fn new(series: impl Iterator<Item = Arc<str>>) -> Missing {
        Missing { series: series.collect(), looked: None }
    }

    pub(super) fn has(&self, series: &str) -> bool {
        self.series.contains(series)
    }

    /// Looks at the cluster, unless that was done just now.
    pub(super) async fn look(
        &mut self,
        asked: &Invocation,
        server: &ServerStatus,
    ) -> Result<(), Failure> {
        let is_fresh = |(at, took): (Instant, Duration)| {
            at.elapsed() < FRESH.max(took.saturating_mul(FRESH_PER_LOOK))
        };
        if self.looked.is_some_and(is_fresh) {
            return Ok(());
        }
        let deadline = Instant::now() + asked.timeout;
        loop {
            let began = Instant::now();
            match self.scrape(asked, server).await {
                Ok(()) => {
                    self.looked = Some((Instant::now(), began.elapsed()));
                    return Ok(());
                }
                Err(failure) if Instant::now() + PAUSE >= deadline => return Err(failure),
                Err(_) => sleep(PAUSE).await,
            }
        }
    }

    async fn scrape(&mut self, asked: &Invocation, server: &ServerStatus) -> Result<(), Failure> {
        let path = format!("{}?consistency=linearizable", server.telemetry_path());
        let mut opened = client::get(asked, &path, &[(ACCEPT, &TEXT.content_type())]).await?;
        if !opened.response.status().is_success() {
            return Err(opened.read().await.map_err(Failure::NoAnswer)?.to_failure());
        }
        let shown = opened.endpoint.clone();
        let mut begun = false;
        // Families come one after the other, so the first line after theirs is the end.
        let end = opened.has_line(|line| {
            let Some((series, value)) = push_time(line) else { return begun };
            begun = true;
            // A group that has seen failures only has nothing that could be lost.
            if value != "0" {
                self.series.remove(series);
            }
            false
        });
        end.await.map_err(|why| Failure::NoAnswer(format!("{shown}: {why}")))?;
        Ok(())
    }
}

/// The labels and the value of a line that shows when a group was pushed.
pub(super) fn push_time(line: &[u8]) -> Option<(&str, &str)> {
    let sample = std::str::from_utf8(line).ok()?.strip_prefix(PUSH_TIME)?;
    sample.rsplit_once(' ').filter(|(series, _)| series.starts_with('{'))
}

/// The labels under which a scrape shows a group.
pub(super) fn series_of(group: &Group) -> Arc<str> {
    let mut text = Vec::new();
    if let Some(times) = group.families().find(|family| family.name() == PUSH_TIME) {
        write_samples(&mut text, PUSH_TIME, times.kind(), &times.metrics(), TEXT.escaping);
    }
    push_time(text.trim_ascii_end()).map_or("", |(series, _)| series).into()
}
