//! Joins text inputs into one body that a Pushgateway's strict parser also accepts.
//!
//! Samples are not parsed, so that the gateway's flags decide what they mean. Lines are blanked
//! instead of removed, so that an error can be traced to its input.

use std::collections::BTreeSet;
use std::io::{self, Read};

use super::error::PushError;
use crate::ctl::one_line;
use crate::exposition::flat::Copies;
use crate::exposition::media::BodyFormat;
use crate::exposition::{ParseOptions, ParseRules, ends_within_sample, normalize, parse_push};
use crate::limits::JOB_INPUT_BYTES_MAX;

/// A body under construction.
#[derive(Default)]
pub(super) struct Body {
    pub(super) text: Vec<u8>,
    /// The name and the number of lines of each input.
    inputs: Vec<(String, usize)>,
    /// The HELP and TYPE lines so far; the Pushgateway rejects a repeated one.
    headers: BTreeSet<Vec<u8>>,
    pub(super) has_samples: bool,
    /// Why inputs have no samples although they were meant to.
    pub(super) mistakes: Vec<PushError>,
    pub(super) warnings: Vec<String>,
}

impl Body {
    /// Appends an input, without the metrics that are named in `reserved`.
    pub(super) fn append(
        &mut self,
        name: &str,
        source: impl Read,
        reserved: &[&str],
    ) -> Result<(), PushError> {
        let bytes = read_up_to(source, JOB_INPUT_BYTES_MAX.saturating_sub(self.text.len()));
        let text = bytes.and_then(|bytes| normalize(&bytes).map_err(io::Error::other));
        let text = text.map_err(|err| PushError::Input(name.to_owned(), err))?;
        if ends_within_sample(&text) {
            self.warnings
                .push(format!("{name}: no newline after the last sample; it may be truncated"));
        }
        let had_samples = std::mem::take(&mut self.has_samples);
        let mut lines = 0;
        let mut dropped = BTreeSet::new();
        for line in text.split_inclusive(|byte| *byte == b'\n') {
            let line = line.strip_suffix(b"\n").unwrap_or(line);
            if self.keeps(line, reserved, &mut dropped) {
                self.text.extend_from_slice(line);
            }
            self.text.push(b'\n');
            lines += 1;
        }
        if !self.has_samples
            && dropped.is_empty()
            && let Some(cause) = diagnose(&text)
        {
            self.mistakes.push(PushError::Input(name.to_owned(), io::Error::other(cause)));
        }
        self.has_samples |= had_samples;
        let warn = |metric| format!("{name}: {metric} is ignored, because `run` sets it");
        self.warnings.extend(dropped.into_iter().map(warn));
        self.inputs.push((name.to_owned(), lines));
        Ok(())
    }

    /// Records a line, and returns whether it belongs in the body.
    fn keeps<'a>(
        &mut self,
        line: &[u8],
        reserved: &[&'a str],
        dropped: &mut BTreeSet<&'a str>,
    ) -> bool {
        let (metric, header) = match line.trim_ascii_start() {
            [] => return true,
            [b'#', comment @ ..] => match split_word(comment) {
                // Of two help texts the first one wins. Two types are left for the gateway to reject.
                (keyword @ (b"HELP" | b"TYPE"), rest) => {
                    let (metric, rest) = split_word(rest);
                    let kind = if keyword == b"TYPE" { rest.trim_ascii() } else { b"" };
                    (metric, Some([keyword, metric, kind].join(&b' ')))
                }
                _ => return true,
            },
            sample => (split_word(sample.strip_prefix(b"{").unwrap_or(sample)).0, None),
        };
        if let Some(name) = reserved.iter().find(|name| name.as_bytes() == metric) {
            dropped.insert(*name);
            return false;
        }
        self.has_samples |= header.is_none();
        header.is_none_or(|header| self.headers.insert(header))
    }

    /// Adds the input and its line to a gateway's error about a line of the body.
    pub(super) fn locate(&self, error: PushError) -> PushError {
        let text = error.to_string();
        let after = text.split_once("error in line ").unwrap_or_default().1;
        if let Ok(mut line) = after.split(':').next().unwrap_or_default().parse::<usize>() {
            for (name, lines) in &self.inputs {
                if line <= *lines {
                    return PushError::AtLine { input: name.clone(), line, cause: error.into() };
                }
                line -= lines;
            }
        }
        error
    }
}

/// The gateway's error or warning for a text without samples, which is not sent to it.
fn diagnose(text: &[u8]) -> Option<String> {
    // The body gets a final newline too.
    let text = [text, b"\n"].concat();
    let (rules, options, copies) =
        (ParseRules::UNLIMITED, ParseOptions::default(), Copies::default());
    match parse_push(BodyFormat::Text, &text, &rules, options, &mut |_| true, &copies) {
        Ok(parsed) => parsed.alterations.of_body.map(str::to_owned),
        Err(err) => Some(one_line(&err.to_string())),
    }
}

fn read_up_to(source: impl Read, limit: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source.take(limit as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > limit {
        let limit = JOB_INPUT_BYTES_MAX >> 20;
        let why = format!("the input exceeds {limit} MiB; split it into several groups");
        return Err(io::Error::other(why));
    }
    if bytes.starts_with(b"\x1f\x8b") {
        let why = "the input is compressed; decompress it first, for example with zcat";
        return Err(io::Error::other(why));
    }
    Ok(bytes)
}

/// Splits off the first keyword or metric name, without its quotes.
fn split_word(text: &[u8]) -> (&[u8], &[u8]) {
    let text = text.trim_ascii_start();
    let Some(quoted) = text.strip_prefix(b"\"") else {
        let end = text.iter().position(|byte| matches!(byte, b' ' | b'\t' | b'{'));
        return text.split_at(end.unwrap_or(text.len()));
    };
    let mut is_escaped = false;
    let end = quoted.iter().position(|byte| {
        let is_end = *byte == b'"' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        is_end
    });
    let (word, rest) = quoted.split_at(end.unwrap_or(quoted.len()));
    (word, rest.get(1..).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn joined(inputs: &[&str], reserved: &[&str]) -> String {
        let mut body = Body::default();
        for input in inputs {
            body.append("file", input.as_bytes(), reserved).unwrap();
        }
        String::from_utf8(body.text).unwrap()
    }

    #[test]
    fn only_repeated_headers_are_blanked() {
        let first = "# HELP \"a b\" One.\n# TYPE \"a b\" gauge\n# TYPE c gauge\n";
        let second =
            "#HELP \"a b\" Two.\n# TYPE \"a b\"  gauge\n# TYPE \"a c\" gauge\n# TYPE c counter\n";
        let expected = format!("{first}\n\n# TYPE \"a c\" gauge\n# TYPE c counter\n");
        assert_eq!(joined(&[first, second], &[]), expected);
    }

    #[test]
    fn reserved_metrics_are_blanked_in_every_spelling() {
        let input = "# TYPE up counter\nup 1\n up{a=\"b\"} 1\n{\"up\"} 1\nupper 1\n";
        assert_eq!(joined(&[input], &["up"]), "\n\n\n\nupper 1\n");
    }

    #[test]
    fn the_limit_applies_to_all_inputs_together() {
        let mut body = Body { text: vec![0; JOB_INPUT_BYTES_MAX - 4], ..Body::default() };
        let error = body.append("file", &b"a 12\n"[..], &[]).unwrap_err().to_string();
        assert!(error.starts_with("file: the input exceeds 64 MiB"), "{error}");
        body.append("file", &b"a 1\n"[..], &[]).unwrap();
    }
}
