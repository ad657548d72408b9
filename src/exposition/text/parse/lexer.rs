//! The tokens of the text format.
//!
//! Each token is borrowed from the body unless escapes make that impossible.

use bumpalo::Bump;
use memchr::{memchr, memchr2, memchr3};

use crate::exposition::ParseError;
use crate::exposition::goquote::quote;

/// Why a line failed to parse.
#[derive(Debug)]
pub(super) enum LineError {
    /// The body ends within a line.
    UnexpectedEnd,
    /// A syntax error, without the line number.
    Message(Box<str>),
    /// The push exceeds a limit on series or buckets, or memory for it cannot be reserved.
    Limit(Box<ParseError>),
}

impl LineError {
    /// Converts to a `ParseError`, adding the line number to a syntax error.
    pub(super) fn in_line(self, line: usize) -> ParseError {
        let message = match self {
            LineError::UnexpectedEnd => "unexpected end of input stream".to_owned(),
            LineError::Message(message) => message.into(),
            LineError::Limit(error) => return *error,
        };
        ParseError::Syntax(format!("text format parsing error in line {line}: {message}"))
    }
}

impl From<String> for LineError {
    #[cold]
    fn from(message: String) -> LineError {
        LineError::Message(message.into())
    }
}

impl From<ParseError> for LineError {
    #[cold]
    fn from(error: ParseError) -> LineError {
        LineError::Limit(error.into())
    }
}

pub(super) type LineResult<T> = Result<T, LineError>;

/// The kind of a name. Unquoted, only a metric name may contain a colon.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NameKind {
    Metric,
    Label,
}

const WORD: u8 = 1;
const COLON: u8 = 2;
/// Stands for itself between quotes.
const QUOTED: u8 = 4;
const NOT_SPACE: u8 = 8;

/// The character classes of each byte.
#[expect(clippy::indexing_slicing, reason = "evaluated by the compiler")]
const CLASSES: [u8; 256] = {
    let mut classes = [0; 256];
    let mut byte = 0_u8;
    loop {
        if byte.is_ascii_alphanumeric() || byte == b'_' {
            classes[byte as usize] = WORD | QUOTED;
        } else if byte == b':' {
            classes[byte as usize] = COLON | QUOTED;
        } else if !matches!(byte, b'"' | b'\\' | b'\n') {
            classes[byte as usize] = QUOTED;
        }
        if !matches!(byte, b' ' | b'\t' | b'\n') {
            classes[byte as usize] |= NOT_SPACE;
        }
        if byte == u8::MAX {
            break classes;
        }
        byte += 1;
    }
};

fn class_of(byte: u8) -> u8 {
    CLASSES.get(usize::from(byte)).copied().unwrap_or_default()
}

/// A metric or label name, with quotes and escapes resolved.
#[derive(Debug, Clone, Copy)]
pub(super) struct Name<'a> {
    pub(super) bytes: &'a [u8],
    /// Whether the name was unquoted, and so is known to be in the legacy character set.
    pub(super) is_plain: bool,
}

/// The word that makes a comment describe a family.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Keyword {
    Help,
    Type,
}

/// What a backslash means before a character that has no escape sequence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum UnknownEscape {
    /// An error, as in the text format 0.0.4.
    Invalid,
    /// Itself, as in `OpenMetrics`.
    Literal,
}

/// A cursor over the body.
#[derive(Debug, Clone)]
pub(super) struct Lexer<'a> {
    rest: &'a [u8],
    texts: &'a Bump,
}

impl<'a> Lexer<'a> {
    pub(super) fn new(body: &'a [u8], texts: &'a Bump) -> Self {
        Lexer { rest: body, texts }
    }

    /// The byte under the cursor; `None` at the end of the body.
    pub(super) fn peek_or_end(&self) -> Option<u8> {
        self.rest.first().copied()
    }

    /// The byte under the cursor; an error at the end of the body.
    pub(super) fn peek(&self) -> LineResult<u8> {
        self.peek_or_end().ok_or(LineError::UnexpectedEnd)
    }

    /// The bytes that were consumed since the cursor was at `earlier`.
    pub(super) fn since(&self, earlier: &Lexer<'a>) -> &'a [u8] {
        earlier.rest.split_at(earlier.rest.len() - self.rest.len()).0
    }

    pub(super) fn bump(&mut self) {
        self.rest = self.rest.get(1..).unwrap_or_default();
    }

    /// Consumes `expected` if it is next.
    #[inline]
    pub(super) fn skip(&mut self, expected: &[u8]) -> bool {
        self.rest.strip_prefix(expected).map(|rest| self.rest = rest).is_some()
    }

    pub(super) fn skip_blanks(&mut self) {
        while let [b' ' | b'\t', rest @ ..] = self.rest {
            self.rest = rest;
        }
    }

    /// Consumes and returns the next `found` bytes. `None` means that the body ends mid-line.
    fn advance(&mut self, found: Option<usize>) -> LineResult<&'a [u8]> {
        let split = found.and_then(|at| self.rest.split_at_checked(at));
        let (token, rest) = split.ok_or(LineError::UnexpectedEnd)?;
        self.rest = rest;
        Ok(token)
    }

