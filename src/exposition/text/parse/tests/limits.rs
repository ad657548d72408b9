//! The limits on names, labels, series and buckets.

use super::*;

#[test]
fn each_limit_is_enforced() {
    let rules = ParseRules {
        utf8_names: true,
        series_max: 3,
        buckets_max: 48,
        labels_max: 2,
        name_bytes_max: 8,
        value_bytes_max: 4,
    };
    let accepted = "a 1\nb 1\n# TYPE s summary\ns_count 1\ns_sum 1\n";
    assert_eq!(parse_text(accepted.as_bytes(), &rules).unwrap().len(), 3);
    check_errors(
        &[
            ("123456789 1\n", "invalid metric name"),
            ("abcdefghi 1\n", "metric name of 9 bytes, 8 are allowed (--limits.name-bytes)"),
            ("a{abcdefghi=\"\"} 1\n", "label name of 9 bytes, 8 are allowed (--limits.name-bytes)"),
            (
                "a{b=\"12345\"} 1\n",
                "value of label \"b\" of 5 bytes, 4 are allowed (--limits.label-value-bytes)",
            ),
            (
                "a{a=\"\",b=\"\",c=\"\"} 1\n",
                "more than 2 labels on one metric (--limits.labels-per-series)",
            ),
        ],
        &rules,
    );
    assert_eq!(
        parse_text(b"a 1\na 2\na 3\na 4\n", &rules),
        Err(ParseError::TooLarge(
            "more than 3 series in one push (--limits.series-per-push)".to_owned()
        ))
    );
    assert_eq!(
        parse_text(b"# HELP a x\n# HELP b x\n# HELP c x\n# HELP d x\n", &rules),
        Err(ParseError::TooLarge(
            "more than 3 series in one push (--limits.series-per-push)".to_owned()
        ))
    );
    let buckets = "# TYPE h histogram\n".to_owned() + &"h_bucket{le=\"1\"} 1\n".repeat(49);
    assert_eq!(
        parse_text(buckets.as_bytes(), &rules),
        Err(ParseError::TooLarge(
            "more than 48 buckets and quantiles in one push (16 times --limits.series-per-push)"
                .to_owned()
        ))
    );
    let rules = ParseRules { buckets_max: 2, ..rules };
    let quantiles = "# TYPE s summary\n".to_owned() + &"s{quantile=\"1\"} 1\n".repeat(2);
    assert!(parse_text(quantiles.as_bytes(), &rules).is_ok());
    assert_eq!(
        parse_text((quantiles + "s{quantile=\"1\"} 1\n").as_bytes(), &rules),
        Err(ParseError::TooLarge(
            "more than 2 buckets or quantiles in one series (--limits.buckets-per-series)"
                .to_owned()
        ))
    );
}

#[test]
fn exemplars_count_toward_the_limit_of_their_series() {
    let bucket = |le| format!("h_bucket{{le=\"{le}\"}} 1 # {{a=\"b\"}} 1\n");
    for (body, parts) in [
        ("# TYPE c counter\nc 1 # {a=\"b\",c=\"d\"} 1 17\n".to_owned(), 3),
        (format!("# TYPE h histogram\n{}{}", bucket("1"), bucket("+Inf")), 6),
    ] {
        let with_limit =
            |buckets_max| parse_text(body.as_bytes(), &ParseRules { buckets_max, ..rules() });
        assert!(with_limit(parts).is_ok(), "{body}");
        let Err(ParseError::TooLarge(text)) = with_limit(parts - 1) else { panic!("{body}") };
        assert!(text.ends_with("(--limits.buckets-per-series)"), "{text}");
    }
}
