//! Limits the cost of one request's regular expressions before they are compiled.

use regex_syntax::ast::{self, Ast, ClassSetBinaryOp, ClassSetItem, Flag, Flags, Visitor};

use super::error::ExpressionError;
use crate::limits::{SELECTION_CLASSES_MAX, SELECTION_EXPRESSIONS_MAX, SELECTION_LARGE_MAX};

/// Counts a request's expressions, Unicode classes and large expressions against their limits.
#[derive(Default)]
pub(super) struct RegexBudget {
    expressions: usize,
    classes: usize,
    large: usize,
}

impl RegexBudget {
    /// Counts an expression and its classes, before the classes are expanded.
    pub(super) fn charge(&mut self, parsed: &Ast) -> Result<(), ExpressionError> {
        increment(&mut self.expressions, SELECTION_EXPRESSIONS_MAX, "regular expressions")?;
        ast::visit(parsed, ClassCounter { used: &mut self.classes, folds_case: false })
    }

    /// Counts an expression that compiles to a large automaton.
    pub(super) fn charge_large(&mut self) -> Result<(), ExpressionError> {
        increment(
            &mut self.large,
            SELECTION_LARGE_MAX,
            r"large regular expressions; use smaller classes, such as [a-z] for \pL",
        )
    }
}

fn increment(used: &mut usize, max: usize, what: &'static str) -> Result<(), ExpressionError> {
    *used += 1;
    if *used > max { Err(ExpressionError::OverBudget { max, what }) } else { Ok(()) }
}

/// Counts classes that need Unicode tables, where two bytes of pattern cost kilobytes or milliseconds.
struct ClassCounter<'a> {
    used: &'a mut usize,
    /// Whether `(?i)` has occurred so far, regardless of its scope.
    folds_case: bool,
}

impl ClassCounter<'_> {
    fn count(&mut self) -> Result<(), ExpressionError> {
        increment(self.used, SELECTION_CLASSES_MAX, r"classes such as \pL, or [a-z] after (?i)")
    }
}

impl Visitor for ClassCounter<'_> {
    type Output = ();
    type Err = ExpressionError;

    fn finish(self) -> Result<(), ExpressionError> {
        Ok(())
    }

    fn visit_pre(&mut self, part: &Ast) -> Result<(), ExpressionError> {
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

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), ExpressionError> {
        match item {
            ClassSetItem::Perl(_) | ClassSetItem::Unicode(_) => self.count(),
            ClassSetItem::Bracketed(_) if self.folds_case => self.count(),
            _ => Ok(()),
        }
    }

    fn visit_class_set_binary_op_pre(
        &mut self,
        _: &ClassSetBinaryOp,
    ) -> Result<(), ExpressionError> {
        self.count()
    }
}
