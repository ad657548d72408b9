//! Job name patterns in the auth and TTL configuration files.

/// A pattern that must match the entire job name. `*` matches any text, including none.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
#[serde(transparent)]
pub(crate) struct JobPattern(String);

impl JobPattern {
    pub(crate) fn new(pattern: &str) -> JobPattern {
        JobPattern(pattern.to_owned())
    }

    /// Whether `job` matches. Runs in linear time for any pattern.
    pub(crate) fn matches(&self, job: &str) -> bool {
        let mut pieces = self.0.split('*');
        let (Some(first), Some(last)) = (pieces.next(), pieces.next_back()) else {
            return self.0 == job;
        };
        job.strip_prefix(first)
            .and_then(|rest| rest.strip_suffix(last))
            .and_then(|rest| pieces.try_fold(rest, |rest, piece| Some(rest.split_once(piece)?.1)))
            .is_some()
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
            let pattern = JobPattern::new(pattern);
            assert!(matching.iter().all(|job| pattern.matches(job)), "{pattern:?}");
            assert!(!others.iter().any(|job| pattern.matches(job)), "{pattern:?}");
        }
    }
}
