//! The JSON report. Its keys and enumerated values are a stable interface.
//!
//! The verdict uses `pushes_at_survivors`, the balancers' `endpoints`, and the gaps in `faults`.

use std::time::Duration;

use serde_json::{Map, Value, json};

use super::super::cluster::leader;
use super::super::health::SignalEvent;
use super::super::round::Round;
use super::super::stats::{Latency, ms};
use super::{Counts, EndpointStats, FaultStats, PHASES, Report};
use crate::ctl::table;

impl Report {
    /// Renders the JSON report.
    pub(in super::super) fn json(&self) -> String {
        let settings = &self.settings;
        let [digests, bytes] = self.identical();
        let skipped = self.record.skipped.iter();
        let skipped = skipped.map(|(fault, why)| json!({ "fault": fault.to_string(), "why": why }));
        let document = json!({
            "format": 1,
            "run": self.record.run,
            "begun": self.start.as_seconds(),
            "kind": settings.kind(),
            "cluster_id": self.record.cluster.cluster_id,
            "version": leader(&self.record.cluster).version,
            "settings": {
                "rate": settings.load.rate,
                "clients": settings.load.clients,
                "scrapes": settings.load.scrapes,
                "timeout_ms": ms(settings.load.timeout),
                "duration_ms": ms(settings.duration),
                "rounds": settings.rounds,
                "target": settings.target,
            },
            "thresholds": {
                "gap_ms": ms(settings.thresholds.gap),
                "failed": settings.thresholds.failed.of(self.at_survivors.tried),
                "missing": settings.thresholds.missing,
                "away": settings.thresholds.down,
                "p99_ms": settings.thresholds.p99.map(ms),
            },
            "verdict": { "pass": self.passed(), "reasons": self.reasons },
            "pushes": pushes(self.total),
            "pushes_at_survivors": pushes(self.at_survivors),
            "missing": self.missing(),
            "scrapes": scrapes(self.total),
            "scrapes_at_survivors": scrapes(self.at_survivors),
            "identical": { "digests": digests, "bytes": bytes },
            "faults": self.faults.iter().map(fault).collect::<Vec<_>>(),
            "endpoints": self.endpoints.iter().map(endpoint).collect::<Vec<_>>(),
            "rounds": self.record.rounds.iter().map(round).collect::<Vec<_>>(),
            "skipped": skipped.collect::<Vec<_>>(),
            "errors": self.client_errors,
            "remarks": self.record.remarks,
        });
        table::json(&document)
    }
}

fn pushes(counts: Counts) -> Value {
    let Counts { tried, acknowledged, failed, unknown, .. } = counts;
    json!({ "tried": tried, "acknowledged": acknowledged, "failed": failed, "unknown": unknown })
}

fn scrapes(counts: Counts) -> Value {
    json!({ "tried": counts.scrapes, "failed": counts.scrapes_failed, "stale": counts.scrapes_stale })
}

fn latency(latency: Option<Latency>) -> Value {
    let Some(Latency { count, p50, p99, max }) = latency else { return Value::Null };
    json!({ "count": count, "p50": ms(p50), "p99": ms(p99), "max": ms(max) })
}

fn fault(stats: &FaultStats) -> Value {
    let phases = PHASES.iter().zip(stats.latency);
    let latencies: Map<String, Value> =
        phases.map(|(phase, summary)| ((*phase).to_owned(), latency(summary))).collect();
    json!({
        "fault": stats.fault.to_string(),
        "rounds": stats.gaps.len(),
        "gap_ms": {
            "median": ms(stats.gap.p50),
            "max": ms(stats.gap.max),
            "all": stats.gaps.iter().map(|gap| ms(*gap)).collect::<Vec<_>>(),
        },
        "latency_ms": latencies,
        "pushes_at_survivors": pushes(stats.at_survivors),
        "missing": stats.missing,
    })
}

fn endpoint(stats: &EndpointStats) -> Value {
    json!({
        "endpoint": stats.url,
        "replica": stats.name,
        "rounds_away": stats.rounds_down,
        "pushes": pushes(stats.counts),
        "scrapes": scrapes(stats.counts),
        "gap_ms": ms(stats.gap),
        "gap_surviving_ms": stats.gap_surviving.map(ms),
        "latency_ms": latency(stats.latency),
    })
}

fn signal((after, event): (Duration, &SignalEvent)) -> Value {
    json!({
        "after_ms": ms(after),
        "endpoint": event.endpoint,
        "sign": event.signal.source,
        "says": event.signal.detail,
    })
}

fn round(round: &Round) -> Value {
    let check = &round.verification;
    let [before, after] = &round.leaders;
    json!({
        "round": round.number,
        "fault": round.fault.to_string(),
        "leader_before": before,
        "leader_after": after,
        "happened": round.event(),
        "replicas_down": round.replicas_down,
        "commonest_error": round.commonest_error(),
        "failure_window": round.failure_window().map(|(time, failed, tried)| {
            json!({ "ms": ms(time), "failed": failed, "tried": tried })
        }),
        "endpoints_away": round.down,
        "fault_at_ms": ms(round.fault_at),
        "healed_at_ms": round.healed_at.map(ms),
        "whole_at_ms": ms(round.recovered_at),
        "end_ms": ms(round.end),
        "gap_ms": ms(round.gap().length()),
        "gap_from_ms": ms(round.gap().from),
        "first_sign": round.signals_after_fault().next().map(signal),
        "signs": round.signals_after_fault().map(signal).collect::<Vec<_>>(),
        "missing": check.missing,
        "missing_at_endpoints": check.missing_at,
        "refused_but_stored": check.rejected_but_stored,
        "whole": check.recovery_error.is_none(),
        "troubles": round.fault_errors,
        "identical": {
            "digests": check.digests.label(),
            "bytes": check.bytes.label(),
            "index": check.index,
            "detail": [check.digests.detail(), check.bytes.detail()],
        },
    })
}
