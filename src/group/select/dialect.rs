//! Translates a regular expression from the syntax of Go, which Prometheus uses, to that of
//! `regex-syntax`.
//!
//! The two look alike but differ on patterns such as `[a&&b]`, `[[a]b]`, `a{2, 3}`, `\<` and `\w`.
//! Every construct that Go accepts keeps its Go meaning. Anything else passes through unchanged, for
//! the parser to accept or reject.

use super::error::ExpressionError::{self, Malformed, UnknownClass};

const DIGIT: &str = "0-9";
const SPACE: &str = r"\t\n\f\r\x20";
const WORD: &str = "0-9A-Za-z_";
const POSIX_CLASSES: [&str; 14] = [
    "alnum", "alpha", "ascii", "blank", "cntrl", "digit", "graph", "lower", "print", "punct",
    "space", "upper", "word", "xdigit",
];

/// Translates a Go pattern to an equivalent one for `regex-syntax`.
pub(super) fn translate(pattern: &str) -> Result<String, ExpressionError> {
    let mut translator = Translator { rest: pattern, out: String::new() };
    while let Some(next) = translator.next() {
        match next {
            '[' => translator.class()?,
            '\\' => translator.escape()?,
            '{' if !begins_count(translator.rest) => translator.literal('{'),
            // Go has no flag `x`, which changes the meaning of whitespace and `#` everywhere.
            '(' if sets_verbose_flag(translator.rest) => return Ok(pattern.to_owned()),
            other => translator.out.push(other),
        }
    }
    Ok(translator.out)
}

struct Translator<'a> {
    rest: &'a str,
    out: String,
}

impl<'a> Translator<'a> {
    fn next(&mut self) -> Option<char> {
        let mut chars = self.rest.chars();
        let next = chars.next();
        self.rest = chars.as_str();
        next
    }

    fn eat(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    /// Consumes up to and including `end`, or everything, and returns what came before it.
    fn until(&mut self, end: &str) -> &'a str {
        let (before, rest) = self.rest.split_once(end).unwrap_or((self.rest, ""));
        self.rest = rest;
        before
    }

    fn literal(&mut self, character: char) {
        regex_syntax::escape_into(character.encode_utf8(&mut [0; 4]), &mut self.out);
    }

    /// Translates what follows a backslash outside a class.
    fn escape(&mut self) -> Result<(), ExpressionError> {
        if self.eat("Q") {
            let quoted = self.until(r"\E");
            if quoted.is_empty() {
                return Err(Malformed(r"\Q is not followed by any text"));
            }
            regex_syntax::escape_into(quoted, &mut self.out);
        } else if self.eat("b") {
            self.out.push_str(r"(?-u:\b)");
        } else if self.eat("B") {
            self.out.push_str(r"(?-u:\B)");
        } else if !self.named_class()? {
            self.escaped_character()?;
        }
        Ok(())
    }

    /// After a backslash: translates a class such as `\d` or `\pL`, and returns whether there was one.
    fn named_class(&mut self) -> Result<bool, ExpressionError> {
        let Some(letter) = self.rest.chars().next().filter(|c| "dswpDSWP".contains(*c)) else {
            return Ok(false);
        };
        self.next();
        let negated = letter.is_ascii_uppercase();
        let ranges = match letter.to_ascii_lowercase() {
            'd' => DIGIT,
            's' => SPACE,
            'w' => WORD,
            _ => return self.unicode_class(negated).map(|()| true),
        };
        self.out.extend([if negated { "[^" } else { "[" }, ranges, "]"]);
        Ok(true)
    }

    fn unicode_class(&mut self, negated: bool) -> Result<(), ExpressionError> {
        let (negated, name) = if self.eat("{") {
            (negated != self.eat("^"), self.braced()?.to_owned())
        } else {
            (negated, self.next().ok_or(Malformed(r"\p needs the name of a class"))?.to_string())
        };
        self.out.extend([if negated { r"\P{" } else { r"\p{" }, &name, "}"]);
        Ok(())
    }

