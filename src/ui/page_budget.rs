//! Limits the size of a page. A small push could otherwise expand to gigabytes of HTML.

use std::borrow::Cow;

use crate::limits::{PAGE_BYTES_MAX, PAGE_SERIES_MAX, PAGE_TEXT_BYTES_MAX, PAGES_PER_MEMORY};
use crate::memory;

/// Approximate markup overhead per text, and (`BLOCK_BYTES`) per group or family.
const MARKUP_BYTES: usize = 32;
const BLOCK_BYTES: usize = 400;

/// How many more series and bytes a page may show.
#[derive(Debug)]
pub(super) struct PageBudget {
    series: usize,
    bytes: usize,
}

impl PageBudget {
    pub(super) fn new() -> PageBudget {
        PageBudget {
            series: PAGE_SERIES_MAX,
            bytes: memory::limit().share(PAGES_PER_MEMORY, PAGE_BYTES_MAX),
        }
    }

    /// Whether any bytes are left. Ignores the number of series.
    pub(super) fn has_remaining(&self) -> bool {
        self.bytes > 0
    }

    /// Charges one series. Returns false if the budget is exhausted.
    pub(super) fn charge_series(&mut self) -> bool {
        let fits = self.series > 0 && self.has_remaining();
        self.series -= usize::from(fits);
        fits
    }

    /// Charges the markup around a group or a family.
    pub(super) fn charge_block(&mut self) {
        self.bytes = self.bytes.saturating_sub(BLOCK_BYTES);
    }

    /// Charges a text and its markup. The last text may exceed the budget.
    pub(super) fn charge_text(&mut self, text: &str) {
        self.bytes = self.bytes.saturating_sub(text.len() + MARKUP_BYTES);
    }
}

/// Truncates a text to [`PAGE_TEXT_BYTES_MAX`], adding an ellipsis.
pub(super) fn shortened(text: &str) -> Cow<'_, str> {
    if text.len() <= PAGE_TEXT_BYTES_MAX {
        return Cow::Borrowed(text);
    }
    let end = text.floor_char_boundary(PAGE_TEXT_BYTES_MAX);
    Cow::Owned(text.split_at(end).0.to_owned() + "\u{2026}")
}
