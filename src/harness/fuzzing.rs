//! The bodies of the fuzz targets in `fuzz/`. Unit tests replay the corpora through them.
//!
//! Each function accepts any bytes, and panics only if an invariant is violated: parsers never panic,
//! their memory is proportional to the input, an accepted push can be scraped in every format, all
//! formats agree, and the state survives being persisted and restored.

use std::collections::BTreeSet;
use std::io::Read as _;

use super::push::{check_packing, check_reserved_memory};
use crate::exposition::flat::{Copies, FlatBody};
use crate::exposition::media::BodyFormat;
use crate::exposition::name::Escaping;
use crate::exposition::negotiate::{Encoding, Format};
use crate::exposition::protobuf::histograms::is_contradictory;
use crate::exposition::wire::take_delimited;
use crate::exposition::{ParseOptions, ParseRules, parse_protobuf, parse_push, parse_text};
use crate::group::change::{Batch, Change, Mutation};
use crate::group::sanitize::{prepare_addition, prepare_push};
use crate::group::{
    AddLimits, AddMode, AddOptions, Deletion, Group, GroupStore, GroupingKey, Outcome, PushMode,
    PushRules, RequestId, Restore, Selection, Selector, StateLimits, View,
};
use crate::http::fuzzing::populated_store;
use crate::instrument::peak_memory::measure;
use crate::pb::client::{Histogram, LabelPair, Metric, MetricFamily, MetricType};
use crate::time::clock::UnixNanos;

const HASH_KEY: [u8; 16] = *b"sixteen byte key";
const NOW: UnixNanos = UnixNanos(1_700_000_000_500_000_000);

/// Small limits, so that small inputs reach them.
const PARSE_RULES: ParseRules = ParseRules {
    utf8_names: true,
    series_max: 200,
    buckets_max: 100,
    labels_max: 20,
    name_bytes_max: 100,
    value_bytes_max: 1000,
};
const PUSH_RULES: PushRules<'_> =
    PushRules { labels_max: 20, own: &[("own_seconds", MetricType::Histogram)] };

/// Maximum parser memory per body byte, without limits. An empty metric is 2 bytes on the wire and
/// 136 in memory, and is held three times while its vector doubles: 204 per byte.
const PARSED_PER_BYTE: usize = 256;
/// The constant parser memory that even the shortest body may use.
const PARSED_BASE: usize = 4 << 10;
/// The memory limit for selectors that docs/expiry.md promises.
const SELECTORS_MAX: usize = 32 << 20;

/// Parses a text body, then pushes and scrapes it.
pub fn text(data: &[u8]) {
    check_memory(BodyFormat::Text, data);
    check_packing(BodyFormat::Text, data, &PARSE_RULES, &PUSH_RULES);
    check_lenient_parsing(data);
    let strict = parse_text(data, &PARSE_RULES).ok();
    let options = ParseOptions { openmetrics: true, strip_timestamps: true, from_powershell: true };
    let with_options = parse_push(
        BodyFormat::Text,
        data,
        &PARSE_RULES,
        options,
        &mut |_| true,
        &Copies::default(),
    )
    .map(FlatBody::into_messages)
    .ok();
    let with_options = with_options.filter(|families| Some(families) != strict.as_ref());
    for families in strict.into_iter().chain(with_options) {
        push_and_scrape(&families);
    }
}

/// Checks that lenient parsing accepts all that strict parsing does, and that its output is strict.
fn check_lenient_parsing(data: &[u8]) {
    let is_strict = |text: &[u8]| parse_text(text, &PARSE_RULES).is_ok();
    let (options, copies) = (ParseOptions::default(), Copies::default());
    match parse_push(BodyFormat::Text, data, &PARSE_RULES, options, &mut |_| true, &copies) {
        Ok(_) => assert!(
            is_strict(copies.normalized.get().map_or(data, |it| it)),
            "normalized text must parse"
        ),
        Err(error) => assert!(!is_strict(data), "only lenient parsing failed: {error}"),
    }
}

/// Parses a delimited protobuf body, then pushes and scrapes it.
pub fn protobuf(data: &[u8]) {
    check_memory(BodyFormat::Protobuf, data);
    check_packing(BodyFormat::Protobuf, data, &PARSE_RULES, &PUSH_RULES);
    if let Ok(families) = parse_protobuf(data, &PARSE_RULES) {
        push_and_scrape(&families);
    }
}