    /// After an opening brace: consumes and returns the text up to the closing one.
    fn braced(&mut self) -> Result<&'a str, ExpressionError> {
        self.rest.contains('}').then(|| self.until("}")).ok_or(Malformed("a { is not closed"))
    }

    /// Translates what follows a backslash that does not start a class.
    fn escaped_character(&mut self) -> Result<(), ExpressionError> {
        let octal = self.rest.bytes().take(3).take_while(|b| matches!(b, b'0'..=b'7')).count();
        // A single digit other than 0 would be a backreference, which the parser rejects.
        if octal > 1 || self.rest.starts_with('0') {
            let (digits, rest) = self.rest.split_at(octal);
            let code = u32::from_str_radix(digits, 8).ok().and_then(char::from_u32);
            self.rest = rest;
            self.literal(code.ok_or(Malformed("invalid octal escape"))?);
            return Ok(());
        }
        let next = self.next().ok_or(Malformed("a backslash is not followed by anything"))?;
        if next.is_ascii() && !next.is_ascii_alphanumeric() {
            self.literal(next);
            return Ok(());
        }
        self.out.extend(['\\', next]);
        let digits = match next {
            'x' => 2,
            'u' => 4,
            'U' => 8,
            _ => return Ok(()),
        };
        if self.eat("{") {
            let code = self.braced()?;
            self.out.extend(["{", code, "}"]);
        } else {
            let (code, rest) =
                self.rest.split_at_checked(digits).ok_or(Malformed("incomplete escape"))?;
            self.out.push_str(code);
            self.rest = rest;
        }
        Ok(())
    }

    /// Translates a class after its opening bracket. Go has neither nested classes nor set operators.
    fn class(&mut self) -> Result<(), ExpressionError> {
        let opening = if self.eat("^") { "[^" } else { "[" };
        self.out.push_str(opening);
        // A closing bracket in the first position is a member.
        self.class_item()?;
        while !self.eat("]") {
            self.class_item()?;
        }
        self.out.push(']');
        Ok(())
    }

    fn class_item(&mut self) -> Result<(), ExpressionError> {
        if let Some((name, rest)) = self.rest.strip_prefix("[:").and_then(|it| it.split_once(":]"))
        {
            if !POSIX_CLASSES.contains(&name.strip_prefix('^').unwrap_or(name)) {
                return Err(UnknownClass(name.to_owned()));
            }
            self.out.extend(["[:", name, ":]"]);
            self.rest = rest;
            return Ok(());
        }
        let before = self.rest;
        if self.eat(r"\") && self.named_class()? {
            return Ok(());
        }
        self.rest = before;
        self.class_character()?;
        if !self.rest.starts_with("-]") && self.eat("-") {
            self.out.push('-');
            self.class_character()?;
        }
        Ok(())
    }

    fn class_character(&mut self) -> Result<(), ExpressionError> {
        match self.next().ok_or(Malformed("unclosed character class"))? {
            '\\' => self.escaped_character()?,
            // The parser would read `[:` as the start of a POSIX class.
            ':' => self.out.push_str(r"\x3A"),
            other => self.literal(other),
        }
        Ok(())
    }
}

/// Whether Go reads the text after an opening brace as a repetition count, and not as a literal.
fn begins_count(rest: &str) -> bool {
    let is_number =
        |text: &str| text.bytes().all(|b| b.is_ascii_digit()) && (text == "0" || text >= "1");
    let Some((count, _)) = rest.split_once('}') else { return false };
    let (min, max) = count.split_once(',').unwrap_or((count, ""));
    is_number(min) && (max.is_empty() || is_number(max))
}

/// Whether the text after an opening parenthesis sets the flag `x`.
fn sets_verbose_flag(rest: &str) -> bool {
    let flags = rest.strip_prefix('?').unwrap_or_default().chars();
    flags.take_while(char::is_ascii_alphabetic).any(|flag| flag == 'x')
}
