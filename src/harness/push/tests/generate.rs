//! Generates bodies as clients write them, and damaged ones.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use proptest::prelude::RngExt as _;
use proptest::test_runner::{RngAlgorithm, TestRng};

use crate::exposition::testing::labels;
use crate::exposition::{ParseRules, parse_text};
use crate::pb::client::{BucketSpan, Exemplar, Metric};

const FAMILIES: &[&str] =
    &["a", "b_created", "ab", "b_total", "c:d", "e_count", "Z", "long_name_of_a_family"];
const LABELS: &[&str] = &["a", "b", "id", "k", "method", "zone"];
/// Labels that a key may override. Their values never tell series apart.
const SHADOWED: &[&str] = &["job", "instance", "g"];
const TEXTS: &[&str] = &["", "1", "10", "2", "GET", "GO", r#"\"}\\\n"#, "é\u{a0}", "a, b=", "\0"];
const NUMBERS: &[&str] =
    &["0", "-0", "1", "41.25", "-3", "1.7e+09", ".5", "NaN", "+Inf", "-Inf", "3423.12541078584123"];
/// The last one does not fit a summary.
const COUNTS: &[&str] = &["0", "7", "300.0", "1e3", "12", "18446744073709551615", "2.5"];
const BOUNDS: &[&str] = &["-1", "0.0", ".005", "0.5", "1e3"];
const KINDS: &[&str] =
    &["", "untyped", "gauge", "counter", "summary", "histogram", "GaugeHistogram"];

/// What [`Generator::damage_text`] inserts.
const TOKENS: &[&str] = &[
    " ",
    "\t",
    "\n",
    "\r",
    "\"",
    "\\",
    "{",
    "}",
    ",",
    "=",
    "#",
    "-",
    "1",
    " 5",
    "\u{a0}",
    "\u{feff}",
    "_sum",
    "_count",
    "_bucket",
    "_total",
    "__",
    "le=\"1\",",
    "le=\"NaN\",",
    "quantile=\"0.5\",",
    "instance=\"\",",
    "instance=\"x\",",
    "job=\"x\",",
    "a=\"1\",",
    "__a=\"1\",",
    "\"a.b\"=\"1\",",
];
const LINES: &[&str] = &[
    "a 1\n",
    "a{k=\"new\"} 1\n",
    "a_sum 1\n",
    "a_count 1\n",
    "a_bucket{le=\"7\"} 1\n",
    "a_total 1\n",
    "e 1\n",
    "# TYPE e summary\n",
    "# TYPE b counter\n",
    "# TYPE a histogram\n",
    "# HELP a \n",
    "# HELP a b\n",
    "# HELP a_sum \n",
    "# TYPE a_count gauge\n",
    "# HELP\u{a0}a b\n",
    "# TYPE a\n",
    "push_time_seconds 1\n",
    "own 1\n",
    "own_sum 1\n",
    "{\"a\"} 1\n",
    "# HELP q b\r\nq 1\n",
];

pub(super) struct Generator(TestRng);

impl Generator {
    pub(super) fn new(seed: u64) -> Generator {
        Generator(TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4)))
    }

    pub(super) fn below(&mut self, end: usize) -> usize {
        self.0.random_range(0..end)
    }

    pub(super) fn one_in(&mut self, cases: usize) -> bool {
        self.below(cases) == 0
    }

    pub(super) fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[self.below(from.len())]
    }

    fn shuffle<T>(&mut self, items: &mut [T]) {
        (1..items.len()).for_each(|at| items.swap(at, self.below(at + 1)));
    }

    /// Between `least` and `most` different elements, in any order.
    fn some<T: Copy>(&mut self, from: &[T], least: usize, most: usize) -> Vec<T> {
        let mut all = from.to_vec();
        self.shuffle(&mut all);
        all.truncate(least + self.below(most - least + 1));
        all
    }

    /// A valid text body with at least one sample.
    pub(super) fn text(&mut self) -> String {
        let (mut body, mut later) = (String::new(), String::new());
        for (at, name) in self.some(FAMILIES, 1, 4).into_iter().enumerate() {
            body += self.pick(&["", "", "\n", "# A comment.\n", " \t\n#\n"]);
            let kind = self.pick(KINDS);
            let help = self.pick(&["", "Text.", r#"Two\nlines \\ \" é "#]);
            let mut header = [
                (!self.one_in(3)).then(|| format!("# HELP {name} {help}\n")),
                (!kind.is_empty()).then(|| format!("# TYPE {name} {kind}\n")),
            ];
            self.shuffle(&mut header);
            body.extend(header.into_iter().flatten());
            if at > 0 && self.one_in(8) {
                continue;
            }
            for labels in self.label_sets() {
                if matches!(kind, "summary" | "histogram" | "GaugeHistogram") {
                    body += &self.folded(name, kind == "summary", &labels);
                } else {
                    let out = if self.one_in(6) { &mut later } else { &mut body };
                    *out += &self.line(name, &labels, NUMBERS);
                }
            }
        }
        body + &later
    }

    /// The labels of the series of one family, which differ under every key.
    fn label_sets(&mut self) -> Vec<Vec<String>> {
        let (is_uniform, mut names) = (!self.one_in(3), self.some(LABELS, 0, 3));
        let (has_shadowed, mut seen, mut sets) = (self.one_in(3), BTreeSet::new(), Vec::new());
        for _ in 0..=self.below(6) {
            if !is_uniform {
                names = self.some(LABELS, 0, 3);
            }
            let mut set: Vec<_> = names.iter().map(|name| self.label(name)).collect();
            if seen.insert(BTreeSet::from_iter(set.clone())) {
                let shadowed = self.some(SHADOWED, 0, if has_shadowed { 2 } else { 0 });
                set.extend(shadowed.iter().map(|name| self.label(name)));
                self.shuffle(&mut set);
                sets.push(set);
            }
        }
        sets
    }

    fn label(&mut self, name: &str) -> String {
        let long = if self.one_in(30) { "x".repeat(100 + self.below(50)) } else { String::new() };
        format!("{name}=\"{}{long}\"", self.pick(TEXTS))
    }

    fn line(&mut self, name: &str, labels: &[String], values: &[&str]) -> String {
        let mut line = name.to_owned();
        if !labels.is_empty() || self.one_in(9) {
            let end = if labels.is_empty() { "" } else { self.pick(&["", "", "", ",", " "]) };
            write!(line, "{{{}{end}}}", labels.join(self.pick(&[",", ",", ",", ", "]))).unwrap();
        }
        format!("{line}{}{}\n", self.pick(&[" ", " ", "\t "]), self.pick(values))
    }

    fn folded(&mut self, name: &str, is_summary: bool, labels: &[String]) -> String {
        let (suffix, label, values) =
            if is_summary { ("", "quantile", NUMBERS) } else { ("_bucket", "le", COUNTS) };
        let at = self.below(labels.len() + 1);
        let mut lines = vec![
            self.line(&format!("{name}_sum"), labels, NUMBERS),
            self.line(
                &format!("{name}_count"),
                labels,
                if is_summary { &COUNTS[..COUNTS.len() - 1] } else { COUNTS },
            ),
        ];
        for bound in self.some(BOUNDS, 0, 3).into_iter().chain((!is_summary).then_some("+Inf")) {
            let mut labels = labels.to_vec();
            labels.insert(at, format!("{label}=\"{bound}\""));
            lines.push(self.line(&format!("{name}{suffix}"), &labels, values));
        }
        self.shuffle(&mut lines);
        lines.concat()
    }

    /// A valid protobuf body, with what text cannot carry. If `is_damaged`, it has wrong metrics.
    pub(super) fn protobuf(&mut self, is_damaged: bool) -> Vec<u8> {
        let mut families = parse_text(self.text().as_bytes(), &ParseRules::UNLIMITED).unwrap();
        for metric in families.iter_mut().flat_map(|family| &mut family.metric) {
            if self.one_in(2) {
                self.enrich(metric);
            }
            if is_damaged && self.one_in(8) {
                self.damage_metric(metric);
            }
        }
        if is_damaged && self.one_in(4) {
            let mut copy = families[0].clone();
            copy.name =
                Some(self.pick(&["a", "a_sum", "own", "a.b", "", "push_time_seconds", "q"]).into());
            copy.metric.truncate(self.below(3));
            families.push(copy);
        }
        families.iter().flat_map(prost::Message::encode_length_delimited_to_vec).collect()
    }

    fn enrich(&mut self, metric: &mut Metric) {
        let time =
            Some(prost_types::Timestamp { seconds: 1_766_000_000, nanos: self.pick(&[0, 5]) });
        let exemplar =
            Exemplar { label: labels(&[("trace", "1")]), value: Some(0.5), timestamp: time };
        if let Some(counter) = &mut metric.counter {
            counter.created_timestamp = time;
            counter.exemplar = self.one_in(2).then(|| exemplar.clone().into());
        }
        if let Some(summary) = &mut metric.summary {
            summary.created_timestamp = time;
        }
        let Some(histogram) = &mut metric.histogram else { return };
        histogram.created_timestamp = time;
        if let Some(bucket) = histogram.bucket.first_mut() {
            bucket.exemplar = Some(exemplar.clone().into());
        }
        if self.one_in(2) {
            (histogram.sample_count, histogram.sample_count_float) = (Some(4), None);
            (histogram.schema, histogram.zero_count) = (Some(3), Some(1));
            histogram.positive_span = vec![BucketSpan { offset: Some(-2), length: Some(2) }];
            histogram.positive_delta = vec![2, -1];
            histogram.exemplars = vec![exemplar];
        }
    }

    fn damage_metric(&mut self, metric: &mut Metric) {
        let name = self.pick(&["a", "job", "le", "quantile", "__a", "", "a.b", "a:b"]);
        match (self.below(7), &mut metric.histogram) {
            (0, _) => metric.timestamp_ms = Some(1),
            (1, _) => metric.gauge = metric.gauge.xor(Some(crate::pb::client::Gauge::default())),
            (2, _) => metric.label.iter_mut().for_each(|label| label.value = None),
            (3, _) => metric.label.clear(),
            (4, Some(histogram)) => histogram.positive_delta.push(-9),
            (5, Some(histogram)) => histogram.bucket.extend(histogram.bucket.first().cloned()),
            _ => metric.label.extend(labels(&[(name, "1")])),
        }
    }

    /// Changes a token, a line or a byte.
    pub(super) fn damage_text(&mut self, body: &mut Vec<u8>) {
        let mut lines: Vec<&[u8]> = body.split_inclusive(|byte| *byte == b'\n').collect();
        let (at, other) = (self.below(lines.len()), self.below(lines.len()));
        match self.below(7) {
            0 => lines.swap(at, other),
            1 => lines.insert(at, lines[other]),
            2 => lines[at] = b"\n",
            3 => lines.insert(at, self.pick(LINES).as_bytes()),
            4 => return self.damage_byte(body),
            _ => {
                let is_edge = |at: &usize| b"{},\" \n".contains(&body[*at]);
                let edge = (self.below(body.len())..body.len()).find(is_edge).unwrap_or_default();
                let at = edge + self.below(2);
                return drop(body.splice(at..at, self.pick(TOKENS).bytes()));
            }
        }
        *body = lines.concat();
    }

    pub(super) fn damage_byte(&mut self, body: &mut Vec<u8>) {
        let at = self.below(body.len());
        match self.below(5) {
            0 if body.len() > 1 => drop(body.remove(at)),
            1 => body[at] = self.0.random(),
            2 => body[at] = body[self.below(body.len())],
            _ => body[at] ^= 1 << self.below(8),
        }
    }
}
