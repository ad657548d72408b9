//! Patterns for job names, label values and claims in configuration files and flags.

use super::matches_pieces;
use crate::exposition::confusable_name;

/// Why a pattern probably does not match the jobs that it is meant for.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Mistake {
    #[error("looks like a regular expression, but only * is special; write ci-* instead of ci-.*")]
    Regex,
    #[error("looks like a list, but matches as one name; give each name its own pattern")]
    List,
    #[error("contains {0}, which a name would need too; retype it")]
    Character(&'static str),
    #[error("is empty; write * to match everything")]
    Empty,
}

/// A pattern that must match the entire job name. `*` matches any text, including none.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
#[serde(transparent)]
pub(crate) struct JobPattern(String);

impl JobPattern {
    /// Whether every job matches.
    pub(crate) fn matches_all(&self) -> bool {
        !self.0.is_empty() && self.0.bytes().all(|byte| byte == b'*')
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    /// A job may have any name, so a mistake is only worth a warning.
    pub(crate) fn mistake(&self) -> Option<Mistake> {
        let text = self.as_str();
        let confusable = text.chars().find_map(confusable_name).map(Mistake::Character);
        let others = [
            (text.is_empty(), Mistake::Empty),
            (text.trim() != text, Mistake::Character("a leading or trailing space")),
            (text.trim_matches(['"', '\'', '`', '«', '»']) != text, Mistake::Character("a quote")),
            (self.looks_like_regex(), Mistake::Regex),
            (text.contains([',', ';', '{']) || text.contains("* "), Mistake::List),
        ];
        confusable.or_else(|| others.into_iter().find_map(|(applies, it)| applies.then_some(it)))
    }

    /// Whether the author probably meant a regular expression. In a dotted name such as
    /// `com.example.*`, the last dot is probably meant literally.
    fn looks_like_regex(&self) -> bool {
        let after_first_dot = self.0.split_once('.').map_or("", |(_, rest)| rest);
        after_first_dot.starts_with('*')
            || [".+", "/.*", ":.*", "-.*", "_.*"].iter().any(|it| self.0.contains(it))
            || self.0.contains(['^', '$', '|', '[', '\\', '?'])
    }

    pub(crate) fn matches(&self, job: &str) -> bool {
        matches_pieces(self.0.split('*'), job)
    }
}

impl From<&str> for JobPattern {
    fn from(pattern: &str) -> JobPattern {
        JobPattern(pattern.to_owned())
    }
}

impl std::fmt::Display for JobPattern {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_the_entire_name() {
        let cases: &[(&str, &[&str], &[&str])] = &[
            ("a.b", &["a.b"], &["axb", "a.bc", "A.b", "a.b\n", ""]),
            ("*", &["", "a/b\n"], &[]),
            ("ci-*", &["ci-", "ci-ä"], &["ci", "xci-a"]),
            ("a*a", &["aa", "aba"], &["a", "aab"]),
            ("*a**b*", &["ab", "xaxbx"], &["ba"]),
        ];
        for (pattern, matching, others) in cases {
            let pattern = JobPattern((*pattern).to_owned());
            assert!(matching.iter().all(|job| pattern.matches(job)), "{pattern:?}");
            assert!(!others.iter().any(|job| pattern.matches(job)), "{pattern:?}");
            assert_eq!(pattern.matches_all(), others.is_empty(), "{pattern:?}");
        }
    }

    #[test]
    fn recognizes_regular_expressions() {
        let is_regex = |pattern: &str| JobPattern(pattern.to_owned()).looks_like_regex();
        for pattern in [
            ".*",
            "spiffe://a.org/.*",
            "ci-.*",
            "ci-.+",
            "^ci",
            "ci$",
            "(a|b)",
            "ci-[0-9]",
            r"ci-\d",
            "ci-?",
        ] {
            assert!(is_regex(pattern), "{pattern}");
        }
        for pattern in ["*", "ci-*", "a.b", "*.example", "com.example.*", "c++", "backup (daily)"] {
            assert!(!is_regex(pattern), "{pattern}");
        }
    }
}