/// Translates an OTLP request, then applies each addition twice and scrapes it.
pub fn otlp(data: &[u8]) {
    for change in super::otlp::changes(data, &PARSE_RULES, &PUSH_RULES).into_iter().take(4) {
        let mut store = GroupStore::new(HASH_KEY);
        let outcomes = apply(&mut store, [(1, change.clone()), (2, change)]);
        // Otherwise one point would make the state reject its entire resource.
        assert_eq!(outcomes.first(), Some(&Outcome::Applied), "an empty store rejects it");
        check_view(&store.view());
    }
}

/// Routes a request and reads the grouping key from its path.
pub fn path(data: &[u8]) {
    crate::http::fuzzing::path(data, crate::ui::delete_paths);
}

/// Parses and verifies a JSON Web Token.
pub fn token(data: &[u8]) {
    crate::auth::tokens::fuzzing::token(data);
}

/// Decodes a compressed body.
pub fn body(data: &[u8]) {
    crate::http::fuzzing::body(data);
}

/// Parses a selector and applies a deletion with it to a populated store.
pub fn selector(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    let (parsed, memory) = measure(|| Selector::parse_all(&[&text]));
    assert!(memory.peak <= SELECTORS_MAX, "parsing the selector used {memory:?}");
    let Ok(selectors) = parsed else { return };
    let mut store = populated_store(HASH_KEY);
    // Give every label in the selector a value, so that each of its expressions is evaluated.
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let names: BTreeSet<_> =
        words.filter(|it| it.starts_with(char::is_alphabetic)).take(8).collect();
    let pushes = ["a", "web-0042.example.com:9100", "\u{e9}\n"].map(|value| {
        let labels: Vec<_> = names.iter().chain(&["job"]).map(|name| (*name, value)).collect();
        prepare_push(key(&labels), PushMode::Replace, Vec::new(), &PUSH_RULES)
    });
    apply(&mut store, (1..).zip(pushes));
    let (before, selection) = (store.view(), Selection { selectors, before: None });
    let kept: Vec<_> = before.groups().filter(|it| !selection.has(it)).map(Group::key).collect();
    let change = Change::DeleteGroups(Deletion::new(selection, &before).into());
    let (_, memory) = measure(|| apply(&mut store, [(9, change)]));
    assert!(memory.peak <= SELECTORS_MAX, "matching used {memory:?}");
    assert!(store.view().groups().map(Group::key).eq(kept), "deleted other groups than listed");
}

/// Checks the memory that a body uses while it is parsed and until it is committed.
fn check_memory(format: BodyFormat, body: &[u8]) {
    let (_, memory) = measure(|| match format {
        BodyFormat::Text => parse_text(body, &ParseRules::UNLIMITED),
        BodyFormat::Protobuf => parse_protobuf(body, &ParseRules::UNLIMITED),
    });
    let peak = memory.peak;
    let bytes = body.len();
    let max = PARSED_BASE + PARSED_PER_BYTE * bytes;
    assert!(peak <= max, "parsing {bytes} bytes used {peak}; the limit is {max}");
    check_reserved_memory(format, body);
}

/// Pushes the families to two groups of a populated store, adds them to one, checks every rendering,
/// and deletes all.
fn push_and_scrape(families: &[MetricFamily]) {
    let keys = [key(&[("job", "a")]), key(&[("job", "b"), ("instance", "i")])];
    let push =
        |key: &GroupingKey, mode| prepare_push(key.clone(), mode, families.to_vec(), &PUSH_RULES);
    let [first, second] = &keys;
    let mut store = populated_store(HASH_KEY);
    let pushes = [
        (1, push(first, PushMode::Replace)),
        (2, push(second, PushMode::Merge)),
        (3, push(first, PushMode::Merge)),
        (1, push(first, PushMode::Replace)),
    ];
    let outcomes = apply(&mut store, pushes);
    // A retry gets the remembered outcome, whose reason may be truncated: compare only the variant.
    let kind = std::mem::discriminant::<Outcome>;
    let same = matches!(
        &*outcomes,
        [first, _, third, retry] if first == third && kind(first) == kind(retry)
    );
    assert!(same, "a repeated push had another outcome: {outcomes:?}");
    add_to(&mut store, second, families);
    check_view(&store.view());
    let deletes = keys.map(|key| Change::Delete { key });
    apply(&mut store, (4..).zip(deletes.into_iter().chain([Change::Wipe])));
    let view = store.view();
    assert_eq!((view.group_count(), view.series_count(), view.state_bytes()), (0, 0, 0));
    assert_eq!(view.exposition(&[], UTF8_TEXT, false).len, 0);
}

