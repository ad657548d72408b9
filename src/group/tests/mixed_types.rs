//! Groups that disagree on the type of a metric.

use proptest::prelude::*;
use prost::Message as _;

use super::additions::addition_of;
use super::persistence::{assert_same, restore};
use super::writers::from_writer;
use super::*;
use crate::group::{AddMode, MixedTypes, Rule, Subset};

const KINDS: &[&str] = &["untyped", "counter", "gauge", "summary", "histogram"];

fn family(name: &str, kind: &str, series: usize) -> String {
    let lines = (0..series).map(|n| {
        let totals = format!("{name}_sum{{n=\"{n}\"}} 3\n{name}_count{{n=\"{n}\"}} 2\n");
        match kind {
            "summary" => format!("{name}{{n=\"{n}\",quantile=\"0.5\"}} 1\n{totals}"),
            "histogram" => format!("{name}_bucket{{n=\"{n}\",le=\"1\"}} 1\n{totals}"),
            _ => format!("{name}{{n=\"{n}\"}} 1\n"),
        }
    });
    format!("# TYPE {name} {kind}\n{}", lines.collect::<String>())
}

fn mixing(mut change: Change) -> Change {
    change.set_mixed_types(MixedTypes::new("*"));
    change
}

/// The TYPE lines of a text scrape, and the families of a protobuf scrape with their numbers of metrics.
fn types(view: &View) -> [String; 2] {
    let text = text(view);
    let lines = text.lines().filter_map(|it| it.strip_prefix("# TYPE go_"));
    let body =
        view.exposition(&[], Format { encoding: Encoding::ProtoDelimited, ..TEXT }, false).to_vec();
    let mut rest = &*body;
    let families = std::iter::from_fn(|| MetricFamily::decode_length_delimited(&mut rest).ok())
        .filter_map(|it| {
            let metrics = crate::exposition::wire::encode_metrics(&it.metric);
            let valid = MetricsIter::new(&metrics).filter_map(|metric| metric.value(it.r#type()));
            Some(format!("{} {:?} {}", it.name().strip_prefix("go_")?, it.r#type(), valid.count()))
        });
    [lines.collect::<Vec<_>>().join(", "), families.collect::<Vec<_>>().join(", ")]
}

#[test]
fn a_scrape_declares_only_types_that_hold_for_all_samples() {
    for (first, name, second, expected) in [
        ("untyped", "go_x", "counter", ["x counter", "x Counter 2"]),
        ("gauge", "go_x", "untyped", ["x gauge", "x Gauge 2"]),
        ("gauge", "go_x", "counter", ["x untyped", "x Counter 1, x Gauge 1"]),
        ("summary", "go_x", "untyped", ["x untyped", "x Summary 1, x Untyped 1"]),
        ("histogram", "go_x_count", "gauge", ["x untyped", "x Histogram 1, x_count Gauge 1"]),
    ] {
        let mut fixture = Fixture::with([put("a", &family("go_x", first, 1))]);
        let alone = types(&fixture.store.view());
        fixture.step(put("b", &family(name, second, 1)));
        assert_eq!(types(&fixture.store.view()), expected);
        fixture.step(delete("b"));
        assert_eq!(types(&fixture.store.view()), alone);
    }
}

/// Checks that each sample belongs to the last TYPE line, which Prometheus applies to it, and that no
/// TYPE line follows samples of its name, which Go's parser rejects.
fn assert_types_are_not_inherited(text: &str) {
    let (mut declared, mut seen) = (("", ""), std::collections::BTreeSet::new());
    for line in text.lines().filter(|it| !it.starts_with("# HELP ")) {
        if let Some(rest) = line.strip_prefix("# TYPE ") {
            declared = rest.split_once(' ').unwrap();
            assert!(seen.insert(declared.0), "{line} is too late");
            continue;
        }
        let name = line.split(['{', ' ']).next().unwrap();
        let is_own = matches!(
            (name.strip_prefix(declared.0), declared.1),
            (Some(_), "untyped")
                | (Some(""), "counter" | "gauge" | "summary")
                | (Some("_count" | "_sum"), "summary" | "histogram")
                | (Some("_bucket"), "histogram")
        );
        assert!(is_own, "{name} follows {declared:?}");
        seen.insert(name);
    }
}

#[test]
fn no_sample_inherits_the_type_of_a_neighbour() {
    // With 2,000 series, each family has a chunk of its own.
    for series in [1, 2000] {
        let mut fixture = Fixture::new();
        for (job, name, kind) in [
            ("a", "go_a", "summary"),
            ("b", "go_x_sum", "gauge"),
            ("c", "go_x_max", "gauge"),
            ("d", "go_x", "summary"),
            ("e", "go_x_count", "summary"),
            ("f", "go_x_count_sum", "counter"),
            ("g", "go_x_bucket", "gauge"),
            ("h", "go_x", "histogram"),
        ] {
            fixture.step(put(job, &family(name, kind, series)));
            let text = fixture.text();
            assert_types_are_not_inherited(&text);
            assert!(text.contains(&format!("job=\"{job}\",n=\"0\"")), "{job}");
        }
        let lines = samples(&fixture.store.view());
        for job in ["b", "f", "g"] {
            let label = format!("job=\"{job}\",n=");
            assert_eq!(lines.iter().filter(|it| it.contains(&label)).count(), series, "{job}");
        }
        for job in ["h", "d", "e"] {
            fixture.step(delete(job));
            assert_types_are_not_inherited(&fixture.text());
        }
        assert!(!fixture.text().contains(" untyped\n"));
    }
}

#[test]
fn types_mix_only_between_groups_for_matching_names_in_format_6() {
    for (format, name) in [(BatchFormat::V5, "go_x"), (BatchFormat::V6, "x")] {
        let mut fixture = Fixture { format, ..Fixture::new() };
        fixture.step(put("a", &family(name, "summary", 1)));
        fixture.assert_rejects(put("b", &family(name, "gauge", 1)), "is not a SUMMARY");
        fixture.assert_rejects(mixing(post("a", &format!("{name}_sum 1\n"))), "collides");
    }
}

#[test]
fn built_in_metrics_of_client_libraries_mix_from_format_7_on() {
    for name in [
        "python_info",
        "nodejs_heap_size_used_bytes",
        "jvm_classes_loaded_total",
        "system_cpu_usage",
        "logback_events_total",
        "application_ready_time_seconds",
        "dotnet_total_memory_bytes",
        "system_net_sockets_bytes_sent",
        "ruby_gc_stat_count",
        "php_info",
        "tokio_workers_count",
        "erlang_vm_statistics_reductions_total",
        "ghc_allocated_bytes_total",
    ] {
        let with_untyped = |format| {
            let mut fixture = Fixture { format, ..Fixture::new() };
            fixture.step(put("a", &family(name, "untyped", 1)));
            fixture
        };
        let typed = put("b", &family(name, "gauge", 1));
        with_untyped(BatchFormat::V6).assert_rejects(typed.clone(), "is not a UNTYPED");
        let mut fixture = with_untyped(BatchFormat::V7);
        fixture.step(typed);
        assert!(fixture.text().contains(&format!("# TYPE {name} gauge\n")), "{name}");
    }
}

#[test]
fn a_list_that_the_operator_has_set_is_the_same_in_every_format() {
    for format in [BatchFormat::V6, BatchFormat::V7] {
        let patterns = MixedTypes::new("process_*,go_*");
        assert!(patterns.allow(format, "go_threads") && !patterns.allow(format, "python_info"));
        assert!(MixedTypes::default().allow(format, "batch_job_success"));
        assert!(!MixedTypes::default().allow(format, "report_rows"));
    }
}

#[test]
fn equal_samples_are_rejected_in_either_order() {
    for (kind, sample) in [
        ("gauge", "go_x{"),
        ("summary", "go_x_sum{"),
        ("summary", "go_x{quantile=\"0.5\","),
        ("histogram", "go_x_count{"),
        ("histogram", "go_x_bucket{le=\"1.0\","),
        ("histogram", "go_x_bucket{le=\"+Inf\","),
    ] {
        let [a, b] = [
            put("j/i=1", &family("go_x", kind, 1)),
            put("j", &format!("{sample}i=\"1\",n=\"0\"}} 1\n")),
        ];
        Fixture::with([a.clone()]).assert_rejects(b.clone(), "was collected before");
        Fixture::with([b]).assert_rejects(a, "was collected before");
    }
    let body = family("go_x", "histogram", 1);
    let mut fixture =
        Fixture::with([put("j", "go_x_bucket{i=\"1\",le=\"2\",n=\"0\"} 1\n"), put("j/i=1", &body)]);
    fixture.assert_rejects(put("j/i=1", &body.replace("le=\"1", "le=\"2")), "was collected before");
}

#[test]
fn protobuf_shows_a_histogram_that_contradicts_itself_as_samples() {
    let sound = family("go_x", "histogram", 1);
    for torn in [sound.replace("} 1", "} 5"), sound.replace("le=\"1", "le=\"+Inf")] {
        let [_, families] = types(&Fixture::with([put("a", &sound), put("b", &torn)]).store.view());
        assert!(
            families.starts_with("x Histogram 1, x_count Untyped 1, x_sum Untyped 1, x_bucket U"),
            "{families}"
        );
    }
}

fn change() -> impl Strategy<Value = Change> {
    use prop::sample::select;
    let paths = select(&["a", "a/i=1", "a/n=0", "b", "b/i=1", "c"][..]);
    let names = select(&["x", "x", "x_count", "x_bucket", "x_count_sum", "x_d"][..]);
    (paths, names, select(KINDS), select(&[1, 2, 60][..]), 0..6).prop_map(
        |(path, name, kind, series, route)| {
            let body = family(name, kind, if path == "a/n=0" { 1 } else { series });
            mixing(match route {
                0 => delete(path),
                1 => Change::Addition(
                    addition_of(&post(path, &body), AddMode::Set, &[Rule::Replace]).into(),
                ),
                2 => {
                    Change::Addition(from_writer(&post(path, &body), Rule::Latest, 1, true).into())
                }
                3 => put(path, &body),
                _ => post(path, &body),
            })
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn a_job_does_not_depend_on_what_others_push(changes in prop::collection::vec(change(), 5..25)) {
        let (mut shared, mut alone, mut subset) = (Fixture::new(), Fixture::new(), Subset::default());
        let is_own = |group: &&crate::group::Group| group.key().job() == "a";
        for change in changes {
            let outcome = shared.apply(change.clone());
            if change.key().unwrap().job() == "a" {
                prop_assert_eq!(alone.apply(change), outcome);
                prop_assert_eq!(&alone.store.report.remarks, &shared.store.report.remarks);
            } else {
                alone.apply(Change::Upgrade);
            }
            let view = shared.store.view();
            let indexed = subset.update(&view, &crate::group::Selection::default(), |new| Ok::<_, ()>(new.iter().copied().filter(is_own).collect()), |_| true);
            let masked = view.only(&view.groups().filter(is_own).collect::<Vec<_>>());
            for filtered in [indexed.unwrap().unwrap(), masked] {
                for encoding in [Encoding::Text, Encoding::ProtoDelimited] {
                    let body = |view: &View| view.exposition(&[], Format { encoding, ..TEXT }, false).to_vec();
                    prop_assert_eq!(body(&filtered), body(&alone.store.view()));
                }
            }
            assert_types_are_not_inherited(&text(&view));
            let lines = samples(&view);
            let series: std::collections::BTreeSet<_> = lines.iter().map(|it| it.split(' ').next()).collect();
            prop_assert_eq!(series.len(), lines.len());
        }
        parse(&shared.text());
        assert_same(&shared.store, &restore(shared.store.view().items()).unwrap());
        let others = shared.store.groups.iter().filter(|it| it.key().job() != "a").cloned().collect();
        shared.store.remove_in_one_pass(others);
        prop_assert_eq!(shared.text(), alone.text());
    }
}
