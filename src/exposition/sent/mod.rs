//! Bodies as people send them: what has one meaning is taken, and the rest is refused with its cause.
//!
//! The parsers are as strict as upstream's. A body is tidied or looked into only after they have
//! stumbled over it, so a clean one pays nothing for this.

mod cause;
mod tidy;

use std::borrow::Cow;

use memchr::{memchr, memmem};

use crate::exposition::media::BodyFormat;
use crate::exposition::meter::Room;
use crate::exposition::protobuf::parse_protobuf_within;
use crate::exposition::text::parse::{Stop, parse_text_within};
use crate::exposition::{ParseError, ParseRules};
use crate::pb::client::MetricFamily;

const MAY_BE_CUT: &str = "no newline after the last sample: it is stored, but the body may be cut";
const ALL_COMMENT: &str = "the body has no samples, since its lines are joined into a comment: \
                           end each with LF (printf, not echo), and in a shell put the variable in double quotes";
const NO_BREAK: &str =
    "a HELP or TYPE line has a no-break space (U+00A0) for a blank, and is a comment";
const WITH_NO_BREAK: [&str; 4] = ["#\u{a0}HELP", "#\u{a0}TYPE", "# HELP\u{a0}", "# TYPE\u{a0}"];

/// A body that was understood.
#[derive(Debug)]
pub struct Understood<'a> {
    /// In order of first appearance.
    pub families: Vec<MetricFamily>,
    /// The body as it was parsed in the end.
    pub clean: Cow<'a, [u8]>,
    /// What its sender should know.
    pub warning: Option<&'static str>,
}

/// Parses a pushed body, as long as there is `room`.
pub fn understand<'a>(
    format: BodyFormat,
    body: &'a [u8],
    rules: &ParseRules,
    room: Room<'_>,
) -> Result<Understood<'a>, ParseError> {
    if format == BodyFormat::Protobuf {
        return match parse_protobuf_within(body, rules, room) {
            Ok(families) => Ok(Understood { families, clean: body.into(), warning: None }),
            Err(error) => Err(error.because(|| cause::of_protobuf(body))),
        };
    }
    let stop = match parse_text_within(body, rules, room) {
        Ok(families) if !families.iter().any(has_cr_after_help) => {
            return Ok(of_text(families, body.into(), false));
        }
        Ok(_) => None,
        Err(stop) if matches!(stop.error, ParseError::Syntax(_)) => Some(stop),
        Err(stop) => return Err(stop.error),
    };
    if let (Some(stop), Some(cause)) = (&stop, cause::of_foreign(body)) {
        return Err(stop.error.clone().because(|| Some(cause)));
    }
    once_more(body, stop, rules, room)
}

/// Parses the tidied body; `first` is where the parser stopped in it as it came.
fn once_more(
    body: &[u8],
    first: Option<Stop>,
    rules: &ParseRules,
    room: Room<'_>,
) -> Result<Understood<'static>, ParseError> {
    let copy = tidy::bytes_needed(body);
    if !room(copy) {
        return Err(ParseError::NoRoom);
    }
    let mut text = tidy::tidied(body).map_err(|cause| match &first {
        Some(first) => first.error.clone().because(|| Some(cause)),
        None => ParseError::Syntax(cause),
    })?;
    if let (Some(first), Some(cause)) = (&first, cause::of_foreign(&text)) {
        return Err(first.error.clone().because(|| Some(cause)));
    }
    // Upstream's text is kept unless it blames something that is forgiven here.
    let first = first.filter(|_| body.starts_with(&text));
    let (len, is_open) = (text.len(), tidy::ends_within_sample(&text));
    if is_open {
        text.push(b'\n');
    }
    let stop = match first {
        Some(first) if text == body => first,
        _ => match parse_text_within(&text, rules, &mut |bytes| room(copy.saturating_add(bytes))) {
            Ok(families) => return Ok(of_text(families, text.into(), is_open)),
            Err(stop) => {
                first.filter(|_| matches!(stop.error, ParseError::Syntax(_))).unwrap_or(stop)
            }
        },
    };
    text.truncate(len);
    Err(stop.error.because(|| cause::of_text(&text, stop.line, rules)))
}

/// The one place where upstream takes the CR of a line end for content.
fn has_cr_after_help(family: &MetricFamily) -> bool {
    family.help().trim_end_matches([' ', '\t']).ends_with('\r')
}

/// One line with what was meant to end lines: a CR, or an escape that a shell has left as it was.
fn has_false_line_ends(text: &[u8]) -> bool {
    let has = |part: &str| memmem::find(text.trim_ascii(), part.as_bytes()).is_some();
    !has("\n") && ["\r", r"\n", "`n"].into_iter().any(has)
}

fn of_text(families: Vec<MetricFamily>, clean: Cow<'_, [u8]>, was_open: bool) -> Understood<'_> {
    let has = |part: &str| memmem::find(&clean, part.as_bytes()).is_some();
    let is_joined =
        families.is_empty() && (has(" # TYPE ") || has("\r# TYPE ") || has_false_line_ends(&clean));
    let is_pasted = memchr(0xa0, &clean).is_some() && WITH_NO_BREAK.into_iter().any(has);
    let doubts = [(is_joined, ALL_COMMENT), (was_open, MAY_BE_CUT), (is_pasted, NO_BREAK)];
    let warning = doubts.into_iter().find_map(|(holds, text)| holds.then_some(text));
    Understood { families, clean, warning }
}
