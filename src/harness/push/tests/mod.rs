//! Seeded bodies, valid and damaged.

mod generate;

use std::fmt::Write as _;

use prost::Message;

use self::generate::Generator;
use super::*;
use crate::exposition::parse_text;
use crate::pb::client::MetricType;

const SEEDS: u64 = 1000;
const FORMATS: [BodyFormat; 2] = [BodyFormat::Text, BodyFormat::Protobuf];
const PUSH: PushRules<'_> = PushRules { labels_max: 100, own: &[("own", MetricType::Summary)] };

fn is_valid(format: BodyFormat, body: &[u8]) -> bool {
    check_packing(format, body, &ParseRules::UNLIMITED, &PUSH)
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

/// Runs `case` with every seed in both formats, and checks that it is both accepted and rejected often.
fn assert_mixed(case: impl Fn(&mut Generator, BodyFormat) -> bool) {
    for format in FORMATS {
        let taken =
            (0..SEEDS).filter(|seed| case(&mut Generator::new(*seed), format)).count() as u64;
        assert!((SEEDS / 10..SEEDS * 9 / 10).contains(&taken), "{format:?}: {taken} accepted");
    }
}

#[test]
fn valid_bodies_are_packed() {
    for (format, seed) in
        FORMATS.into_iter().flat_map(|format| (0..SEEDS).map(move |seed| (format, seed)))
    {
        let body = valid_body(&mut Generator::new(seed), format);
        assert!(is_valid(format, &body), "seed {seed}: {}", body.escape_ascii());
    }
}

#[test]
#[ignore = "slow"]
fn damaged_bodies_are_packed_like_their_messages() {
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
        is_valid(format, &body)
    });
}

/// The parser skips what repeats an earlier line, unless a line with other labels is in between.
#[test]
fn repeated_text_is_parsed_like_new_text() {
    for seed in 0..SEEDS {
        let mut generator = Generator::new(seed);
        let mut body = generator.text().into_bytes();
        if generator.one_in(2) {
            generator.damage_text(&mut body);
        }
        let rules =
            ParseRules { value_bytes_max: generator.pick(&[3, 999]), ..ParseRules::UNLIMITED };
        let lines: Vec<_> = body.split(|byte| *byte == b'\n').collect();
        let spaced = lines.join(&b"\nbetween{other=\"\"} 1\n"[..]);
        let [dense, spaced] = [&body, &spaced].map(|body| {
            let mut families = parse_text(body, &rules).ok()?;
            families.retain(|family| family.name() != "between");
            // NaN is not equal to itself.
            Some(format!("{families:?}"))
        });
        assert_eq!(dense, spaced, "seed {seed}");
    }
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
            assert_eq!(check_packing(format, &body, &parse, &PUSH), is_taken);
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
fn repeated_families_reserve_their_memory() {
    const MANY: usize = 2000;
    let help = [&b"# HELP a "[..], &[0xff; 1000], b"\n"].concat();
    check_reserved_memory(BodyFormat::Text, &help.repeat(MANY));
    check_reserved_memory(
        BodyFormat::Text,
        lines("", MANY, |_| format!("# HELP a \\n{:999}", 1)).as_bytes(),
    );
    let small = as_protobuf(&lines("", MANY, |n| format!("a{n} 1")));
    let large = as_protobuf(&lines("", 256, |n| format!("b{{c=\"{n}\"}} 1")));
    check_reserved_memory(BodyFormat::Protobuf, &[&*small, &large, &small].concat());
}

#[test]
#[ignore = "slow"]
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
            assert!(is_valid(format, &body), "{format:?}: {:?}", text.lines().nth(1));
            check_reserved_memory(format, &body);
        }
    }
}