/// Sets the families in a group, adds them to it, and adds each series' value to its neighbour.
fn add_to(store: &mut GroupStore, key: &GroupingKey, families: &[MetricFamily]) {
    let mut shifted = families.to_vec();
    for family in &mut shifted {
        let labels: Vec<_> = family.metric.iter().skip(1).map(|it| it.label.clone()).collect();
        family.metric.pop();
        family.metric.iter_mut().zip(labels).for_each(|(metric, label)| metric.label = label);
    }
    let limits = AddLimits {
        family_series: 100,
        buckets: PARSE_RULES.buckets_max as u64,
        retention: std::time::Duration::ZERO,
    };
    let additions = [(AddMode::Set, families), (AddMode::Add, families), (AddMode::Add, &*shifted)];
    let additions = additions.map(|(mode, families)| {
        let options = AddOptions {
            mode,
            sum_gauges: true,
            limits,
            format: crate::group::BatchFormat::NEWEST,
        };
        prepare_addition(key.clone(), families.to_vec(), &options, &PUSH_RULES)
    });
    let malformed = Outcome::Rejected("malformed push".to_owned());
    assert!(!apply(store, (10..).zip(additions)).contains(&malformed), "a malformed addition");
}

fn key(labels: &[(&str, &str)]) -> GroupingKey {
    GroupingKey::new(labels.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())))
}

/// Applies changes as one log entry, after checking that the entry survives encoding.
fn apply(
    store: &mut GroupStore,
    changes: impl IntoIterator<Item = (usize, Change)>,
) -> Vec<Outcome> {
    let mutation = |(id, change): (usize, Change)| {
        Mutation::new(RequestId((id as u128).to_be_bytes()), change)
    };
    let mutations = changes.into_iter().map(mutation).collect();
    let batch = Batch::new(NOW, StateLimits::default(), mutations);
    let decoded = Batch::decode(batch.encode());
    assert_eq!(decoded.as_ref(), Ok(&batch), "the entry changed in encoding");
    store.apply_entry(store.view().applied_index() + 1, &batch)
}

const UTF8_TEXT: Format = Format { encoding: Encoding::Text, escaping: Escaping::AllowUtf8 };

/// Checks that all renderings of a state agree, and that it survives being persisted.
fn check_view(view: &View) {
    let restored = restore(view);
    assert_eq!(restored.digest(), view.digest(), "the restored state differs");

    let text = view.exposition(&[], UTF8_TEXT, false).to_vec();
    let zipped = restored.exposition(&[], UTF8_TEXT, true).to_vec();
    assert!(gunzip(&zipped) == text, "compressed and plain scrapes differ");
    let delimited = Format { encoding: Encoding::ProtoDelimited, ..UTF8_TEXT };
    let families = parse_scrape(&view.exposition(&[], delimited, false).to_vec());
    let series = series_of(&families);
    let metrics: usize = families.iter().map(|family| family.metric.len()).sum();
    // Protobuf shows a contradictory histogram as several series.
    let stored = view
        .groups()
        .flat_map(|group| group.families.iter().flat_map(|it| it.decode(group.key()).metric));
    let is_sound = !stored.filter_map(|it| it.histogram).any(|it| is_contradictory(&it));
    assert_eq!(metrics, series.len(), "duplicate series");
    assert!(metrics as u64 >= view.series_count(), "missing series");
    assert!(!is_sound || metrics as u64 == view.series_count(), "surplus series");
    if is_sound && !has_name_collision(&families) {
        match parse_text(&text, &ParseRules::UNLIMITED) {
            Ok(families) => assert_eq!(series_of(&families), series, "text and protobuf differ"),
            // Protobuf allows negative counts, which our text parser rejects, as the Pushgateway's does.
            Err(error) => assert!(error.to_string().contains(": negative "), "{error}"),
        }
    }
    for escaping in [Escaping::Underscores, Escaping::Dots, Escaping::Values] {
        check_names(&view.exposition(&[], Format { escaping, ..delimited }, false).to_vec());
    }
    for encoding in [Encoding::Text, Encoding::ProtoDelimited, Encoding::ProtoCompact] {
        let format = Format { encoding, escaping: Escaping::Underscores };
        let escaped = view.exposition(&[], format, false);
        assert_eq!(escaped.to_vec().len(), escaped.len);
        let after_restore = restored.exposition(&[], format, false);
        assert!(after_restore == escaped, "the restored state renders differently");
    }
    crate::http::fuzzing::render(view, crate::ui::delete_paths);
}

