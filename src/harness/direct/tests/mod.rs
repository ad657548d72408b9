//! Seeded comparisons of both routes.

mod generate;

use std::fmt::Write as _;

use prost::Message;

use self::generate::Generator;
use super::*;
use crate::exposition::parse_text;
use crate::group::tests::key;
use crate::pb::client::MetricType;

const SEEDS: u64 = 1000;
const FORMATS: [BodyFormat; 2] = [BodyFormat::Text, BodyFormat::Protobuf];
const PUSH: PushRules<'_> = PushRules { labels_max: 100, own: &[("own", MetricType::Summary)] };
const VALID_KEYS: &[&str] =
    &["j", "j/instance=i", "j/instance=", "j/g=1/A=2", "1/g=/instance=2/z=GO"];
const ODD_KEYS: &[&str] =
    &["j/a=1", "j/k=/id=2", "j/le=1", "j/quantile=1", "j/__a=1", "j/a.b=1/a-b=2"];

fn is_direct(format: BodyFormat, body: &[u8], path: &str) -> bool {
    compare_routes(format, body, &key(path), &ParseRules::UNLIMITED, &PUSH)
}

fn valid_body(generator: &mut Generator, format: BodyFormat) -> Vec<u8> {
    match format {
        BodyFormat::Text => generator.text().into_bytes(),
        BodyFormat::Protobuf => generator.protobuf(false),
    }
}

fn as_protobuf(text: &str) -> Vec<u8> {
    let families = parse_text(text.as_bytes(), &ParseRules::UNLIMITED).unwrap();
    families.iter().flat_map(Message::encode_length_delimited_to_vec).collect()
}

/// Runs `case` with every seed in both formats, and checks that it is both taken and declined often.
fn assert_mixed(case: impl Fn(&mut Generator, BodyFormat) -> bool) {
    for format in FORMATS {
        let taken =
            (0..SEEDS).filter(|seed| case(&mut Generator::new(*seed), format)).count() as u64;
        assert!((SEEDS / 10..SEEDS * 9 / 10).contains(&taken), "{format:?}: {taken} taken");
    }
}

#[test]
fn valid_bodies_take_the_direct_route() {
    for (format, seed) in
        FORMATS.into_iter().flat_map(|format| (0..SEEDS).map(move |seed| (format, seed)))
    {
        let mut generator = Generator::new(seed);
        let (body, path) = (valid_body(&mut generator, format), generator.pick(VALID_KEYS));
        assert!(is_direct(format, &body, path), "seed {seed}: {}", body.escape_ascii());
    }
}

#[test]
fn routes_agree_on_damaged_bodies() {
    assert_mixed(|generator, format| {
        let has_wrong_metrics = format == BodyFormat::Protobuf && generator.one_in(2);
        let mut body = if has_wrong_metrics {
            generator.protobuf(true)
        } else {
            valid_body(generator, format)
        };
        for _ in 0..=generator.below(2) {
            match format {
                BodyFormat::Text => generator.damage_text(&mut body),
                BodyFormat::Protobuf if has_wrong_metrics => {}
                BodyFormat::Protobuf => generator.damage_byte(&mut body),
            }
        }
        is_direct(format, &body, generator.pick(VALID_KEYS))
    });
}

#[test]
fn routes_agree_on_keys_that_conflict() {
    assert_mixed(|generator, format| {
        is_direct(format, &valid_body(generator, format), generator.pick(ODD_KEYS))
    });
}

#[test]
fn routes_agree_at_limits() {
    assert_mixed(|generator, format| {
        let (mut parse, mut push) =
            (ParseRules { utf8_names: false, ..ParseRules::UNLIMITED }, PUSH);
        match generator.below(6) {
            0 => parse.series_max = generator.below(12),
            1 => parse.buckets_max = generator.below(8),
            2 => parse.labels_max = generator.below(5),
            3 => parse.name_bytes_max = generator.below(30),
            4 => parse.value_bytes_max = generator.below(8),
            _ => push.labels_max = generator.below(9),
        }
        let key = key(generator.pick(VALID_KEYS));
        compare_routes(format, &valid_body(generator, format), &key, &parse, &push)
    });
}

