//! Splits the command line into flags and values by the rules of kingpin, the Pushgateway's flag
//! library, which differ from those of Rust's usual parsers in most edge cases.
//!
//! A flag has two dashes and takes `=value` or the next argument; a switch takes neither, and has a
//! `--no-` form. `--` ends the flags. `@file` expands to the lines of that file. The first syntax
//! error is reported; values are validated only after the entire command line has been split.

use std::collections::VecDeque;

use super::error::Error;
use super::suggest::did_you_mean;
use super::table::{FLAGS, Flag};

/// One flag from the command line.
pub(super) enum ParsedFlag {
    /// `-h`, `--help`, `--help-long`.
    Help,
    /// `--help-man`.
    ManPage,
    /// `--version`.
    Version,
    /// Any other flag, with its value; `true` or `false` for a switch.
    Flag(&'static Flag, String),
}

enum Token {
    Long(String),
    Short(String),
    Arg(String),
    End,
}

/// Maximum number of `@file` expansions, so that a file that includes itself cannot loop.
const FILES_MAX: usize = 16;

/// The tokenizer over the remaining arguments.
struct Tokens {
    args: VecDeque<String>,
    /// The text after the `=` of the previous flag.
    attached: Option<String>,
    /// Set after `--`.
    args_only: bool,
    files_expanded: usize,
}

impl Tokens {
    fn next(&mut self) -> Result<Token, Error> {
        if let Some(value) = self.attached.take() {
            return Ok(Token::Arg(value));
        }
        let Some(arg) = self.args.pop_front() else {
            return Ok(Token::End);
        };
        if self.args_only {
            return Ok(Token::Arg(arg));
        }
        if arg == "--" {
            self.args_only = true;
            return self.next();
        }
        if let Some(long) = arg.strip_prefix("--") {
            let (name, value) = long.split_once('=').unzip();
            self.attached = value.map(str::to_owned);
            return Ok(Token::Long(name.unwrap_or(long).to_owned()));
        }
        if let Some(short) = arg.strip_prefix('-') {
            let mut letters = short.chars();
            let first = letters.next();
            if !letters.as_str().is_empty() {
                self.args.push_front(format!("-{}", letters.as_str()));
            }
            return Ok(Token::Short(first.map(String::from).unwrap_or_default()));
        }
        match arg.strip_prefix('@') {
            Some(path) => {
                self.expand(path)?;
                self.next()
            }
            None => Ok(Token::Arg(arg)),
        }
    }

    /// Prepends the lines of a file to the remaining arguments, skipping blank lines and comments.
    fn expand(&mut self, path: &str) -> Result<(), Error> {
        self.files_expanded += 1;
        if self.files_expanded > FILES_MAX {
            return Err(Error::TooManyFiles(FILES_MAX));
        }
        let text =
            std::fs::read_to_string(path).map_err(|why| Error::ArgumentsFile(path.into(), why))?;
        let is_argument = |line: &&str| !line.is_empty() && !line.starts_with('#');
        for line in text.lines().filter(is_argument).rev() {
            self.args.push_front(line.to_owned());
        }
        Ok(())
    }
}

/// Splits the command line, without the program name, into flags.
pub(super) fn split(args: VecDeque<String>) -> Result<Vec<ParsedFlag>, Error> {
    let mut tokens = Tokens { args, attached: None, args_only: false, files_expanded: 0 };
    let mut parsed = Vec::new();
    loop {
        match tokens.next()? {
            Token::End => return Ok(parsed),
            Token::Arg(text) => return Err(Error::Unexpected(text)),
            Token::Short(name) if name == "h" => parsed.push(ParsedFlag::Help),
            Token::Short(letter) => {
                // A long flag with one dash: the tokenizer has put back its other letters.
                let rest = tokens.args.front().and_then(|rest| rest.strip_prefix('-'));
                let rest = rest.and_then(|rest| rest.split('=').next());
                let rest = rest.filter(|rest| !rest.starts_with('-')).unwrap_or_default();
                let hint = did_you_mean(&format!("{letter}{rest}"));
                return Err(Error::UnknownShortFlag { letter, hint });
            }
            Token::Long(name) => parsed.push(match name.as_str() {
                "help" | "help-long" => ParsedFlag::Help,
                "help-man" => ParsedFlag::ManPage,
                "version" => ParsedFlag::Version,
                name => parse_flag(name, &mut tokens)?,
            }),
        }
    }
}

/// Looks up a long flag by name and consumes its value, if it takes one.
fn parse_flag(name: &str, tokens: &mut Tokens) -> Result<ParsedFlag, Error> {
    let unknown = |hint| Error::UnknownLongFlag { name: name.to_owned(), hint };
    let find = |name: &str| FLAGS.iter().find(|flag| flag.name == name);
    let flag = find(name).or_else(|| find(name.strip_prefix("no-")?));
    let flag = flag.ok_or_else(|| unknown(did_you_mean(name)))?;
    let negated = flag.name != name;
    if flag.is_switch() {
        return Ok(ParsedFlag::Flag(flag, (!negated).to_string()));
    }
    if negated {
        return Err(unknown(String::new()));
    }
    match tokens.next()? {
        Token::Arg(value) => Ok(ParsedFlag::Flag(flag, value)),
        _ => Err(Error::MissingValue(flag.name)),
    }
}
