//! Narrows a list of job patterns down to those that can match a name, without trying each.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Included, Unbounded};

use crate::group::job_pattern::JobPattern;

/// The position of each pattern, under one of the literal texts between its stars.
#[derive(Debug)]
pub(super) struct PatternIndex(BTreeMap<Vec<u8>, Vec<usize>>);

impl PatternIndex {
    pub(super) fn new<'a>(patterns: impl Iterator<Item = &'a JobPattern>) -> PatternIndex {
        let mut index = BTreeMap::<Vec<u8>, Vec<usize>>::new();
        for (position, pattern) in patterns.enumerate() {
            let literals = pattern.as_str().split('*').filter(|it| !it.is_empty());
            let rarest = literals.min_by_key(|it| index.get(it.as_bytes()).map_or(0, Vec::len));
            index.entry(rarest.unwrap_or_default().into()).or_default().push(position);
        }
        PatternIndex(index)
    }

    /// The positions of the patterns whose literal occurs in `job`.
    pub(super) fn candidates(&self, job: &str) -> BTreeSet<usize> {
        let mut parts = BTreeSet::from([b"".as_slice()]);
        for start in 0..job.len() {
            let growing = (start..job.len()).filter_map(|end| job.as_bytes().get(start..=end));
            parts.extend(growing.take_while(|part| self.starts_a_literal(part)));
        }
        parts.into_iter().filter_map(|part| self.0.get(part)).flatten().copied().collect()
    }

    fn starts_a_literal(&self, part: &[u8]) -> bool {
        let next = self.0.range::<[u8], _>((Included(part), Unbounded)).next();
        next.is_some_and(|(literal, _)| literal.starts_with(part))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn every_matching_pattern_is_a_candidate(
            texts in prop::collection::vec("[aä*]{0,5}", 0..20),
            job in "[aä*]{0,6}",
        ) {
            let patterns: Vec<_> = texts.iter().map(|text| JobPattern::from(&**text)).collect();
            let candidates = PatternIndex::new(patterns.iter()).candidates(&job);
            for (position, pattern) in patterns.iter().enumerate() {
                prop_assert!(!pattern.matches(&job) || candidates.contains(&position));
            }
        }
    }

    #[test]
    fn a_job_has_few_candidates_among_many_patterns() {
        for form in ["team-N-ci", "team-N-*", "*-N-ci", "*-N-*", "team*-N-*ci"] {
            let pattern = |n: usize| JobPattern::from(&*form.replace('N', &n.to_string()));
            let patterns: Vec<_> = (0..2000).map(pattern).collect();
            let candidates = PatternIndex::new(patterns.iter()).candidates("team-1234-ci");
            assert!(candidates.contains(&1234) && candidates.len() <= 3, "{form}: {candidates:?}");
        }
    }
}
