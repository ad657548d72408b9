//! What the regular expressions of one request may cost, counted before the work is done.

use regex_syntax::ast::{self, Ast, ClassSetBinaryOp, ClassSetItem, Flag, Flags, Visitor};

use crate::limits::{SELECTION_CLASSES_MAX, SELECTION_EXPRESSIONS_MAX, SELECTION_LARGE_MAX};

/// What they have taken so far.
#[derive(Default)]
pub(super) struct Allowance {
    expressions: usize,
    classes: usize,
    large: usize,
}

impl Allowance {
    /// One more expression, before its classes are looked up.
    pub(super) fn take(&mut self, typed: &Ast) -> Result<(), String> {
        one_more(&mut self.expressions, SELECTION_EXPRESSIONS_MAX, "regular expressions")?;
        ast::visit(typed, Classes { taken: &mut self.classes, folds_case: false })
    }

    /// That expression has turned out to be a large one.
    pub(super) fn take_large(&mut self) -> Result<(), String> {
        one_more(&mut self.large, SELECTION_LARGE_MAX, r"large ones; [a-z] is far smaller than \pL")
    }
}

fn one_more(taken: &mut usize, max: usize, what: &str) -> Result<(), String> {
    *taken += 1;
    if *taken > max { Err(format!("a request may have {max} {what}")) } else { Ok(()) }
}

/// Counts the classes that need Unicode's tables: two bytes become kilobytes, or take milliseconds.
struct Classes<'a> {
    taken: &'a mut usize,
    /// Whether `(?i)` has been seen, wherever it ends.
    folds_case: bool,
}

impl Classes<'_> {
    fn count(&mut self) -> Result<(), String> {
        one_more(self.taken, SELECTION_CLASSES_MAX, r"classes such as \pL, or [a-z] after (?i)")
    }
}

impl Visitor for Classes<'_> {
    type Output = ();
    type Err = String;

    fn finish(self) -> Result<(), String> {
        Ok(())
    }

    fn visit_pre(&mut self, part: &Ast) -> Result<(), String> {
        let folds = |flags: &Flags| flags.flag_state(Flag::CaseInsensitive) == Some(true);
        match part {
            Ast::Flags(set) => self.folds_case |= folds(&set.flags),
            Ast::Group(group) => self.folds_case |= group.flags().is_some_and(folds),
            Ast::ClassPerl(_) | Ast::ClassUnicode(_) => self.count()?,
            Ast::ClassBracketed(_) if self.folds_case => self.count()?,
            _ => {}
        }
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), String> {
        match item {
            ClassSetItem::Perl(_) | ClassSetItem::Unicode(_) => self.count(),
            ClassSetItem::Bracketed(_) if self.folds_case => self.count(),
            _ => Ok(()),
        }
    }

    fn visit_class_set_binary_op_pre(&mut self, _: &ClassSetBinaryOp) -> Result<(), String> {
        self.count()
    }
}
