//! Scans the text format into the [`flat`](crate::exposition::flat) form.
//!
//! The lines of a summary or histogram are folded only while they are adjacent and have their labels
//! in one order. Otherwise they look incomplete, and the body is declined.

use std::borrow::Cow;
use std::ops::Range;
use std::str::from_utf8;

use memchr::memchr;

use super::altered;
use super::lexer::{Keyword, Lexer, Name, NameKind, UnknownEscape};
use super::value::{Number, Role, make_uniform, parse_kind, set_value, suffix_role};
use crate::exposition::ParseRules;
use crate::exposition::flat::{FlatBuilder, Label, Value};
use crate::exposition::float::parse_float_bytes;
use crate::exposition::name::bound_label;
use crate::pb::client::MetricType;

/// Adds the contents of a body to `out`, or declines it.
pub(in crate::exposition) fn scan_text<'a>(
    body: &'a [u8],
    out: &mut FlatBuilder<'a, '_, '_>,
) -> Option<()> {
    // Tokens end at ASCII bytes, so each of them is valid if the body is.
    from_utf8(body).ok()?;
    let mut scanner = Scanner { lexer: Lexer::new(body), out, open: None };
    loop {
        scanner.lexer.skip_blanks();
        match scanner.lexer.peek_or_end() {
            None => return scanner.close_series(),
            Some(b'\n') => scanner.lexer.bump(),
            Some(b'#') => scanner.comment()?,
            Some(_) => scanner.sample()?,
        }
    }
}

struct Scanner<'a, 'o, 'r, 'm> {
    lexer: Lexer<'a>,
    out: &'o mut FlatBuilder<'a, 'r, 'm>,
    open: Option<OpenSeries<'a>>,
}

/// A summary or histogram that the next line may continue. Its value is in the builder.
struct OpenSeries<'a> {
    kind: MetricType,
    labels: Range<usize>,
    /// The text of its first braces before and after the `quantile` or `le` label.
    around_bound: Option<(&'a [u8], &'a [u8])>,
    /// Its buckets or quantiles so far.
    bounds: usize,
}

