//! Which groups and jobs a search finds.

use super::shown::label;
use crate::exposition::wire::MetricsIter;
use crate::group::{Group, StoredFamily};
use crate::http::answer::error::ApiError;
use crate::limits::PAGE_SEARCH_WORDS_MAX;

/// Words that must all be found, each in any label.
pub(super) struct Search(Vec<Word>);

struct Word {
    typed: String,
    /// In lower case, and without quotes around it.
    folded: String,
    /// Used again for every label, of which there may be millions.
    scratch: String,
}

impl Search {
    pub(super) fn of(text: &str) -> Result<Search, ApiError> {
        let (mut quoted, mut escaped) = (false, false);
        // Braces and commas part words too, so that a selector can be pasted.
        let parts = |c: char| {
            quoted ^= c == '"' && !escaped;
            escaped = c == '\\' && !escaped;
            !quoted && (c.is_whitespace() || "{},".contains(c))
        };
        let words = text.split(parts).filter(|word| !word.is_empty());
        let words: Vec<_> = words.take(PAGE_SEARCH_WORDS_MAX + 1).map(Word::of).collect();
        if words.len() > PAGE_SEARCH_WORDS_MAX {
            return Err(ApiError::Query(format!(
                "a search may have {PAGE_SEARCH_WORDS_MAX} words"
            )));
        }
        Ok(Search(words))
    }

    /// By its own labels; if `deep`, also by the names of its metrics and the labels of their series.
    pub(super) fn finds(&mut self, group: &Group, deep: bool) -> bool {
        self.0.iter_mut().all(|word| {
            group.key().labels().any(|label| word.is_in_label(label))
                || (deep && group.families().any(|family| word.is_in_family(family)))
        })
    }

    pub(super) fn finds_job(&mut self, job: &str) -> bool {
        self.0.iter_mut().all(|word| word.is_in(job) || word.selects(("job", job)))
    }
}

impl Word {
    fn of(typed: &str) -> Word {
        let folded = typed.trim_matches('"').chars().flat_map(char::to_lowercase).collect();
        Word { typed: typed.to_owned(), folded, scratch: String::new() }
    }

    fn is_in_family(&mut self, family: &StoredFamily) -> bool {
        self.is_in(family.name())
            || MetricsIter::new(&family.metrics())
                .any(|metric| metric.labels().any(|label| self.is_in_label(label)))
    }

    fn is_in_label(&mut self, (name, value): (&str, &str)) -> bool {
        self.is_in(value) || self.is_in(name) || self.selects((name, value))
    }

    /// `name=beginning`, or the label as it is shown: its closing quote makes the value whole.
    fn selects(&self, (name, value): (&str, &str)) -> bool {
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
