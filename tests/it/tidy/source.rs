//! The part of a source file that the checks apply to.

/// The lines of a file without its `#[cfg(test)]` modules, wherever in the file they are.
///
/// Relies on rustfmt: a top-level module ends at the first unindented `}`.
pub(super) fn non_test_lines(text: &str) -> Vec<&str> {
    let mut kept = Vec::new();
    let mut lines = text.lines().peekable();
    while let Some(line) = lines.next() {
        match lines.next_if(|next| line == "#[cfg(test)]" && next.starts_with("mod ")) {
            None => kept.push(line),
            Some(module) if module.ends_with('{') => {
                assert!(lines.any(|line| line == "}"), "`{module}` has no end");
            }
            Some(_declaration) => {}
        }
    }
    kept
}

/// The code of a file without its test modules and comments.
pub(super) fn code(text: &str) -> String {
    non_test_lines(text).into_iter().map(without_comment).collect::<Vec<_>>().join("\n")
}

/// A `//` in a string or a URL does not start a comment.
fn without_comment(line: &str) -> &str {
    let mut candidates = line.match_indices("//").map(|(at, _)| &line[..at]);
    let is_code = |before: &&str| {
        !before.ends_with([':', '/']) && before.matches('"').count().is_multiple_of(2)
    };
    candidates.find(is_code).unwrap_or(line)
}

#[test]
fn only_test_modules_and_comments_are_skipped() {
    for (text, expected) in [
        ("a\n#[cfg(test)]\nmod tests;\nb", "a\nb"),
        ("a\n#[cfg(test)]\nmod tests {\n    fn t() {\n    }\n}\nb", "a\nb"),
        ("#[cfg(test)]\nmod one;\na\n#[cfg(test)]\nmod two {}\nb", "a\nb"),
        ("#[cfg(test)]\nuse a;\nmod b {\n}", "#[cfg(test)]\nuse a;\nmod b {\n}"),
        ("a // b\n/// \"c\nd", "a \n\nd"),
        ("f(\"http://a\", \"//\", b) // c", "f(\"http://a\", \"//\", b) "),
    ] {
        assert_eq!(code(text), expected, "{text}");
    }
}