#[test]
fn the_parts_of_a_push_are_limited() {
    let parse = ParseRules { series_max: 1, ..ParseRules::UNLIMITED };
    for (quantiles, is_taken) in [(16, true), (17, false)] {
        let text = |quantiles| {
            let header = "# TYPE a summary\na_sum 1\na_count 1\n";
            lines(header, quantiles, |n| format!("a{{quantile=\"{n}\"}} 1"))
        };
        // In text, the sum and the count are parts too.
        let bodies = [text(quantiles - 2).into(), as_protobuf(&text(quantiles))];
        for (format, body) in FORMATS.into_iter().zip(bodies) {
            assert_eq!(compare_routes(format, &body, &key("j"), &parse, &PUSH), is_taken);
        }
    }
}

#[test]
fn declines_what_needs_a_warning_or_the_whole_body() {
    for body in [
        "",
        "# TYPE a gauge a 1\n",
        "a 1",
        "a 1\r\n",
        "# HELP a b\r\na 1\n",
        "# TYPE\u{a0}a gauge\na 1\n",
        "# TYPE a counter\na_total 1\n# EOF\n",
        "a_total 1\n# TYPE a counter\n",
        "# TYPE a summary\na_sum 1\na_count 1\na_created 1\n",
        "# TYPE a gaugehistogram\na_bucket{le=\"+Inf\"} 0\na_sum 0\na_count 0\na_gsum 1\n",
        "# TYPE a info\na_info 1\n",
        "# TYPE a counter\na 1 # {} 1\n",
        "# TYPE a summary\na_sum 1\nb 1\na_count 1\n",
        "# TYPE a summary\na_sum 1\nb 1\na{quantile=\"1\"} 1\n",
        "# HELP a_sum \n# TYPE a summary\na_sum 1\n",
        "# TYPE a summary\na_sum{b=\"1\"} 1\na_sum{b=\"2\"} 1\na_count{b=\"1\"} 1\n",
        "a{instance=\"\"} 1\na 1\n",
        "a{job=\"1\"} 1\na{job=\"2\"} 1\n",
        "a{job=\"1\",job=\"2\"} 1\n",
        "push_time_seconds 1\n",
        "push_overdue 1\n",
        "own_sum 1\n",
    ] {
        assert!(!is_direct(BodyFormat::Text, body.as_bytes(), "j"), "{body:?}");
    }
}

#[test]
fn takes_the_usual_bodies_of_the_corpus() {
    let text = ["counter", "gauges", "histogram", "values"];
    let protobuf = ["gauge", "counter-exemplar", "histogram", "native-float", "untyped", "several"];
    for (format, (dir, names)) in
        FORMATS.into_iter().zip([("text", &text[..]), ("protobuf", &protobuf)])
    {
        for name in names {
            let path = format!("{}/fuzz/corpus/{dir}/{name}", env!("CARGO_MANIFEST_DIR"));
            assert!(is_direct(format, &std::fs::read(&path).unwrap(), "j"), "{path}");
        }
    }
}

fn lines(header: &str, count: usize, line: fn(usize) -> String) -> String {
    (0..count).fold(header.to_owned(), |mut body, n| {
        writeln!(body, "{}", line(n)).unwrap();
        body
    })
}

#[test]
fn large_bodies_reserve_their_memory() {
    // One more than a power of two, so that the lists have just doubled.
    const MANY: usize = 8193;
    const HISTOGRAM: &str = "# TYPE a histogram\na_sum 1\na_count 1\na_bucket{le=\"+Inf\"} 1\n";
    for text in [
        lines("", MANY, |n| format!("a{n} 1")),
        lines("", MANY, |n| format!("a{{b=\"{n}\",c=\"\\n\"}} 1")),
        lines("", MANY, |n| format!("a{{b{n}=\"\"}} 1")),
        lines("", MANY, |n| format!("a{}{{b=\"{n}\"}} 1", n % 2)),
        lines("", 9, |n| format!("# HELP a{n} \\n{0}\na{n}{{b=\"{0}\"}} 1", "x".repeat(99_000))),
        lines("# TYPE a summary\n", MANY, |n| {
            format!("a_sum{{b=\"{n}\"}} 1\na_count{{b=\"{n}\"}} 1")
        }),
        lines(HISTOGRAM, MANY - 1, |n| format!("a_bucket{{le=\"-{n}\"}} 1")),
    ] {
        for (format, body) in FORMATS.into_iter().zip([text.clone().into(), as_protobuf(&text)]) {
            assert!(is_direct(format, &body, "j"), "{format:?}: {:?}", text.lines().nth(1));
            check_memory(format, &body);
            let denied =
                pack_body(format, &body, &key("j"), &ParseRules::UNLIMITED, &PUSH, &mut |_| false);
            assert_eq!(denied, None);
        }
    }
}
