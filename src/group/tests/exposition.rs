//! Scrapes: order, headers, self-metrics, escaping and render caches.

use std::fmt::Write as _;

use super::*;
use crate::pb::client::{Gauge, LabelPair, Metric, MetricType};

fn self_metric(name: &str, kind: MetricType, value: f64) -> MetricFamily {
    let mut metric = Metric::default();
    match kind {
        MetricType::Counter => metric.counter.get_or_insert_default().value = Some(value),
        _ => metric.gauge = Some(Gauge { value: Some(value) }),
    }
    MetricFamily {
        name: Some(name.to_owned()),
        help: Some(format!("own {name}")),
        r#type: Some(kind.into()),
        metric: vec![metric],
    }
}

fn without_times(text: &str) -> String {
    let lines = text.lines().filter(|line| !line.contains("push_"));
    lines.flat_map(|line| [line, "\n"]).collect()
}

#[test]
fn the_first_non_empty_help_wins() {
    let fixture = Fixture::with([
        put("c", "# HELP a third\n# TYPE a gauge\na 3\n"),
        put("b", "# HELP a second\n# TYPE a gauge\na 2\n"),
        put("a", "# TYPE a gauge\na 1\n"),
    ]);
    assert_eq!(
        without_times(&fixture.text()),
        "# HELP a second\n# TYPE a gauge\n\
         a{instance=\"\",job=\"a\"} 1\na{instance=\"\",job=\"b\"} 2\na{instance=\"\",job=\"c\"} 3\n"
    );
}

#[test]
fn self_metrics_are_merged_by_name() {
    let fixture = Fixture::with([put(
        "j",
        "b 1\n# HELP d pushed\n# TYPE d gauge\nd 4\n# TYPE e gauge\ne 5\nf 6\n",
    )]);
    let self_metrics = [
        self_metric("z", MetricType::Gauge, 26.0),
        self_metric("a", MetricType::Counter, 1.0),
        self_metric("d", MetricType::Gauge, 40.0),
        self_metric("e", MetricType::Counter, 50.0),
        MetricFamily { metric: vec![], ..self_metric("c", MetricType::Gauge, 0.0) },
    ];
    let view = fixture.store.view();
    let text = String::from_utf8(view.exposition(&self_metrics, TEXT, false).to_vec()).unwrap();
    let labels = "{instance=\"\",job=\"j\"}";
    let expected = format!(
        "# HELP a own a\n# TYPE a counter\na 1\n\
         # TYPE b untyped\nb{labels} 1\n\
         # HELP d own d\n# TYPE d gauge\nd 40\nd{labels} 4\n\
         # TYPE e gauge\ne{labels} 5\n\
         # TYPE f untyped\nf{labels} 6\n\
         # HELP z own z\n# TYPE z gauge\nz 26\n"
    );
    assert_eq!(without_times(&text), expected);
    all_bodies(&view, &self_metrics);
}

#[test]
fn an_empty_state_exposes_self_metrics() {
    let view = GroupStore::new(HASH_KEY).view();
    let self_metrics = [self_metric("a", MetricType::Gauge, 1.0)];
    let text = view.exposition(&self_metrics, TEXT, false).to_vec();
    assert_eq!(text, b"# HELP a own a\n# TYPE a gauge\na 1\n");
    all_bodies(&view, &self_metrics);
    assert_eq!(view.exposition(&[], TEXT, false), crate::group::Exposition::default());
}

#[test]
fn names_are_escaped_as_negotiated() {
    let metric = Metric {
        label: vec![LabelPair { name: Some("x-y".to_owned()), value: Some("1".to_owned()) }],
        gauge: Some(Gauge { value: Some(1.0) }),
        ..Metric::default()
    };
    let family =
        MetricFamily { metric: vec![metric], ..self_metric("foo.bar", MetricType::Gauge, 0.0) };
    let change = prepare_push(key("j"), PushMode::Merge, vec![family], &RULES);
    let fixture = Fixture::with([change, put("k", "foo_baz 1\n")]);
    let view = fixture.store.view();
    for (escaping, expected) in [
        (Escaping::AllowUtf8, "{\"foo.bar\",instance=\"\",job=\"j\",\"x-y\"=\"1\"} 1"),
        (Escaping::Underscores, "foo_bar{instance=\"\",job=\"j\",x_y=\"1\"} 1"),
        (Escaping::Values, "U__foo_2e_bar{instance=\"\",job=\"j\",U__x_2d_y=\"1\"} 1"),
    ] {
        for gzip in [true, false, true] {
            let body = view.exposition(&[], Format { escaping, ..TEXT }, gzip).to_vec();
            let body = if gzip { gunzip(&body) } else { body };
            let text = String::from_utf8(body).unwrap();
            assert!(text.lines().any(|line| line == expected), "{text}");
        }
    }
    all_bodies(&view, &[]);
}

/// Two large families and many small ones in 100 groups.
fn large() -> Fixture {
    let body = |group: usize| {
        let mut body = String::new();
        for family in 0..20 {
            writeln!(body, "small_{family}_{} {group}", group % 7).unwrap();
        }
        for series in 0..3 {
            writeln!(body, "large{{series=\"{series}\"}} {series}").unwrap();
        }
        body
    };
    Fixture::with((0..100).map(|group| put(&format!("job{group}"), &body(group))))
}

#[test]
#[ignore = "slow"]
fn a_large_state_renders_the_same_bytes_whatever_its_history() {
    let fixture = large();
    let view = fixture.store.view();
    let large = view.families.get("large").unwrap();
    assert!(large.is_large() && large.members.chunks().count() > 2);
    let mut restore = crate::group::Restore::new(HASH_KEY);
    for item in view.items() {
        restore.push(&item.key, &item.value).unwrap();
    }
    let restored = restore.finish().unwrap();
    assert_eq!(all_bodies(&view, &[]), all_bodies(&restored.view(), &[]));
    let self_metrics = [
        self_metric("large", MetricType::Untyped, 1.0),
        self_metric("small_2_2", MetricType::Gauge, 1.0),
    ];
    assert_eq!(all_bodies(&view, &self_metrics), all_bodies(&restored.view(), &self_metrics));
}