/// Parses each family of a protobuf scrape on its own, since two may have the same name.
fn parse_scrape(mut delimited: &[u8]) -> Vec<MetricFamily> {
    let mut families = Vec::new();
    while !delimited.is_empty() {
        let (_, rest) = take_delimited(delimited).expect("the scrape is complete");
        let (family, _) = delimited.split_at(delimited.len() - rest.len());
        let parsed = parse_protobuf(family, &ParseRules::UNLIMITED);
        families.extend(parsed.expect("the scrape is valid protobuf"));
        delimited = rest;
    }
    families
}

/// Checks the naming rules whose violation makes Prometheus reject the entire scrape.
fn check_names(delimited: &[u8]) {
    for family in &parse_scrape(delimited) {
        assert!(!family.name().contains('\0'), "NUL in a metric name");
        for metric in &family.metric {
            let mut names = BTreeSet::from(["__name__"]);
            let mut labels = metric.label.iter().map(LabelPair::name);
            let is_valid = labels.all(|name| !name.contains('\0') && names.insert(name));
            assert!(is_valid, "duplicate or invalid label name in {metric:?}");
        }
    }
}

fn restore(view: &View) -> View {
    let mut restore = Restore::new(HASH_KEY);
    for item in view.items() {
        restore.push_encoded(&item.encode()).expect("a persisted item can be restored");
    }
    restore.finish().expect("the items are complete").view()
}

fn gunzip(zipped: &[u8]) -> Vec<u8> {
    let mut plain = Vec::new();
    let read = flate2::bufread::GzDecoder::new(zipped).read_to_end(&mut plain);
    assert!(read.is_ok(), "invalid gzip: {read:?}");
    plain
}

/// Whether, in the text format, a series of a gauge histogram has the name of another family. The
/// Pushgateway accepts such pushes.
fn has_name_collision(families: &[MetricFamily]) -> bool {
    let names: BTreeSet<&str> = families.iter().map(MetricFamily::name).collect();
    let gauge_histograms = families.iter().filter(|f| f.r#type() == MetricType::GaugeHistogram);
    let mut lines = gauge_histograms.flat_map(|family| {
        ["_bucket", "_sum", "_count"].map(|suffix| format!("{}{suffix}", family.name()))
    });
    lines.any(|name| names.contains(&*name))
}

/// The name, type and labels of a series, and the part of its value that all formats carry.
type Series<'a> = (&'a str, MetricType, Vec<(&'a str, &'a str)>, [u64; 2]);

fn series_of(families: &[MetricFamily]) -> BTreeSet<Series<'_>> {
    let mut all = BTreeSet::new();
    for family in families {
        // The text format has no gauge histogram type.
        let kind = match family.r#type() {
            MetricType::GaugeHistogram => MetricType::Histogram,
            kind => kind,
        };
        for metric in &family.metric {
            let labels = metric.label.iter().map(|label| (label.name(), label.value())).collect();
            all.insert((family.name(), kind, labels, value_of(metric, kind).map(comparable)));
        }
    }
    all
}

/// Returns a metric's value, or its sum and count.
#[expect(clippy::cast_precision_loss, reason = "the text format has only doubles")]
fn value_of(metric: &Metric, kind: MetricType) -> [f64; 2] {
    let histogram_count = |histogram: &Histogram| match histogram.sample_count_float() {
        0.0 => histogram.sample_count() as f64,
        count => count,
    };
    let value = match kind {
        MetricType::Counter => metric.counter.as_ref().map(|counter| [counter.value(), 0.0]),
        MetricType::Gauge => metric.gauge.as_ref().map(|gauge| [gauge.value(), 0.0]),
        MetricType::Untyped => metric.untyped.as_ref().map(|untyped| [untyped.value(), 0.0]),
        MetricType::Summary => {
            metric.summary.as_ref().map(|s| [s.sample_sum(), s.sample_count() as f64])
        }
        MetricType::Histogram | MetricType::GaugeHistogram => {
            metric.histogram.as_ref().map(|h| [h.sample_sum(), histogram_count(h)])
        }
    };
    value.expect("a metric has a value of its family's type")
}

