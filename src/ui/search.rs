//! The text search in the lists of groups and jobs.

use super::display::label;
use crate::exposition::wire::MetricsIter;
use crate::group::{Group, GroupFamily, GroupingKey};
use crate::http::response::error::{ApiError, ApiResult};
use crate::limits::PAGE_SEARCH_WORDS_MAX;

/// A search query. Every word must match, each in any label.
pub(super) struct Search(Vec<Word>);

struct Word {
    typed: String,
    /// The word in lower case, without surrounding quotes.
    folded: String,
    /// A buffer that is reused for every label, since there may be millions.
    scratch: String,
}

impl Search {
    pub(super) fn parse(text: &str) -> ApiResult<Search> {
        let mut quoted = false;
        let mut escaped = false;
        // Braces and commas also separate words, so that a selector can be pasted.
        let is_separator = |c: char| {
            quoted ^= c == '"' && !escaped;
            escaped = c == '\\' && !escaped;
            !quoted && (c.is_whitespace() || "{},".contains(c))
        };
        let words = text.split(is_separator).filter(|word| !word.is_empty());
        let words: Vec<_> = words.take(PAGE_SEARCH_WORDS_MAX + 1).map(Word::new).collect();
        if words.len() > PAGE_SEARCH_WORDS_MAX {
            let text = format!("a search may have at most {PAGE_SEARCH_WORDS_MAX} words");
            return Err(ApiError::Query(text));
        }
        Ok(Search(words))
    }

    /// Matches the grouping labels; with `deep`, also metric names and series labels.
    pub(super) fn matches_group(&mut self, group: &Group, deep: bool) -> bool {
        self.0.iter_mut().all(|word| {
            group.key().labels().any(|label| word.is_in_label(label))
                || (deep && group.families.iter().any(|it| word.is_in_family(group.key(), it)))
        })
    }

    pub(super) fn matches_job(&mut self, job: &str) -> bool {
        self.0.iter_mut().all(|word| word.is_in(job) || word.matches_pair(("job", job)))
    }
}

impl Word {
    fn new(typed: &str) -> Word {
        let folded = typed.trim_matches('"').chars().flat_map(char::to_lowercase).collect();
        Word { typed: typed.to_owned(), folded, scratch: String::new() }
    }

    fn is_in_family(&mut self, key: &GroupingKey, family: &GroupFamily) -> bool {
        self.is_in(family.name())
            || family.each_metric(key).any(|encoded| {
                MetricsIter::new(&encoded)
                    .any(|metric| metric.labels().any(|label| self.is_in_label(label)))
            })
    }

    fn is_in_label(&mut self, (name, value): (&str, &str)) -> bool {
        self.is_in(value) || self.is_in(name) || self.matches_pair((name, value))
    }

    /// Matches `name=prefix` or `name="prefix`. A closing quote requires the exact value.
    fn matches_pair(&self, (name, value): (&str, &str)) -> bool {
        let is_shown = || label(name, value).starts_with(&self.typed);
        match self.typed.strip_prefix(name).and_then(|rest| rest.strip_prefix('=')) {
            Some(rest) if rest.starts_with('"') => is_shown(),
            Some(rest) => value.starts_with(rest),
            None => self.typed.starts_with('"') && is_shown(),
        }
    }

    fn is_in(&mut self, text: &str) -> bool {
        self.scratch.clear();
        if text.is_ascii() {
            self.scratch.push_str(text);
            self.scratch.make_ascii_lowercase();
        } else {
            self.scratch.extend(text.chars().flat_map(char::to_lowercase));
        }
        self.scratch.contains(&self.folded)
    }
}
