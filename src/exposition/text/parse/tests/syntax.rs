//! Lines, comments, labels and names, and their error texts.

use super::*;
use crate::exposition::testing::{family_of, metric_of};

#[test]
fn lines_blanks_and_comments() {
    for (body, samples) in [
        ("", ""),
        ("\n\n \t\n", ""),
        ("   ", ""),
        ("a 1\n", "a 1"),
        ("a 1\n  ", "a 1"),
        (" \ta \t 1\n", "a 1"),
        ("a {b=\"c\"} 1\n", "a{b=\"c\"} 1"),
        ("a\t{ b = \"c\" , } \t1\n", "a{b=\"c\"} 1"),
        ("a{b=\"c\"}1\n", "a{b=\"c\"} 1"),
        ("a{} 1\n", "a 1"),
        ("a{b=\"c\",}1\n", "a{b=\"c\"} 1"),
        ("#\n# \n# c\n#c d e\n# EOF\n# UNIT a b\n# comment\r\n# help a x\na 1\n", "a 1"),
        ("# TYPE a\n# HELP\n# TYPE \n# HELP a\n# HELP a \na 1\n", "a 1"),
        ("a 1\nb 2\na 3\n", "a 1\na 3\nb 2"),
        ("__a:b 1\n", "__a:b 1"),
        ("a{b=\"\t\0\r\"} 1\n", "a{b=\"\t\0\r\"} 1"),
        ("a{b=\"\\\\\\\"\\n\"} 1\n", "a{b=\"\\\\\\\"\\n\"} 1"),
        ("a{b=\"c\",d=\"\\\"\",e=\"\"} 1\n", "a{b=\"c\",d=\"\\\"\",e=\"\"} 1"),
        ("a{b=\"é\"} 1\n", "a{b=\"é\"} 1"),
        ("a{__x=\"y\"} 1\n", "a{__x=\"y\"} 1"),
    ] {
        check_samples(body, samples);
    }
}