/// Returns the bits of a value with NaN and zero normalized, since text has only one of each.
fn comparable(value: f64) -> u64 {
    if value.is_nan() { f64::NAN.to_bits() } else { (value + 0.0).to_bits() }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    /// Runs a target on every file of its corpus.
    fn replay(target: &str, run: fn(&[u8])) {
        let dir = format!("{}/fuzz/corpus/{target}", env!("CARGO_MANIFEST_DIR"));
        let files = std::fs::read_dir(&dir).unwrap().map(|entry| entry.unwrap().path());
        let files: Vec<_> = files.collect();
        assert!(files.len() >= 15, "{dir} has only {} inputs", files.len());
        let breaks = |path: &PathBuf| {
            let input = std::fs::read(path).unwrap();
            std::panic::catch_unwind(|| run(&input)).is_err()
        };
        let broken: Vec<_> = files.into_iter().filter(breaks).collect();
        assert!(broken.is_empty(), "these inputs violate an invariant: {broken:#?}");
    }

    #[test]
    fn texts() {
        replay("text", text);
    }

    #[test]
    fn protobufs() {
        replay("protobuf", protobuf);
    }

    #[test]
    fn paths() {
        replay("path", path);
    }

    #[test]
    fn bodies() {
        replay("body", body);
    }

    #[test]
    fn selectors() {
        replay("selector", selector);
    }

    #[test]
    fn tokens() {
        replay("token", token);
    }

    #[test]
    fn otlp_requests() {
        replay("otlp", otlp);
    }

    fn field(number: u32, message: &[u8]) -> Vec<u8> {
        let mut field = Vec::new();
        prost::encoding::encode_varint(u64::from(number) << 3 | 2, &mut field);
        prost::encoding::encode_varint(message.len() as u64, &mut field);
        [field, message.to_vec()].concat()
    }

    /// One more than a power of two, so that vectors have just doubled their capacity.
    const MANY: usize = 2049;

    #[test]
    fn worst_case_text_uses_proportional_memory() {
        let lines = |begin: &str, line: fn(usize) -> String| {
            format!("{begin}{}", (0..MANY).map(line).collect::<String>())
        };
        for body in [
            lines("", |_| "a 1\n".to_owned()),
            lines("", |n| format!("a{n:x} 1\n")),
            lines("", |n| format!("# HELP a{n:x} b\n")),
            lines("", |_| "a{b=\"\"} 1\n".to_owned()),
            lines("# TYPE a histogram\n", |n| format!("a_sum{{b=\"{n:x}\"}} 1\n")),
            lines("# TYPE a histogram\n", |n| format!("a_bucket{{le=\"{n}\"}} 1\n")),
            lines("# TYPE a summary\n", |n| format!("a_sum{{b=\"{n:x}\"}} 1\n")),
            lines("# TYPE a summary\n", |n| format!("a{{quantile=\"{n}\"}} 1\n")),
            format!("a{{{}}} 1\n", lines("", |n| format!("a{n:x}=\"\","))),
        ] {
            check_memory(BodyFormat::Text, body.as_bytes());
        }
    }

    #[test]
    fn worst_case_protobuf_uses_proportional_memory() {
        let histogram = |parts: &[u8]| field(7, parts);
        let (bucket, span, exemplar) = (field(3, &[]), field(12, &[]), field(16, &field(1, &[])));
        let (delta, count) = (vec![13 << 3, 0], [&[14 << 3 | 1][..], &[0; 8]].concat());
        let mut metrics = vec![vec![], field(1, &[]), field(3, &field(2, &[]))];
        metrics.extend([field(4, &[]), field(4, &field(3, &[])), histogram(&[])]);
        metrics.extend([field(1, &[]).repeat(MANY), field(4, &field(3, &[]).repeat(MANY))]);
        for part in [bucket, field(3, &field(3, &[])), span, exemplar, delta, count] {
            metrics.extend([histogram(&part), histogram(&part.repeat(MANY))]);
        }
        metrics.extend([13, 14].map(|packed| histogram(&field(packed, &vec![0; 8 * MANY]))));
        for metric in metrics {
            let count = if metric.len() < 20 { MANY } else { 1 };
            let family = [field(1, b"a"), field(4, &metric).repeat(count)].concat();
            // A family has a length prefix but no field tag.
            check_memory(BodyFormat::Protobuf, &field(0, &family)[1..]);
        }
        for metrics in [vec![], field(4, &[])] {
            let family = |n: usize| {
                field(0, &[field(1, n.to_string().as_bytes()), metrics.clone()].concat())
            };
            let families: Vec<u8> = (0..MANY).flat_map(|n| family(n).split_off(1)).collect();
            check_memory(BodyFormat::Protobuf, &families);
        }
    }
}