impl<'a> Scanner<'a, '_, '_, '_> {
    fn comment(&mut self) -> Option<()> {
        self.lexer.bump();
        let Some((keyword, name)) = self.lexer.comment().ok()? else { return Some(()) };
        let Name { bytes: Cow::Borrowed(name), is_plain: true } = name else { return None };
        if self.out.body.runs.last().is_none_or(|run| run.name.as_bytes() != name) {
            self.begin_run(name)?;
        }
        self.lexer.skip_blanks();
        if self.lexer.skip(b"\n") {
            return Some(());
        }
        let run = self.out.body.runs.last_mut()?;
        match keyword {
            Keyword::Help if run.help.is_none() => {
                let help = self.lexer.help(UnknownEscape::Invalid).ok()?;
                // A CR may be part of a line end.
                memchr(b'\r', &help).is_none().then_some(())?;
                let bytes = run.help.insert(help).len();
                self.out.charge(bytes)
            }
            Keyword::Type if run.kind.is_none() && run.series.is_empty() => {
                run.kind = Some(parse_kind(self.lexer.rest_of_line().ok()?)?);
                Some(())
            }
            Keyword::Help | Keyword::Type => None,
        }
    }

    fn begin_run(&mut self, name: &'a [u8]) -> Option<()> {
        is_name(name).then_some(())?;
        self.close_series()?;
        self.out.add_run(from_utf8(name).ok()?, None)
    }

    fn sample(&mut self) -> Option<()> {
        let (kind, role) = self.sample_name()?;
        self.lexer.skip_blanks();
        if let Some(bound_label) = bound_label(kind) {
            return self.part(kind, role, bound_label.as_bytes());
        }
        let (first, rules) = (self.out.body.labels.len(), self.out.rules);
        braces(&mut self.lexer, |lexer| self.out.add_label(first, label(lexer, rules)?))?;
        let value = self.value()?;
        self.out.add_series(first..self.out.body.labels.len(), Value::Number(value))
    }

    /// Reads a line of a summary or histogram from after its name.
    fn part(&mut self, kind: MetricType, role: Role, bound_label: &[u8]) -> Option<()> {
        let mut bound = self.next_bound(bound_label);
        if bound.is_none() && !self.continues_series(bound_label, &mut bound) {
            bound = None;
            self.open_series(kind, bound_label, &mut bound)?;
        }
        let number = Number { value: self.value()?, role, bound };
        altered::of_sample(&self.out.metric, kind, number).is_none().then_some(())?;
        let open = self.open.as_mut()?;
        open.bounds += usize::from(bound.is_some());
        self.out.add_parts(1, open.bounds)?;
        set_value(&mut self.out.metric, kind, number, "").ok()
    }

    /// Reads the name of a sample, and begins a run unless it belongs to the last one.
    fn sample_name(&mut self) -> Option<(MetricType, Role)> {
        let mut ahead = self.lexer.clone();
        if let Some(run) = self.out.body.runs.last()
            && ahead.skip(run.name.as_bytes())
        {
            let (kind, suffix) =
                (run.kind.unwrap_or(MetricType::Untyped), ahead.word(NameKind::Metric));
            if let Some(role) = suffix_role(kind, suffix) {
                self.lexer = ahead;
                let fits = run.name.len() + suffix.len() <= self.out.rules.name_bytes_max;
                return fits.then_some((kind, role));
            }
        }
        let name = self.lexer.word(NameKind::Metric);
        self.begin_run(name)?;
        Some((MetricType::Untyped, Role::Value))
    }

    /// Begins a series with the labels of this line, except `bound_label`, whose number goes to `bound`.
    fn open_series(
        &mut self,
        kind: MetricType,
        bound_label: &[u8],
        bound: &mut Option<f64>,
    ) -> Option<()> {
        self.close_series()?;
        self.out.clear_metric(kind);
        let (first, rules) = (self.out.body.labels.len(), self.out.rules);
        let (start, mut at_bound) = (self.lexer.clone(), None);
        braces(&mut self.lexer, |lexer| {
            let before = lexer.since(&start);
            let label = label(lexer, rules)?;
            if label.name != bound_label {
                return self.out.add_label(first, label);
            }
            at_bound = Some((before, lexer.clone()));
            set_bound(bound, &label)
        })?;
        let around_bound = at_bound.map(|(before, end)| (before, self.lexer.since(&end)));
        let labels = first..self.out.body.labels.len();
        self.open = Some(OpenSeries { kind, labels, around_bound, bounds: 0 });
        Some(())
    }

    /// Consumes the braces if they differ from the first ones of the open series only in the bound.
    fn next_bound(&mut self, bound_label: &[u8]) -> Option<f64> {
        let (before, after) = self.open.as_ref()?.around_bound?;
        let (mut ahead, mut bound) = (self.lexer.clone(), None);
        ahead.skip(before).then_some(())?;
        let label = label(&mut ahead, self.out.rules)?;
        (label.name == bound_label && ahead.skip(after)).then_some(())?;
        set_bound(&mut bound, &label)?;
        self.lexer = ahead;
        bound
    }

    /// Consumes the braces if they have the labels of the open series, and perhaps a bound.
    fn continues_series(&mut self, bound_label: &[u8], bound: &mut Option<f64>) -> bool {
        let Some(open) = &self.open else { return false };
        let mut expected = self.out.body.labels.get(open.labels.clone()).unwrap_or_default();
        let mut ahead = self.lexer.clone();
        let read = braces(&mut ahead, |lexer| {
            let label = label(lexer, self.out.rules)?;
            if label.name == bound_label {
                return set_bound(bound, &label);
            }
            (*expected.split_off_first()? == label).then_some(())
        });
        let continues = read.is_some() && expected.is_empty();
        if continues {
            self.lexer = ahead;
        }
        continues
    }

    /// Reads a value and the end of its line.
    #[inline]
    fn value(&mut self) -> Option<f64> {
        self.lexer.skip_blanks();
        let value = parse_float_bytes(self.lexer.until_whitespace().ok()?)?;
        self.lexer.skip(b"\n").then_some(value)
    }

    #[inline]
    fn close_series(&mut self) -> Option<()> {
        let Some(OpenSeries { kind, labels, .. }) = self.open.take() else { return Some(()) };
        (!altered::is_incomplete(&self.out.metric)).then_some(())?;
        if let Some(histogram) = &mut self.out.metric.histogram {
            make_uniform(histogram);
        }
        self.out.add_metric(labels, kind)
    }
}

/// Reads the braces of a line, if it has any. `read_label` consumes each label.
#[inline]
fn braces<'a>(
    lexer: &mut Lexer<'a>,
    mut read_label: impl FnMut(&mut Lexer<'a>) -> Option<()>,
) -> Option<()> {
    if !lexer.skip(b"{") {
        return Some(());
    }
    loop {
        lexer.skip_blanks();
        if lexer.skip(b"}") {
            return Some(());
        }
        read_label(lexer)?;
        if !lexer.skip(b",") {
            lexer.skip_blanks();
            return lexer.skip(b"}").then_some(());
        }
    }
}

#[inline]
fn label<'a>(lexer: &mut Lexer<'a>, rules: &ParseRules) -> Option<Label<'a>> {
    let name = lexer.word(NameKind::Label);
    (is_name(name) && lexer.skip(b"=\"")).then_some(())?;
    let start = lexer.clone();
    let plain = lexer.quoted_text();
    if lexer.skip(b"\"") {
        return Label::within(rules, name, plain.into());
    }
    *lexer = start;
    Label::within(rules, name, lexer.label_value(UnknownEscape::Invalid).ok()?)
}

/// Declines a second bound, and `NaN`, which makes the parser ignore the line's value.
fn set_bound(bound: &mut Option<f64>, label: &Label<'_>) -> Option<()> {
    let number = parse_float_bytes(&label.value).filter(|number| !number.is_nan())?;
    bound.replace(number).is_none().then_some(())
}

/// Whether the result of [`Lexer::word`] is a name.
fn is_name(word: &[u8]) -> bool {
    word.first().is_some_and(|first| !first.is_ascii_digit())
}