#[test]
fn rejected_lines() {
    check_errors(
        &[
            ("a 1", "unexpected end of input stream"),
            ("a 1\nb 1", "2: unexpected end of input stream"),
            ("# c", "unexpected end of input stream"),
            ("#", "unexpected end of input stream"),
            ("# HELP", "unexpected end of input stream"),
            ("# HELP a", "unexpected end of input stream"),
            ("# HELP a b", "unexpected end of input stream"),
            ("# HELP a b\\", "unexpected end of input stream"),
            ("# TYPE a gauge", "unexpected end of input stream"),
            ("a", "unexpected end of input stream"),
            ("a{", "unexpected end of input stream"),
            ("a{b", "unexpected end of input stream"),
            ("a{b=", "unexpected end of input stream"),
            ("a{b=\"", "unexpected end of input stream"),
            ("a{b=\"c\\", "unexpected end of input stream"),
            ("a{b=\"c\"", "unexpected end of input stream"),
            ("a{b=\"c\"}", "unexpected end of input stream"),
            ("a 1 2", "unexpected end of input stream"),
            ("a 1 2 ", "unexpected end of input stream"),
            ("{\"a", "unexpected end of input stream"),
            ("{\"a\"", "unexpected end of input stream"),
            ("\"a\"", "unexpected end of input stream"),
            ("a 1\r\n", r#"expected float as value, got "1\r""#),
            ("\r\n", "invalid metric name"),
            ("\u{feff}a 1\n", "invalid metric name"),
            ("\n\n1a 1\n", "3: invalid metric name"),
            ("1\"a\" 1\n", "invalid metric name"),
            ("- 1\n", "invalid metric name"),
            ("a-b 1\n", r#"expected float as value, got "-b""#),
            ("a\n", r#"expected float as value, got """#),
            ("a{} \n", r#"expected float as value, got """#),
            ("a 1 \n", r#"expected integer as timestamp, got """#),
            ("a 1 1.5\n", r#"expected integer as timestamp, got "1.5""#),
            ("a 1 # c\n", "expected integer as timestamp, got \"#\""),
            (
                "a 1 9223372036854775808\n",
                "expected integer as timestamp, got \"9223372036854775808\"",
            ),
            ("a 1 1 1\n", r#"spurious string after timestamp: " 1""#),
            ("a 1 1 \n", r#"spurious string after timestamp: " ""#),
            ("a 1 1\t\\x\n", r#"spurious string after timestamp: "\tx""#),
        ],
        &rules(),
    );
}

#[test]
fn rejected_comments() {
    check_errors(
        &[
            ("# TYPE a counter\r\n", r#"unknown metric type "counter\r""#),
            ("# TYPE a foo\n", r#"unknown metric type "foo""#),
            ("# TYPE a gauge \n", r#"unknown metric type "gauge ""#),
            (
                "# TYPE a gauge\n# TYPE a counter\n",
                "2: second TYPE line for metric name \"a\", or TYPE reported after samples",
            ),
            (
                "a 1\n# TYPE a gauge\n",
                "2: second TYPE line for metric name \"a\", or TYPE reported after samples",
            ),
            ("# HELP a b\n\n# HELP a c\n", "3: second HELP line for metric name \"a\""),
            (
                "# TYPE a summary\n# TYPE a_sum summary\n",
                "2: second TYPE line for metric name \"a\", or TYPE reported after samples",
            ),
            (
                "# TYPE a summary\n# HELP a b\n# HELP a_sum b\n",
                "3: second HELP line for metric name \"a\"",
            ),
            ("# HELP a x\\ty\n", r"invalid escape sequence '\t'"),
            ("# HELP a x\\é\n", "invalid escape sequence '\\Ã'"),
            ("# HELP a\u{a0} x\n", "invalid metric name in comment"),
            ("# TYPE a-b gauge\n", "invalid metric name in comment"),
            ("# TYPE 1a gauge\n", "invalid metric name in comment"),
            ("# TYPE {a} gauge\n", "invalid metric name in comment"),
            ("# TYPE \"a b\" gauge\n", "invalid metric name \"a b\""),
            ("# TYPE \"\" gauge\n", "invalid metric name \"\""),
        ],
        &rules(),
    );
}

#[test]
fn rejected_labels() {
    check_errors(
        &[
            ("a{,} 1\n", "invalid label name for metric \"a\""),
            ("a{b=\"c\",,} 1\n", "invalid label name for metric \"a\""),
            ("a{1=\"c\"} 1\n", "invalid label name for metric \"a\""),
            ("a{\"\"=\"c\"} 1\n", "invalid label name for metric \"a\""),
            ("a{b} 1\n", "expected '=' after label name, found '}'"),
            ("a{b,} 1\n", "expected '=' after label name, found ','"),
            ("a{b:c=\"d\"} 1\n", "expected '=' after label name, found ':'"),
            ("a{b\n", "expected '=' after label name, found '\\n'"),
            ("a{b'} 1\n", r"expected '=' after label name, found '\''"),
            ("a{b=c} 1\n", "expected '\"' at start of label value, found 'c'"),
            ("a{b=\n", "expected '\"' at start of label value, found '\\n'"),
            ("a{b=\"c\" d=\"e\"} 1\n", "unexpected end of label value \"c\""),
            ("a{b=\"c\"\n", "unexpected end of label value \"c\""),
            ("a{b=\"c} 1\n", "label value \"c} 1\" contains unescaped new-line"),
            ("a{b=\"\\n\n\"} 1\n", "label value \"\\n\" contains unescaped new-line"),
            ("a{b=\"x\\ty\"} 1\n", r"invalid escape sequence '\t'"),
            ("a{b=\"1\",b=\"1\"} 1\n", "duplicate label names for metric \"a\""),
            ("a{b=\"1\",c=\"1\",b} 1\n", "expected '=' after label name, found '}'"),
            ("a{__name__=\"b\"} 1\n", "label name \"__name__\" is reserved"),
            ("a{\"__name__\"=\"b\"} 1\n", "label name \"__name__\" is reserved"),
            ("a{\"x\ny\"=\"b\"} 1\n", "label name \"x\" contains unescaped new-line"),
            ("a{\"x\\ty\"=\"b\"} 1\n", r"invalid escape sequence '\t'"),
        ],
        &rules(),
    );
    assert_eq!(
        error_text(b"a{b=\"\xff\"} 1\n", &rules()),
        r#"text format parsing error in line 1: invalid label value "\xff""#
    );
}

#[test]
fn quoted_names() {
    for (body, samples) in [
        ("{\"abc\",k=\"v\"} 1\n", "abc{k=\"v\"} 1"),
        ("{k=\"v\",\"abc\"} 1\n", "abc{k=\"v\"} 1"),
        ("{ \"abc\" , } 1\n", "abc 1"),
        ("{abc} 1\n", "abc 1"),
        ("{abc}1\n", "abc 1"),
        ("\"abc\" 1\n", "abc 1"),
        ("\"abc\"{a=\"b\"} 1\n", "abc{a=\"b\"} 1"),
        ("a{\"k\"=\"v\"} 1\n", "a{k=\"v\"} 1"),
        ("\"a:b\" 1\n", "a:b 1"),
        // Odd, but the Pushgateway parses it this way.
        ("a\"b\" 1\n", "ab 1"),
        ("# HELP \"a\" x\n\"a\" 1\n", "# HELP a x\na 1"),
    ] {
        check_samples(body, samples);
    }
    check_errors(
        &[
            ("{\"foo.bar\"} 1\n", "invalid metric name \"foo.bar\""),
            ("\"foo.bar\" 1\n", "invalid metric name \"foo.bar\""),
            ("\"a\\\\b\" 1\n", "invalid metric name \"a\\\\b\""),
            ("a{\"x.y\"=\"1\"} 1\n", "invalid label name \"x.y\""),
            ("a{\"x:y\"=\"1\"} 1\n", "invalid label name \"x:y\""),
            ("{\"\"} 1\n", "invalid label name for metric \"\""),
            ("a 1\n{\"\"} 1\n", "2: invalid label name for metric \"a\""),
            ("\"\" 1\n", "invalid metric name"),
            ("{\"a\",\"b\"} 1\n", "multiple metric names for metric \"a\""),
            ("{k=\"v\"} 1\n", "invalid metric name"),
            ("a 1\n{k=\"v\"} 1\n", "2: invalid metric name"),
            ("{k=\"v\",} 1\n", "invalid metric name"),
            ("{} 1\n", "invalid metric name"),
            ("a 1\n{} 1\n", "2: invalid metric name"),
            ("{\"abc\" k=\"v\"} 1\n", "unexpected end of metric name 'k'"),
            ("{a:b} 1\n", "unexpected end of metric name ':'"),
            ("a{\"b\"} 1\n", "expected '=' after label name, found '}'"),
            ("\"a\nb\" 1\n", "metric name \"a\" contains unescaped new-line"),
            ("{\"a\nb\"} 1\n", "label name \"a\" contains unescaped new-line"),
        ],
        &rules(),
    );
}

#[test]
fn utf8_names() {
    let text = "# HELP \"foo.bar\" h\n# TYPE \"foo.bar\" gauge\n\
                {\"foo.bar\",\"x.y\"=\"z\"} 1\n{\"日\\\\\\\"\\n本\"} 2\n";
    let families = parse_text(text.as_bytes(), &utf8_rules()).unwrap();
    assert_eq!(
        families,
        [
            family_of(
                "foo.bar",
                Some("h"),
                MetricType::Gauge,
                vec![metric_of(MetricType::Gauge, &[("x.y", "z")], 1.0)],
            ),
            family_of(
                "日\\\"\n本",
                None,
                MetricType::Untyped,
                vec![metric_of(MetricType::Untyped, &[], 2.0)],
            ),
        ]
    );
    // Unquoted names are still limited to the legacy character set.
    check_errors(&[("foo.bar 1\n", r#"expected float as value, got ".bar""#)], &utf8_rules());
    for (body, message) in [
        (&b"\"\xff\" 1\n"[..], r#"invalid metric name "\xff""#),
        (b"a{\"\xff\"=\"b\"} 1\n", r#"invalid label name "\xff""#),
    ] {
        let expected = format!("text format parsing error in line 1: {message}");
        assert_eq!(error_text(body, &utf8_rules()), expected);
    }
}
