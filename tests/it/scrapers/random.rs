//! Seeded random pushes of all types, in both encodings, to groups that share their metric names.

use prost::Message as _;
use quorumgate::harness::protobuf::{
    Bucket, BucketSpan, Counter, Exemplar, Gauge, Histogram, LabelPair, Metric, MetricFamily,
    MetricType, Quantile, Summary, Untyped,
};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};

use super::{PROTOBUF, Push, TEXT, compare};
use crate::harness::process::Server;

const SEEDS: u64 = 150;
const INF: f64 = f64::INFINITY;
/// Names and their types. Text has only the first six.
const FAMILIES: [(&str, MetricType); 8] = [
    ("counter", MetricType::Counter),
    ("gauge", MetricType::Gauge),
    ("untyped", MetricType::Untyped),
    ("summary", MetricType::Summary),
    ("histogram", MetricType::Histogram),
    ("other_histogram", MetricType::Histogram),
    ("gauge_histogram", MetricType::GaugeHistogram),
    ("protobuf_histogram", MetricType::Histogram),
];
const NUMBERS: &[f64] = &[0.0, 1.0, -2.5, 1e-9, 1.234_567_890_123e21, INF, -INF, f64::NAN];
/// Bucket bounds, including a duplicate.
const BOUNDS: &[f64] = &[-INF, -1.0, 0.0, 0.005, 1.0, 16.0, 1e6, INF, INF, f64::NAN];
const TEXTS: &[&str] = &["", " ", "a", "é\u{2028}", "\"}\\\n", "\r\t#", "x\0"];
/// Names that a scrape must escape or quote.
const ODD_NAMES: &[&str] =
    &["a.b", "a-b", "a_b", "a:b", "1", "é", "a\"\\\nb", " ", "..a", "le", "up"];

struct Generator(StdRng);

