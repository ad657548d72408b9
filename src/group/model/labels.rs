//! Moves labels between a series and its group.
//!
//! A series stores only its *own* labels. Its group *implies* the others: the grouping labels, and an
//! empty `instance` if the key has none. Both lists are encoded `label` fields of a protobuf `Metric`,
//! sorted by name. An own label takes precedence over an implied one of the same name.

use std::cmp::Ordering;

use crate::exposition::wire::{put_delimited, put_varint, take_delimited, varint_len};

/// The protobuf keys of `Metric.label` and `LabelPair.name` (both field 1), and of `LabelPair.value`.
pub(crate) const LABEL_KEY: u8 = 0x0a;
const VALUE_KEY: u8 = 0x12;

/// Appends one label as a `Metric.label` field.
#[inline]
pub(crate) fn put_label(out: &mut Vec<u8>, name: &[u8], value: &[u8]) {
    let pair = pair_len(name, value);
    // In nearly all labels, each length takes one byte.
    if let [Ok(pair @ 0..0x80), Ok(name_len), Ok(value_len)] =
        [pair, name.len(), value.len()].map(u8::try_from)
    {
        out.extend_from_slice(&[LABEL_KEY, pair, LABEL_KEY, name_len]);
        out.extend_from_slice(name);
        out.extend_from_slice(&[VALUE_KEY, value_len]);
        return out.extend_from_slice(value);
    }
    out.push(LABEL_KEY);
    put_varint(out, pair);
    out.push(LABEL_KEY);
    put_delimited(out, name);
    out.push(VALUE_KEY);
    put_delimited(out, value);
}

/// The bytes that [`put_label`] appends.
#[inline]
pub(crate) fn label_len(name: &[u8], value: &[u8]) -> usize {
    let pair = pair_len(name, value);
    1 + varint_len(pair) + pair
}

#[inline]
fn pair_len(name: &[u8], value: &[u8]) -> usize {
    2 + varint_len(name.len()) + name.len() + varint_len(value.len()) + value.len()
}

/// One encoded label.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Label<'a> {
    pub(crate) name: &'a [u8],
    pub(crate) value: &'a [u8],
    /// The entire field, as [`put_label`] writes it.
    pub(crate) field: &'a [u8],
}

/// Iterates over leading `Metric.label` fields. Stops at any other field, and at malformed bytes.
#[derive(Debug, Clone)]
pub(crate) struct Labels<'a> {
    /// The unread bytes.
    pub(crate) rest: &'a [u8],
}

impl<'a> Iterator for Labels<'a> {
    type Item = Label<'a>;

    #[inline]
    fn next(&mut self) -> Option<Label<'a>> {
        // Fast path: in nearly all labels, each length takes one byte.
        if let [LABEL_KEY, len @ 0..0x80, LABEL_KEY, name_len, ..] = self.rest {
            let (field, rest) = self.rest.split_at_checked(2 + usize::from(*len))?;
            let (name, value) = field.get(4..)?.split_at_checked((*name_len).into())?;
            let [VALUE_KEY, value_len, value @ ..] = value else { return None };
            return (value.len() == usize::from(*value_len)).then(|| {
                self.rest = rest;
                Label { name, value, field }
            });
        }
        if self.rest.is_empty() { None } else { self.next_long() }
    }
}

impl<'a> Labels<'a> {
    #[cold]
    fn next_long(&mut self) -> Option<Label<'a>> {
        let [LABEL_KEY, after_key @ ..] = self.rest else { return None };
        let (pair, rest) = take_delimited(after_key)?;
        let [LABEL_KEY, pair @ ..] = pair else { return None };
        let (name, [VALUE_KEY, pair @ ..]) = take_delimited(pair)? else { return None };
        let (value, []) = take_delimited(pair)? else { return None };
        let field = self.rest.get(..self.rest.len() - rest.len())?;
        self.rest = rest;
        Some(Label { name, value, field })
    }
}

/// Calls `visit` with every label of a series, own or implied, in the order of their names.
#[inline]
pub(crate) fn merge<'a>(own: &'a [u8], implied: &'a [u8], mut visit: impl FnMut(Label<'a>)) {
    let (mut own, mut implied) = (Labels { rest: own }, Labels { rest: implied });
    let (mut next_own, mut next_implied) = (own.next(), implied.next());
    loop {
        let (label, order) = match (next_own, next_implied) {
            (Some(a), Some(b)) => match compare_names(a.name, b.name) {
                Ordering::Greater => (b, Ordering::Greater),
                order => (a, order),
            },
            (Some(a), None) => (a, Ordering::Less),
            (None, Some(b)) => (b, Ordering::Greater),
            (None, None) => return,
        };
        visit(label);
        if order.is_le() {
            next_own = own.next();
        }
        if order.is_ge() {
            next_implied = implied.next();
        }
    }
}

/// Compares two series of one group, given their own labels, in the order of exposition: fewer labels
/// first, then by label values, then by names.
pub(crate) fn compare_series<'a>(a: &'a [u8], b: &'a [u8], implied: &'a [u8]) -> Ordering {
    let mut of_a = Labels { rest: a };
    let mut of_b = Labels { rest: b };
    let mut order = Ordering::Equal;
    loop {
        match (of_a.next(), of_b.next()) {
            (Some(a), Some(b)) if a.name == b.name => {
                order = order.then_with(|| a.value.cmp(b.value));
            }
            // With equal names, the implied labels are in the same places, so the own values decide.
            (None, None) => return order,
            _ => break,
        }
    }
    let [a, b] = [a, b].map(|own| {
        let mut all = Vec::new();
        merge(own, implied, |label| all.push(label));
        all
    });
    let by_values = || a.iter().map(|it| it.value).cmp(b.iter().map(|it| it.value));
    let by_names = || a.iter().map(|it| it.name).cmp(b.iter().map(|it| it.name));
    a.len().cmp(&b.len()).then_with(by_values).then_with(by_names)
}

/// Compares like `Ord`, but faster for the usual names, which differ in their first byte.
#[inline]
pub(crate) fn compare_names(a: &[u8], b: &[u8]) -> Ordering {
    match (a, b) {
        ([a, ..], [b, ..]) if a != b => a.cmp(b),
        _ => a.cmp(b),
    }
}

/// Appends the own labels among `all` to `out`: the inverse of [`merge`]. Returns false, with `out`
/// incomplete, if `all` lacks an implied label.
pub(crate) fn strip(all: &[u8], implied: &[u8], out: &mut Vec<u8>) -> bool {
    let mut implied = Labels { rest: implied }.peekable();
    let mut before = None;
    for label in (Labels { rest: all }) {
        if before.replace(label.name) >= Some(label.name) {
            return false;
        }
        let same_name = implied.next_if(|other| other.name == label.name);
        if same_name.is_none_or(|other| other.field != label.field) {
            out.extend_from_slice(label.field);
        }
    }
    implied.next().is_none()
}