#[test]
fn unchanged_chunks_are_neither_rendered_nor_copied_again() {
    let mut fixture = large();
    let before = fixture.store.view();
    let first = before.exposition(&[], TEXT, true);
    let cached = before.cache_bytes();
    assert!(cached > 0 && cached < first.len as u64);
    assert_eq!(before.exposition(&[], TEXT, true), first);
    assert_eq!(before.cache_bytes(), cached);
    let series =
        |value| (0..3).map(|n| format!("large{{series=\"{n}\"}} {value}\n")).collect::<Vec<_>>();
    fixture.apply(post("job5", &series(77).concat()));
    let after = fixture.store.view();
    // This scrape drops the outdated pieces, and caches no new ones.
    let changed = gunzip(&without_caching(&after, &[], TEXT, true));
    assert_eq!(String::from_utf8(changed).unwrap().matches("job5\",series=\"2\"} 77\n").count(), 1);
    let left = after.cache_bytes();
    assert!(left > cached * 3 / 5 && left < cached, "{left} of {cached} bytes are still cached");
    assert_eq!(before.exposition(&[], TEXT, true), first, "the old view is unchanged");
}

#[test]
fn a_non_caching_scrape_gets_the_same_bytes_and_fills_no_cache() {
    let fixture = large();
    let view = fixture.store.view();
    let delimited = Format { encoding: Encoding::ProtoDelimited, ..TEXT };
    for (format, gzip) in [(TEXT, false), (TEXT, true), (delimited, false), (delimited, true)] {
        let cached = view.cache_bytes();
        let first = without_caching(&view, &[], format, gzip);
        assert_eq!(view.cache_bytes(), cached);
        assert_eq!(view.exposition(&[], format, gzip).to_vec(), first);
        assert!(view.cache_bytes() > cached);
        assert_eq!(without_caching(&view, &[], format, gzip), first);
    }
}

/// Output that is never cached keeps its position among cached pieces.
#[test]
fn a_non_caching_scrape_keeps_the_order() {
    let fixture = large();
    let self_metrics = [
        self_metric("large", MetricType::Untyped, 1.0),
        self_metric("small_2_2", MetricType::Gauge, 1.0),
    ];
    let escaped = Format { escaping: Escaping::Underscores, ..TEXT };
    for (format, gzip) in [(TEXT, false), (TEXT, true), (escaped, false), (escaped, true)] {
        let view = fixture.store.view();
        let first = without_caching(&view, &self_metrics, format, gzip);
        let first = if gzip { gunzip(&first) } else { first };
        let cached = view.exposition(&self_metrics, format, gzip).to_vec();
        assert_eq!(first, if gzip { gunzip(&cached) } else { cached });
    }
}

fn without_caching(
    view: &View,
    self_metrics: &[MetricFamily],
    format: Format,
    gzip: bool,
) -> Vec<u8> {
    let options = RenderOptions { gzip, keep: false };
    view.exposition_within(self_metrics, format, options, &mut |_| true).unwrap().to_vec()
}

/// Only bytes that are not shared with the state's caches count against the budget.
#[test]
fn rendering_stops_at_the_memory_budget() {
    let fixture = large();
    let view = fixture.store.view();
    for encoding in
        [Encoding::Text, Encoding::ProtoDelimited, Encoding::ProtoText, Encoding::ProtoCompact]
    {
        for (gzip, keep) in [(false, false), (false, true), (true, false), (true, true)] {
            let what = format!("{encoding:?} gzip {gzip} keep {keep}");
            let format = Format { encoding, ..TEXT };
            let within = |max: usize| {
                let mut requested = 0;
                let mut reserve = |bytes: usize| {
                    requested = requested.max(bytes);
                    bytes <= max
                };
                let body =
                    view.exposition_within(&[], format, RenderOptions { gzip, keep }, &mut reserve);
                (body, requested)
            };
            let (complete, peak) = within(usize::MAX);
            let complete = complete.unwrap();
            // When compressed, the pieces of this state are so short that they are copied.
            if keep && !gzip && encoding == Encoding::Text {
                assert!(peak < complete.len / 2, "{what}: {peak} of {} bytes", complete.len);
            } else if !keep && !gzip {
                assert!(peak >= complete.len, "{what}: {peak} of {} bytes", complete.len);
            }
            assert_eq!(within(peak).0, Some(complete), "{what}");
            let (none, requested) = within(peak / 2);
            assert_eq!(none, None, "{what}");
            // Rendering stops when the budget runs out, not at the end of the body.
            assert!(requested < peak / 2 + peak / 4 + (64 << 10), "{what}: {requested} of {peak}");
        }
    }
}

#[test]
fn large_pieces_are_shared_between_scrapes() {
    let lines: Vec<String> = (0..2000).map(|n| format!("a{{n=\"{n}\"}} 1\n")).collect();
    let body = lines.concat();
    let fixture = Fixture::with([put("j", &body)]);
    let view = fixture.store.view();
    let [first, second] = [(); 2].map(|()| view.exposition(&[], TEXT, false));
    let shared = |frame: &&bytes::Bytes| second.frames.iter().any(|f| f.as_ptr() == frame.as_ptr());
    let bytes: usize = first.frames.iter().filter(shared).map(bytes::Bytes::len).sum();
    assert!(bytes > 60_000, "{bytes} bytes shared");
}