impl Generator {
    fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        *from.choose(&mut self.0).unwrap()
    }

    fn one_in(&mut self, cases: u32) -> bool {
        self.0.random_ratio(1, cases)
    }

    /// Up to `most` elements, in any order.
    fn some<T: Copy>(&mut self, from: &[T], most: usize) -> Vec<T> {
        let mut all = from.to_vec();
        all.shuffle(&mut self.0);
        all.truncate(self.0.random_range(0..=most));
        all
    }

    fn push(&mut self, job: String) -> Push {
        let is_text = self.one_in(2);
        let mut chosen = self.some(&FAMILIES[1..if is_text { 6 } else { 8 }], 4);
        chosen.push(FAMILIES[0]);
        // A rare name is a small family, and one that all groups share is a large one.
        let suffix = self.pick(&["", "", "", "_1", "_2", "_3", "_4", "_5", "_6"]);
        let family = |(name, kind)| self.family(format!("{name}{suffix}"), kind);
        let mut families: Vec<_> = chosen.into_iter().map(family).collect();
        if is_text {
            let body: String = families.iter().map(|family| self.text(family)).collect();
            return Push { job, media: TEXT, served: Some(body.clone().into()), body: body.into() };
        }
        let has_odd_names = self.one_in(4);
        for family in families.iter_mut().filter(|_| has_odd_names) {
            family.name =
                Some(format!("{}{}", self.pick(ODD_NAMES), family.r#type().as_str_name()));
            family.metric[0].label.push(label(self.pick(ODD_NAMES), "1"));
        }
        let body = families.iter().flat_map(MetricFamily::encode_length_delimited_to_vec).collect();
        let served = (!has_odd_names).then(|| families.iter().flat_map(readable).collect());
        Push { job, media: PROTOBUF, body, served }
    }

    fn family(&mut self, name: String, kind: MetricType) -> MetricFamily {
        let metric = (0..self.pick(&[1, 1, 2, 3])).map(|at| self.metric(kind, at)).collect();
        let help = Some(self.pick(TEXTS).to_owned());
        MetricFamily { name: Some(name), help, r#type: Some(kind.into()), metric }
    }

    fn metric(&mut self, kind: MetricType, at: u32) -> Metric {
        let labels = vec![label("n", &at.to_string()), label("a", self.pick(TEXTS))];
        let mut metric = Metric { label: labels, ..Metric::default() };
        let value = Some(self.pick(NUMBERS));
        match kind {
            MetricType::Counter => {
                let exemplar = self.exemplar().map(Into::into);
                metric.counter = Some(Counter { value, exemplar, ..Counter::default() });
            }
            MetricType::Gauge => metric.gauge = Some(Gauge { value }),
            MetricType::Untyped => metric.untyped = Some(Untyped { value }),
            MetricType::Summary => {
                let bounds = self.some(BOUNDS, 4);
                let quantile =
                    |it| Quantile { quantile: Some(it), value: Some(self.pick(NUMBERS)) };
                let quantile = bounds.into_iter().map(quantile).collect();
                let (sample_count, sample_sum) = (Some(self.pick(&[0, 7, u64::MAX])), value);
                let summary = Summary { sample_count, sample_sum, quantile, ..Summary::default() };
                metric.summary = Some(summary.into());
            }
            MetricType::Histogram | MetricType::GaugeHistogram => {
                metric.histogram = Some(Histogram { sample_sum: value, ..self.histogram() }.into());
            }
        }
        metric
    }

    fn exemplar(&mut self) -> Option<Exemplar> {
        let timestamp = self.one_in(2).then_some(prost_types::Timestamp { seconds: 1, nanos: 0 });
        let exemplar =
            Exemplar { label: vec![label("id", self.pick(TEXTS))], value: None, timestamp };
        self.one_in(4).then_some(exemplar)
    }

    /// A histogram with classic buckets, native ones, both or none, and with integer or float counts.
    fn histogram(&mut self) -> Histogram {
        let (mut histogram, is_float) = (Histogram::default(), self.one_in(4));
        let mut count = 0;
        if self.one_in(2) {
            // The schema -53 stands for custom buckets.
            histogram.schema = Some(self.pick(&[-4, -1, 0, 0, 3, 3, 3, 5, 5, 5, 8, 8, -53]));
            histogram.zero_threshold = self.pick(&[None, Some(0.0), Some(1e-9)]);
            let (mut spans, mut deltas, mut floats) = (Vec::new(), Vec::new(), Vec::new());
            let mut before = 0;
            for length in self.some(&[0, 1, 2, 3], 3) {
                spans
                    .push(BucketSpan { offset: Some(self.pick(&[0, 1, 4])), length: Some(length) });
                for _ in 0..length {
                    let next: u32 = self.pick(&[0, 1, 5]);
                    deltas.extend((!is_float).then_some(i64::from(next) - i64::from(before)));
                    floats.extend(is_float.then_some(f64::from(next) / 2.0));
                    (before, count) = (next, count + next);
                }
            }
            let (h, side) = (&mut histogram, (spans, deltas, floats));
            if self.one_in(3) {
                (h.negative_span, h.negative_delta, h.negative_count) = side;
            } else {
                (h.positive_span, h.positive_delta, h.positive_count) = side;
            }
        }
        let counts = |count: u32| {
            ((!is_float).then_some(count.into()), is_float.then_some(f64::from(count) / 2.0 + 0.25))
        };
        (histogram.sample_count, histogram.sample_count_float) = counts(count);
        for bound in self.some(BOUNDS, 4) {
            let (cumulative_count, cumulative_count_float) = counts(self.pick(&[0, 1, 9]));
            let (upper_bound, exemplar) = (Some(bound), self.exemplar().map(Into::into));
            histogram.bucket.push(Bucket {
                cumulative_count,
                cumulative_count_float,
                upper_bound,
                exemplar,
            });
        }
        histogram
    }

    /// A family as text, with its lines in any order. A line may be missing or lack its suffix.
    fn text(&mut self, family: &MetricFamily) -> String {
        let (name, kind) = (family.name(), family.r#type().as_str_name().to_lowercase());
        let mut lines = Vec::new();
        for metric in &family.metric {
            let escape =
                |text: &str| text.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n");
            let pair = |it: &LabelPair| format!("{}=\"{}\",", it.name(), escape(it.value()));
            let labels: String = metric.label.iter().map(pair).collect();
            for (suffix, bound) in line_names(metric) {
                let suffix = if self.one_in(60) { "" } else { suffix };
                let values = if suffix.is_empty() && kind != "histogram" {
                    NUMBERS
                } else {
                    &[0.0, 3.0, 1e9]
                };
                lines.push(format!("{name}{suffix}{{{labels}{bound}}} {}\n", self.pick(values)));
            }
        }
        if self.one_in(2) {
            lines.shuffle(&mut self.0);
        }
        if lines.len() > 1 && self.one_in(12) {
            lines.pop();
        }
        format!("# TYPE {name} {kind}\n{}", lines.concat())
    }
}

fn label(name: &str, value: &str) -> LabelPair {
    LabelPair { name: Some(name.to_owned()), value: Some(value.to_owned()) }
}

/// The suffix and the `le` or `quantile` label of each line of a metric.
fn line_names(metric: &Metric) -> Vec<(&'static str, String)> {
    let mut lines = vec![("_sum", String::new()), ("_count", String::new())];
    if let Some(summary) = &metric.summary {
        lines.extend(
            summary.quantile.iter().map(|it| ("", format!("quantile=\"{}\"", it.quantile()))),
        );
    } else if let Some(histogram) = &metric.histogram {
        let bounds = histogram.bucket.iter().map(Bucket::upper_bound).filter(|it| *it < INF);
        lines.extend([INF].into_iter().chain(bounds).map(|it| ("_bucket", format!("le=\"{it}\""))));
    } else {
        return vec![("", String::new())];
    }
    lines
}

/// Encodes each metric as a family of its own, with the bucket for `+Inf` last.
fn readable(family: &MetricFamily) -> Vec<u8> {
    let encode = |mut metric: Metric| {
        if let Some(histogram) = &mut metric.histogram {
            histogram.bucket.sort_by_key(|bucket| bucket.upper_bound == Some(INF));
        }
        MetricFamily { metric: vec![metric], ..family.clone() }.encode_length_delimited_to_vec()
    };
    family.metric.iter().cloned().flat_map(encode).collect()
}

#[test]
#[ignore = "slow"]
fn prometheus_keeps_the_samples_of_random_pushes() {
    let gateway = Server::start(&[]);
    let mut accepted = Vec::new();
    for seed in 0..SEEDS {
        let push = Generator(StdRng::seed_from_u64(seed)).push(format!("seed{seed}"));
        let response = push.send(&gateway);
        let text = response.text();
        match response.status {
            200 => accepted.push((push, text)),
            400 => assert!(text.contains("collected metric \""), "seed {seed}: {text}"),
            status => panic!("seed {seed}: {status} {text}"),
        }
    }
    let exact = accepted.iter().filter(|(push, text)| push.served.is_some() && text.is_empty());
    let exact = exact.count() as u64;
    assert!(exact > SEEDS / 3, "only {exact} pushes are compared in full");
    compare(&gateway, &accepted);
}
