//! The report as a self-contained HTML page.

use askama::Template as _;
use jiff::Timestamp;

use super::super::settings::LoadSettings;
use super::super::stats::format_ms;
use super::detection::detection_rows;
use super::{Counts, Report, svg};
use crate::ctl::table::cell;

#[derive(askama::Template)]
#[template(path = "drill.html")]
struct Page<'a> {
    passed: bool,
    reasons: &'a [String],
    start_time: String,
    about: Vec<(&'static str, String)>,
    tiles: Vec<Tile>,
    worst: String,
    timeline: String,
    signals: Vec<(String, String)>,
    gap_chart: String,
    faults: Vec<Vec<String>>,
    detections: Vec<Vec<String>>,
    latencies: Vec<Vec<String>>,
    endpoints: Vec<Vec<String>>,
    totals: Vec<(&'static str, [String; 5])>,
    rounds: Vec<Vec<String>>,
    errors: Vec<(usize, &'a str)>,
    skipped: Vec<(String, &'a str)>,
    remarks: &'a [String],
}

/// A headline number at the top of the page.
struct Tile {
    name: &'static str,
    value: String,
    detail: String,
    bad: bool,
}

impl Report {
    /// Renders the HTML report.
    pub(in super::super) fn html(&self) -> Result<String, String> {
        let worst = self.worst_round();
        let caption = worst.map(|round| {
            let [before, after] = &round.leaders;
            let (number, what) = (round.number, round.fault.description());
            format!("Round {number}: {what}. Leader before: {before}; after: {after}.")
        });
        let page = Page {
            passed: self.passed(),
            reasons: &self.reasons,
            start_time: self.start_time(),
            about: self.about(),
            tiles: self.tiles(),
            worst: caption.unwrap_or_default(),
            timeline: worst.map(|round| svg::timeline(&self.record, round)).unwrap_or_default(),
            signals: worst.map(|round| self.record.signal_rows(round)).unwrap_or_default(),
            gap_chart: svg::gap_chart(&self.faults, self.settings.thresholds.gap),
            faults: self.fault_rows(),
            detections: detection_rows(&self.record.rounds),
            latencies: self.latency_rows(),
            endpoints: self.endpoint_rows(),
            totals: self.total_rows(),
            rounds: self.round_rows(),
            errors: self.client_errors.iter().map(|(why, count)| (*count, why.as_str())).collect(),
            skipped: self
                .record
                .skipped
                .iter()
                .map(|(f, why)| (f.to_string(), why.as_str()))
                .collect(),
            remarks: &self.record.remarks,
        };
        page.render().map_err(|err| format!("cannot render the HTML report: {err}"))
    }

    fn start_time(&self) -> String {
        let time = Timestamp::from_nanosecond(self.start.0.into());
        time.map(|time| time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()).unwrap_or_default()
    }

    /// The name and value of each fact about the run, such as its cluster and load.
    fn about(&self) -> Vec<(&'static str, String)> {
        let settings = &self.settings;
        let LoadSettings { rate, scrapes, timeout, .. } = settings.load;
        let endpoints = self.record.endpoints.len();
        let load = format!(
            "{rate} pushes/s across {endpoints} endpoints; {scrapes} scrapes/s per endpoint; \
             request timeout {timeout:?}"
        );
        let round = format!("{:?}, plus the time until the cluster is healthy", settings.duration);
        vec![
            ("cluster", self.record.cluster_id.clone()),
            ("replicas", format!("{}, version {}", settings.kind(), self.record.version)),
            ("run", self.record.run.clone()),
            ("load", load),
            ("round", round),
        ]
    }

    fn tiles(&self) -> Vec<Tile> {
        let limits = self.settings.thresholds;
        let stale = self.total.scrapes_stale;
        let unacknowledged = self.at_survivors.failed + self.at_survivors.unknown;
        let gap = self.faults.iter().map(super::FaultStats::max_gap).max().unwrap_or_default();
        let [digests, bytes] = self.identical();
        vec![
            Tile {
                name: "acknowledged pushes missing",
                value: self.missing().to_string(),
                detail: format!("of {}", self.total.acknowledged),
                bad: self.missing() > limits.missing,
            },
            Tile {
                name: "longest gap at survivors",
                value: format_ms(gap),
                detail: format!("in {} rounds; limit {:?}", self.record.rounds.len(), limits.gap),
                bad: gap > limits.gap,
            },
            Tile {
                name: "unacknowledged pushes at survivors",
                value: unacknowledged.to_string(),
                detail: format!("of {}", self.at_survivors.tried),
                bad: unacknowledged > limits.failed,
            },
            Tile {
                name: "failed scrapes at survivors",
                value: self.at_survivors.scrapes_failed.to_string(),
                detail: format!("of {}; {stale} were stale", self.at_survivors.scrapes),
                bad: stale > 0,
            },
            Tile {
                name: "replicas identical afterwards",
                value: digests.to_owned(),
                detail: format!("by digest; by scrape bytes: {bytes}"),
                bad: digests == "no" || bytes == "no",
            },
        ]
    }

    fn fault_rows(&self) -> Vec<Vec<String>> {
        let row = |stats: &super::FaultStats| {
            let counts = stats.at_survivors;
            vec![
                stats.fault.to_string(),
                stats.fault.description().to_owned(),
                stats.gaps.len().to_string(),
                format_ms(stats.median_gap()),
                format_ms(stats.max_gap()),
                counts.tried.to_string(),
                counts.failed.to_string(),
                counts.unknown.to_string(),
                stats.missing.to_string(),
            ]
        };
        self.faults.iter().map(row).collect()
    }

    fn endpoint_rows(&self) -> Vec<Vec<String>> {
        let row = |endpoint: &super::EndpointStats| {
            let mut row = vec![
                endpoint.url.clone(),
                endpoint.name.clone(),
                endpoint.rounds_down.to_string(),
                format_ms(endpoint.gap),
                cell(endpoint.gap_surviving.map(format_ms)),
            ];
            row.extend(count_cells(endpoint.counts));
            row
        };
        self.endpoints.iter().map(row).collect()
    }

    /// The total rows of the endpoint table: all endpoints, and survivors only.
    fn total_rows(&self) -> Vec<(&'static str, [String; 5])> {
        let totals = [("All", self.total), ("At survivors", self.at_survivors)];
        totals.map(|(name, counts)| (name, count_cells(counts))).into()
    }

    fn round_rows(&self) -> Vec<Vec<String>> {
        let rows = self.record.rounds.iter().map(|round| {
            let [before, after] = &round.leaders;
            let check = &round.verification;
            vec![
                round.number.to_string(),
                round.fault.to_string(),
                format!("{before} \u{2192} {after}"),
                format_ms(round.gap().length()),
                self.record.first_signal(round),
                check.missing.to_string(),
                check.digests.label().to_owned(),
                check.bytes.label().to_owned(),
                check.index.to_string(),
            ]
        });
        rows.collect()
    }
}

/// Table cells for the push counts by outcome, and for the failed scrapes.
fn count_cells(counts: Counts) -> [String; 5] {
    [
        counts.tried.to_string(),
        counts.acknowledged.to_string(),
        counts.failed.to_string(),
        counts.unknown.to_string(),
        format!("{} of {}", counts.scrapes_failed, counts.scrapes),
    ]
}
