//! Lenient parsing: accepts unambiguous deviations such as CRLF, and explains other parse errors.
//!
//! The parsers are as strict as the Pushgateway's. A body is normalized or diagnosed only after
//! strict parsing has failed or left a CR in a help text, so a valid body pays nothing for this.

pub(super) mod cause;
pub(super) mod normalize;
pub(super) mod protocol;
mod quoting;

use memchr::{memchr, memmem};

use crate::exposition::alterations::Alteration;
use crate::exposition::flat::{Copies, Family, FlatBody, Series};
use crate::exposition::media::BodyFormat;
use crate::exposition::meter::ReserveMemory;
use crate::exposition::protobuf::parse_protobuf_metered;
use crate::exposition::text::parse::parse_text_metered;
use crate::exposition::{ParseError, ParseOptions, ParseRules};

const MAY_BE_TRUNCATED: &str =
    "no newline after the last sample: it is stored, but the body may be truncated";
const ALL_COMMENT: &str = "the body has no samples, since its lines are joined into a comment: \
                           end each with LF (printf, not echo), and in a shell put the variable in double quotes";
const NO_BREAK: &str = "a HELP or TYPE line has a no-break space (U+00A0) instead of a space, and is ignored as a comment";
const WITH_NO_BREAK: [&str; 4] = ["#\u{a0}HELP", "#\u{a0}TYPE", "# HELP\u{a0}", "# TYPE\u{a0}"];

/// Parses a pushed body, tolerating CRLF, trailing whitespace, a missing final newline, byte-order
/// marks and UTF-16. Fails when `reserve` denies the memory that parsing needs.
pub(crate) fn parse_push<'a>(
    format: BodyFormat,
    body: &'a [u8],
    rules: &ParseRules,
    options: ParseOptions,
    reserve: ReserveMemory<'_>,
    copies: &'a Copies,
) -> Result<FlatBody<'a>, ParseError> {
    let mut parsed = match format {
        BodyFormat::Text => parse_any_text(body, rules, options, reserve, copies)?,
        BodyFormat::Protobuf => parse_protobuf_metered(body, &copies.texts, rules, reserve)
            .map_err(|error| error.with_cause(|| cause::diagnose_protobuf(body)))?,
    };
    if options.strip_timestamps {
        let series = parsed.families.iter_mut().flat_map(|family| &mut family.series);
        for series in series.filter(|series| series.has_timestamp()) {
            series.value.metric_mut().timestamp_ms = None;
            parsed.alterations.stripped_timestamps += 1;
        }
    }
    Ok(parsed)
}

/// Parses a text body as it is, or else normalized.
fn parse_any_text<'a>(
    body: &'a [u8],
    rules: &ParseRules,
    options: ParseOptions,
    reserve: ReserveMemory<'_>,
    copies: &'a Copies,
) -> Result<FlatBody<'a>, ParseError> {
    let first = match parse_text_metered(body, &copies.texts, rules, options, reserve) {
        Ok(parsed) if !parsed.families.iter().any(has_cr_after_help) => {
            return Ok(with_warning(parsed, body, false, options));
        }
        Ok(_) => None,
        Err(failure) if matches!(failure.error, ParseError::Syntax(_)) => Some(failure),
        Err(failure) => return Err(failure.error),
    };
    let reject_other_format = |text: &[u8]| match (&first, cause::diagnose_format(text)) {
        (Some(first), Some(cause)) => Err(first.error.clone().with_cause(|| Some(cause))),
        _ => Ok(()),
    };
    reject_other_format(body)?;
    let copy = normalize::bytes_needed(body);
    if !reserve(copy) {
        return Err(ParseError::NoRoom);
    }
    let mut text = normalize::normalize(body).map_err(|cause| match &first {
        Some(first) => first.error.clone().with_cause(|| Some(cause)),
        None => ParseError::Syntax(cause),
    })?;
    reject_other_format(&text)?;
    // Keep the Pushgateway's error unless it may be about something that normalizing removed.
    let first = first.filter(|_| body.starts_with(&text));
    let len = text.len();
    let is_unterminated = normalize::ends_within_sample(&text);
    if is_unterminated {
        text.push(b'\n');
    }
    let text: &[u8] = copies.normalized.get_or_init(|| text);
    let failure = match first {
        Some(first) if text == body => first,
        _ => {
            let reserve = &mut |bytes| reserve(copy.saturating_add(bytes));
            let second = match parse_text_metered(text, &copies.texts, rules, options, reserve) {
                Ok(mut parsed) => {
                    parsed.memory += copy;
                    return Ok(with_warning(parsed, text, is_unterminated, options));
                }
                Err(failure) => failure,
            };
            first.filter(|_| matches!(second.error, ParseError::Syntax(_))).unwrap_or(second)
        }
    };
    Err(failure.error.with_cause(|| {
        cause::diagnose_line(text.get(..len)?, failure.line, rules, options.from_powershell)
    }))
}

/// Detects CRLF in a HELP line, the only line where the strict parser accepts the CR as content.
fn has_cr_after_help(family: &Family<'_>) -> bool {
    family.help.is_some_and(|help| help.trim_end_matches([' ', '\t']).ends_with('\r'))
}

/// Whether the text is a single line that contains a CR or an escape that a shell did not expand.
fn has_wrong_line_ends(text: &[u8]) -> bool {
    let has = |part: &str| memmem::find(text.trim_ascii(), part.as_bytes()).is_some();
    !has("\n") && ["\r", r"\n", "`n"].into_iter().any(has)
}

/// Whether a HELP or TYPE line may have a no-break space.
fn has_no_break_space(text: &[u8]) -> bool {
    let has = |part: &str| memmem::find(text, part.as_bytes()).is_some();
    memchr(0xa0, text).is_some() && WITH_NO_BREAK.into_iter().any(has)
}

/// Adds the warnings about a `text` that is valid, but probably not what was intended.
fn with_warning<'a>(
    mut parsed: FlatBody<'a>,
    text: &[u8],
    was_unterminated: bool,
    options: ParseOptions,
) -> FlatBody<'a> {
    let has = |part: &str| memmem::find(text, part.as_bytes()).is_some();
    let is_joined = parsed.families.is_empty()
        && (has(" # TYPE ") || has("\r# TYPE ") || has_wrong_line_ends(text));
    if parsed.families.iter().flat_map(|family| &family.series).any(Series::has_timestamp) {
        for name in cause::split_names(text) {
            parsed.alterations.add(Alteration::SplitName, name);
        }
    }
    let may_be_piped = was_unterminated && !text.trim_ascii_end().contains(&b'\n');
    let warnings = [
        (options.from_powershell && (is_joined || may_be_piped), cause::POWERSHELL_LINES),
        (is_joined, ALL_COMMENT),
        (was_unterminated, MAY_BE_TRUNCATED),
        (has_no_break_space(text), NO_BREAK),
    ];
    parsed.alterations.of_body =
        warnings.into_iter().find_map(|(applies, text)| applies.then_some(text));
    parsed
}
