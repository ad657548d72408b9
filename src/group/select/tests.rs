use proptest::prelude::*;
use regex::Regex;

use super::*;
use crate::exposition::goquote::quote;
use crate::group::tests::{Fixture, key, put};

/// Parses a selector and round-trips it through its log encoding.
fn logged(text: &str) -> Result<Selector, String> {
    let selection = Selection { selectors: Selector::parse_all(&[text])?, before: None };
    let mut read = Selection::from_pb(selection.to_pb()).unwrap();
    assert_eq!(read, selection);
    Ok(read.selectors.remove(0))
}

#[test]
fn selectors_match_as_in_prometheus() {
    let keys = ["a", "a/i=x1", "a/i=y\n", "ab/i=x1", "Ä/k.l=1"];
    for (text, expected) in [
        (r#"{job="a"}"#, "a a/i=x1 a/i=y\n"),
        (r#" { job = 'a' , i = "" , } "#, "a"),
        (r#"job!="a",i=~`x\d`"#, "ab/i=x1"),
        (r#"{job=~"a|b",i!~"x.*"}"#, "a a/i=y\n"),
        (r#"{i=~"y."}"#, "a/i=y\n"),
        (r#"{i=~"y|x"}"#, ""),
        (r#"{job=~"(?i)ä"}"#, "Ä/k.l=1"),
        (r#"{"k.l"=~"\\w+"}"#, "Ä/k.l=1"),
        (r"job=~`\w+`,i=``", "a"),
        (r"job=~`\pL`,i=``", "a Ä/k.l=1"),
        (r"job=~`(?x) a b{1, 1} # a comment`", "ab/i=x1"),
        (r"job=~`(?-u:\b)a(?-u:\b)`,i=``", "a"),
        (r#"{i=~"(?:\\w{2})?",job="a"}"#, "a a/i=x1"),
        (r#"{i=~"(?:[x1]+)?",job="a"}"#, "a a/i=x1"),
    ] {
        let selector = logged(text).unwrap();
        let found: Vec<_> = keys.into_iter().filter(|path| selector.matches(&key(path))).collect();
        assert_eq!(found.join(" "), expected, "{text}");
    }
}

#[test]
fn a_selection_that_names_its_jobs_visits_no_others() {
    let paths =
        ["a", "a-", "ab", "b", "c"].map(|job| (0..100).map(move |n| format!("{job}/i={n}")));
    let view = Fixture::with(paths.into_iter().flatten().rev().map(|it| put(&it, ""))).store.view();
    for (texts, visited) in [
        (&["job='a'"][..], 100),
        (&["job='c',i='7'", "job='a-'", "job='c',i=~'8.*'"], 200),
        (&["job='aa'", "job='z'", "job=''"], 0),
        (&["job='a'", "i='7'"], 500),
        (&["job!='a'"], 500),
        (&[], 500),
    ] {
        let selection = Selection { selectors: Selector::parse_all(texts).unwrap(), before: None };
        let candidates: Vec<_> = view.groups.candidates(&selection).collect();
        assert_eq!(candidates.len(), visited, "{texts:?}");
        let found = selection.find(candidates, || true).unwrap();
        let found: Vec<_> = view.groups.in_order(&selection, &found).map(|it| it.1).collect();
        let expected = selection.find(view.groups(), || true).unwrap();
        let expected: Vec<_> = expected.iter().map(|it| it.slot).collect();
        assert_eq!(found, expected, "{texts:?}");
    }
}

#[test]
fn invalid_selectors_report_the_reason() {
    for (text, why) in [
        ("", "expected grouping labels"),
        ("backup", "expected grouping labels"),
        (r#"up{job="a"}"#, "no metric"),
        (r#"{__name__="up"}"#, "no metric"),
        ("{job=a}", "needs quotes"),
        (r#"{job="a}"#, "not closed"),
        (r#"{job="a""#, "a } at the end"),
        (r#"{job="a"} or {job="b"}"#, "a } at the end"),
        (r#"{job=~"a\.b"}"#, "unknown escape"),
        (r#"{job=~"a)|(b"}"#, "unopened group"),
        ("job=~`[[:alpah:]]`", "no class [:alpah:]"),
        ("job=~`[a-`", "unclosed character class"),
        (r"job=~`[a-\d]`", "range"),
        (r"job=~`(a)\1`", "backreferences"),
        (r#"{job=~"(a{1000}){1000}"}"#, "too large"),
        (&r#"a=~"b","#.repeat(33), "32 regular expressions"),
        (&format!("a=~`(?i){}`", r"[\s\S]".repeat(1300)), "128 classes"),
        (&format!("a=~`(?i:{})`", "[ -\u{10ffff}]".repeat(900)), "128 classes"),
        (&r"a=~`\pL{40}`,".repeat(5), "4 large regular expressions"),
        (&"a".repeat(20_000), "bytes in total"),
    ] {
        let found = logged(text).unwrap_err();
        assert!(found.contains(why), "{text}: {found}");
    }
}

#[test]
#[ignore = "slow"]
fn parsing_uses_bounded_memory_for_accepted_and_rejected_selectors() {
    let one = |part: &str, times| format!("a=~`{}`,", part.repeat(times));
    for (text, is_accepted) in [
        (one(r"\pL", 2700), false),
        (one(r"[^\pL]", 128), false),
        (one(r"\pL{40}", 1).repeat(32), false),
        (one(r"\pL{40}", 1).repeat(4) + &one(r"\pL+-", 4).repeat(28), true),
        (one(r"\w", 4000), true),
        (one("host-1234|", 800), true),
    ] {
        let (parsed, memory) =
            crate::instrument::peak_memory::measure(|| Selector::parse_all(&[&text]));
        assert_eq!(parsed.is_ok(), is_accepted, "{text:.40}");
        assert!(memory.peak < 32 << 20, "{text:.40}: {memory:?}");
    }
}

#[test]
fn the_log_gets_no_capture_groups() {
    let expression =
        Expression::new(r"(a(.+)?)+|\(\?P<repeated>", &mut budget::RegexBudget::default()).unwrap();
    let hir = regex_syntax::parse(expression.expanded()).unwrap();
    assert_eq!(hir.properties().explicit_captures_len(), 0, "{}", expression.expanded());
    assert!(expression.compile().matches("(?P<repeated>"));
}

proptest! {
    #[test]
    fn quoted_values_round_trip(value in any::<Vec<char>>()) {
        let value = String::from_iter(value);
        let selector = logged(&format!("{{job={}}}", quote(value.as_bytes()))).unwrap();
        prop_assert_eq!(selector.exact("job"), Some(&*value));
    }

    #[test]
    #[ignore = "slow"]
    fn expansion_preserves_meaning(
        pattern in r"((a|b|\.|\^|\||\(\?:[ab]([+*?]|\{2\})?\)|\((a\||ab|)\))([+*?]|\{2\}|\?\?)?){0,4}",
        values in prop::collection::vec("[ab]{0,4}", 20),
    ) {
        if let Ok(expression) = Expression::new(&pattern, &mut budget::RegexBudget::default()) {
            let plain = Regex::new(&format!("^(?s:{pattern})$")).unwrap();
            for value in values {
                prop_assert_eq!(expression.compile().matches(&value), plain.is_match(&value), "{}", value);
            }
        }
    }
}
