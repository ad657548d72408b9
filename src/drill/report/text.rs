//! The plain text report.

use super::super::stats::{Latency, ms};
use super::detection::{DETECTION_HEADER, detection_rows};
use super::{Counts, PHASES, Report};
use crate::ctl::table::{columns, pairs};

impl Report {
    /// Renders the report for a terminal. It begins with the verdict and its reasons. The last line
    /// repeats the verdict, for scripts and for a screen that shows only the end.
    pub(in super::super) fn text(&self) -> String {
        let total = self.total;
        let survivors = self.at_survivors;
        let [digests, bytes] = self.identical();
        let scrapes = format!(
            "{} tried, {} failed ({} at survivors), {} stale",
            total.scrapes, total.scrapes_failed, survivors.scrapes_failed, total.scrapes_stale
        );
        let summary = pairs(&[
            ("run", self.record.run.clone()),
            ("cluster", self.record.cluster.cluster_id.clone()),
            ("rounds", self.record.rounds.len().to_string()),
            ("pushes", outcomes(total)),
            ("at survivors", outcomes(survivors)),
            ("missing", format!("{} of the acknowledged pushes", self.missing())),
            ("scrapes", scrapes),
            ("replicas identical", format!("digests: {digests}; bytes: {bytes}")),
        ]);
        let detections = columns(&DETECTION_HEADER, &detection_rows(&self.record.rounds));
        let latencies =
            columns(&["FAULT", "PHASE", "PUSHES", "P50", "P99", "MAX"], &self.latency_rows());
        let tables = [summary, self.fault_table(), detections, latencies, self.endpoint_table()];
        let verdict = if self.passed() { "verdict: PASS\n" } else { "verdict: FAIL\n" };
        let reasons = self.reasons.iter().map(|reason| format!("FAILED: {reason}\n"));
        let mut text = verdict.to_owned();
        text.extend(reasons);
        text.extend(["\n", &tables.join("\n"), "\n"]);
        let skipped = self.record.skipped.iter();
        let skipped = skipped.map(|(fault, why)| format!("skipped {fault}: {why}\n"));
        let remarks = self.record.remarks.iter().map(|remark| format!("note: {remark}\n"));
        text.extend(skipped.chain(remarks));
        text + verdict
    }

    fn fault_table(&self) -> String {
        let header =
            ["FAULT", "ROUNDS", "GAP MEDIAN", "GAP MAX", "NOT ACKNOWLEDGED", "PUSHES", "MISSING"];
        let rows = self.faults.iter().map(|stats| {
            let counts = stats.at_survivors;
            vec![
                stats.fault.to_string(),
                stats.gaps.len().to_string(),
                format!("{} ms", ms(stats.gap.p50)),
                format!("{} ms", ms(stats.gap.max)),
                counts.unacknowledged().to_string(),
                counts.tried.to_string(),
                stats.missing.to_string(),
            ]
        });
        columns(&header, &rows.collect::<Vec<_>>())
    }

    /// A row for each fault and phase, with the push count, p50, p99 and maximum.
    pub(super) fn latency_rows(&self) -> Vec<Vec<String>> {
        let mut rows = Vec::new();
        for stats in &self.faults {
            for (phase, latency) in PHASES.iter().zip(stats.latency) {
                let mut row = vec![stats.fault.to_string(), (*phase).to_owned()];
                row.extend(latency_cells(latency));
                rows.push(row);
            }
        }
        rows
    }

    fn endpoint_table(&self) -> String {
        let header =
            ["ENDPOINT", "REPLICA", "ROUNDS DOWN", "PUSHES", "FAILED", "UNKNOWN", "LONGEST GAP"];
        let rows = self.endpoints.iter().map(|endpoint| {
            vec![
                endpoint.url.clone(),
                endpoint.name.clone(),
                endpoint.rounds_down.to_string(),
                endpoint.counts.tried.to_string(),
                endpoint.counts.failed.to_string(),
                endpoint.counts.unknown.to_string(),
                format!("{} ms", ms(endpoint.gap)),
            ]
        });
        columns(&header, &rows.collect::<Vec<_>>())
    }
}

fn outcomes(Counts { tried, acknowledged, failed, unknown, .. }: Counts) -> String {
    format!("{tried} tried, {acknowledged} acknowledged, {failed} failed, {unknown} unknown")
}

fn latency_cells(latency: Option<Latency>) -> [String; 4] {
    let Some(Latency { count, p50, p99, max }) = latency else {
        return ["0", "-", "-", "-"].map(str::to_owned);
    };
    let [p50, p99, max] = [p50, p99, max].map(|time| format!("{} ms", ms(time)));
    [count.to_string(), p50, p99, max]
}