    /// Consumes and returns everything before the next space, tab or newline.
    #[inline(always)]
    pub(super) fn until_whitespace(&mut self) -> LineResult<&'a [u8]> {
        let token = self.take_class(NOT_SPACE);
        self.peek().map(|_| token)
    }

    /// Returns the rest of the line, and consumes its newline too.
    pub(super) fn rest_of_line(&mut self) -> LineResult<&'a [u8]> {
        let line = self.advance(memchr(b'\n', self.rest))?;
        self.bump();
        Ok(line)
    }

    /// Reads a HELP or TYPE line from after its `#` through its name. Consumes any other comment
    /// entirely, and returns `None`.
    #[inline(always)]
    pub(super) fn comment(&mut self) -> LineResult<Option<(Keyword, Name<'a>)>> {
        self.skip_blanks();
        let keyword = match self.rest.split_first_chunk() {
            Some((b"HELP", [b' ' | b'\t', ..])) => Keyword::Help,
            Some((b"TYPE", [b' ' | b'\t', ..])) => Keyword::Type,
            // `OpenMetrics` needs no newline here, and the line shows that the body is complete.
            None if self.rest == b"EOF" => return self.advance(Some("EOF".len())).map(|_| None),
            _ => return self.rest_of_line().map(|_| None),
        };
        self.advance(Some("HELP ".len()))?;
        self.skip_blanks();
        let name = self.name(NameKind::Metric)?;
        match self.peek()? {
            b'\n' => self.rest_of_line().map(|_| None),
            b' ' | b'\t' => Ok(Some((keyword, name))),
            _ => Err("invalid metric name in comment".to_owned().into()),
        }
    }

    /// Returns the rest of a `# HELP` line, unescaped.
    pub(super) fn help(&mut self, unknown: UnknownEscape) -> LineResult<&'a [u8]> {
        let mut help = self.advance(memchr2(b'\\', b'\n', self.rest))?;
        if self.peek()? == b'\\' {
            help = self.unescape(help, b'\n', unknown)?;
        }
        self.bump();
        Ok(help)
    }

    /// Consumes and returns everything before the next quote, backslash or newline.
    #[inline(always)]
    pub(super) fn quoted_text(&mut self) -> &'a [u8] {
        self.take_class(QUOTED)
    }

    /// Consumes and returns the leading bytes that have one of these bits in [`CLASSES`].
    #[inline(always)]
    fn take_class(&mut self, class: u8) -> &'a [u8] {
        let is_other = |byte: &u8| class_of(*byte) & class == 0;
        // Tokens are too short for a vectorized search, but an unrolled loop pays.
        let (chunks, tail) = self.rest.as_chunks::<8>();
        let mut chunks = chunks.iter().enumerate();
        let found = chunks.find_map(|(at, chunk)| Some(at * 8 + chunk.iter().position(is_other)?));
        let after = || tail.iter().skip_while(|byte| !is_other(byte)).count();
        let len = found.unwrap_or_else(|| self.rest.len() - after());
        let (token, rest) = self.rest.split_at(len);
        self.rest = rest;
        token
    }

    /// A label value whose opening quote has been consumed; consumes the closing one.
    #[inline(always)]
    pub(super) fn label_value(&mut self, unknown: UnknownEscape) -> LineResult<&'a [u8]> {
        let value = self.quoted_text();
        if self.skip(b"\"") {
            Ok(value)
        } else {
            self.rest_of_quotes(value, "label value", unknown)
        }
    }

    /// Continues a quoted text that begins with `first`, through its closing quote.
    #[cold]
    fn rest_of_quotes(
        &mut self,
        first: &[u8],
        what: &str,
        unknown: UnknownEscape,
    ) -> LineResult<&'a [u8]> {
        let text = self.unescape(first, b'"', unknown)?;
        if self.skip(b"\"") {
            return Ok(text);
        }
        Err(format!("{what} {} contains unescaped new-line", quote(text)).into())
    }

    /// Copies `first`, and the unescaped text from the cursor up to `end` or a newline.
    fn unescape(&mut self, first: &[u8], end: u8, unknown: UnknownEscape) -> LineResult<&'a [u8]> {
        let mut text = first.to_vec();
        loop {
            text.extend_from_slice(self.advance(memchr3(end, b'\\', b'\n', self.rest))?);
            if !self.skip(b"\\") {
                return Ok(self.texts.alloc_slice_copy(&text));
            }
            text.push(self.escape(unknown)?);
        }
    }

    /// Consumes the rest of an escape sequence after its backslash, and returns the unescaped byte.
    fn escape(&mut self, unknown: UnknownEscape) -> LineResult<u8> {
        let unescaped = match self.peek()? {
            byte @ (b'\\' | b'"') => byte,
            b'n' => b'\n',
            _ if unknown == UnknownEscape::Literal => return Ok(b'\\'),
            byte => return Err(format!("invalid escape sequence '\\{}'", char::from(byte)).into()),
        };
        self.bump();
        Ok(unescaped)
    }

    /// Reads a quoted or unquoted name; empty if no name starts at the cursor.
    #[inline(always)]
    pub(super) fn name(&mut self, kind: NameKind) -> LineResult<Name<'a>> {
        if self.peek()?.is_ascii_digit() {
            return Ok(Name { bytes: &[], is_plain: true });
        }
        let token = self.take_class(if kind == NameKind::Metric { WORD | COLON } else { WORD });
        if self.peek()? == b'"' {
            return Ok(Name { bytes: self.name_with_quotes(token, kind)?, is_plain: false });
        }
        Ok(Name { bytes: token, is_plain: true })
    }

    /// Reads a name from its quote on. As in the Pushgateway, a quote anywhere starts a quoted
    /// part, which ends the name: `a"b c"` is the name `ab c`.
    #[cold]
    fn name_with_quotes(&mut self, plain: &[u8], kind: NameKind) -> LineResult<&'a [u8]> {
        self.bump();
        let what = if kind == NameKind::Metric { "metric name" } else { "label name" };
        let name = self.rest_of_quotes(plain, what, UnknownEscape::Invalid)?;
        self.peek().map(|_| name)
    }
}
