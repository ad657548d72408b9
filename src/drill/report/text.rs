//! The plain text report, and the tables that it shares with the HTML report.

use super::super::cluster::leader;
use super::super::round::Round;
use super::super::stats::{format_ms, ms};
use super::{Counts, Report};
use crate::ctl::table::{cell, columns, or_dash, pairs};

/// A title, a header and the rows.
pub(super) type Table = (&'static str, &'static [&'static str], Vec<Vec<String>>);

impl Report {
    /// Renders the report for a terminal. It begins with the verdict and its reasons. The last line
    /// repeats the verdict, for scripts and for a screen that shows only the end.
    pub(in super::super) fn text(&self) -> String {
        let render = |(_, header, rows): Table| columns(header, &rows);
        let mut tables = vec![render(self.round_table()), pairs(&self.summary())];
        tables.extend(self.details().map(render));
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

    pub(super) fn round_table(&self) -> Table {
        let row = |round: &Round| {
            let failures = round.failure_window().map(|(time, failed, tried)| {
                let (share, time) = ((100 * failed).div_ceil(tried), format_ms(time));
                if failed > 1 { format!("{failed} ({share}% for {time})") } else { "1".to_owned() }
            });
            vec![
                round.number.to_string(),
                round.fault.to_string(),
                or_dash(&Vec::from_iter(round.replicas_down.clone()).join(", ")),
                round.leaders.join(" -> "),
                round.event().to_owned(),
                format_ms(round.gap().length()),
                failures.unwrap_or_else(|| "0".to_owned()),
                cell(round.commonest_error()),
            ]
        };
        let header =
            &["ROUND", "FAULT", "DOWN", "LEADER", "HAPPENED", "GAP", "FAILED PUSHES", "TOP ERROR"];
        ("Rounds", header, self.record.rounds.iter().map(row).collect())
    }

    pub(super) fn summary(&self) -> [(&'static str, String); 8] {
        let Report { total, at_survivors, record, .. } = self;
        let [digests, bytes] = self.identical();
        let scrapes = format!(
            "{} tried, {} failed ({} at survivors), {} stale",
            total.scrapes, total.scrapes_failed, at_survivors.scrapes_failed, total.scrapes_stale
        );
        [
            ("pushes", outcomes(*total)),
            ("at survivors", outcomes(*at_survivors)),
            ("missing", format!("{} of the acknowledged pushes", self.missing())),
            ("scrapes", scrapes),
            ("replicas identical", format!("digests: {digests}; bytes: {bytes}")),
            ("cluster", record.cluster.cluster_id.clone()),
            ("version", leader(&record.cluster).version),
            ("run", record.run.clone()),
        ]
    }

    pub(super) fn details(&self) -> [Table; 3] {
        let signals = self.record.rounds.iter().map(|round| {
            let (after, event) = round.signals_after_fault().next().unzip();
            let signal = event.map_or_else(
                || "none fired".to_owned(),
                |it| {
                    let replica = self.record.name(it.endpoint);
                    format!("{} of {replica}: {}", it.signal.source, it.signal.detail)
                },
            );
            vec![round.number.to_string(), cell(after.map(format_ms)), signal]
        });
        let latencies = self.faults.iter().map(|stats| {
            let p99 = stats.latency.map(|it| cell(it.map(|it| format!("{} ms", ms(it.p99)))));
            [stats.fault.to_string()].into_iter().chain(p99).collect()
        });
        let endpoints = self.endpoints.iter().map(|it| {
            let counts =
                [it.counts.tried, it.counts.failed, it.counts.unknown].map(|n| n.to_string());
            [it.url.clone(), it.name.clone()].into_iter().chain(counts).collect()
        });
        [
            (
                "Detection time",
                &["ROUND", "DETECTED WITHIN", "FIRST HEALTH SIGNAL"],
                signals.collect(),
            ),
            (
                "Push latency",
                &["FAULT", "P99 BEFORE", "P99 DURING", "P99 AFTER"],
                latencies.collect(),
            ),
            (
                "Endpoints",
                &["ENDPOINT", "REPLICA", "PUSHES", "FAILED", "UNKNOWN"],
                endpoints.collect(),
            ),
        ]
    }
}

fn outcomes(Counts { tried, acknowledged, failed, unknown, .. }: Counts) -> String {
    let share = (100 * (failed + unknown)).div_ceil(tried.max(1));
    let share = if share > 0 { format!(" (together {share}%)") } else { String::new() };
    format!("{tried} tried, {acknowledged} acknowledged, {failed} failed, {unknown} unknown{share}")
}
