//! Property tests: round trips, and no panic on any input.

use proptest::prelude::*;

use super::*;
use crate::exposition::testing::arb_pushable_family;
use crate::pb::client::Metric;

proptest! {
    #[test]
    fn round_trip(
        families in proptest::collection::btree_map(
            "[a-z]{1,3}|[.é\"\\\\]{1,3}", arb_pushable_family(), 0..5,
        ),
    ) {
        let families: Vec<_> = families
            .into_iter()
            .map(|(name, family)| MetricFamily { name: Some(name), ..family })
            .collect();
        let text = rendered(&families);
        let parsed = parse_text(text.as_bytes(), &utf8_rules()).unwrap();
        // Compare the debug output, because NaN is not equal to itself.
        prop_assert_eq!(format!("{parsed:?}"), format!("{families:?}"));
    }

    #[test]
    fn never_panics(body: Vec<u8>) {
        drop(parse_text(&body, &utf8_rules()));
    }

    #[test]
    fn never_panics_on_nearly_text(
        pieces in proptest::collection::vec(
            prop_oneof![
                Just("a"), Just("a_sum"), Just("a_bucket"), Just("{"), Just("}"), Just("="),
                Just("\""), Just("\\"), Just(","), Just("\n"), Just(" "), Just("1"), Just("-2.5"),
                Just("# TYPE "), Just("# HELP "), Just("histogram"), Just("summary"), Just("le"),
                Just("quantile"), Just("\t"), Just("é"), Just("le=\"1\""), Just("{le=\"1\"} 1\n"),
            ],
            0..40,
        ),
    ) {
        let body = pieces.concat();
        let parsed = parse_text(body.as_bytes(), &utf8_rules());
        if let Ok(families) = parsed {
            // Accepted input can be rendered and parsed again.
            let again = parse_text(rendered(&families).as_bytes(), &utf8_rules());
            prop_assert!(again.is_ok() || families.iter().any(|f| f.metric.iter().any(has_bound)));
        }
    }
}

/// Whether the metric has an `le` or `quantile` label, which can clash with a rendered bound.
fn has_bound(metric: &Metric) -> bool {
    metric.label.iter().any(|label| matches!(label.name(), "le" | "quantile"))
}
