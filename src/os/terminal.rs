//! Detects a terminal, and escapes control characters on it, so that pushed names cannot inject escape
//! sequences.

use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use rustix::fs::{FileType, fstat};

use super::escape;

static IS_STDOUT_TERMINAL: AtomicBool = AtomicBool::new(false);
static CAN_REDRAW_STDERR: AtomicBool = AtomicBool::new(false);

/// Lets the tools show progress and summaries on those standard streams that are terminals.
pub(crate) fn detect() {
    let has_cursor =
        std::env::var_os("TERM").is_some_and(|term| !term.is_empty() && term != "dumb");
    IS_STDOUT_TERMINAL.store(io::stdout().is_terminal(), Relaxed);
    CAN_REDRAW_STDERR.store(has_cursor && io::stderr().is_terminal(), Relaxed);
}

pub(crate) fn is_stdout_terminal() -> bool {
    IS_STDOUT_TERMINAL.load(Relaxed)
}

/// Whether standard error is a terminal that can erase a line.
pub(crate) fn can_redraw_stderr() -> bool {
    CAN_REDRAW_STDERR.load(Relaxed)
}

pub(crate) fn is_stdout_pipe() -> bool {
    fstat(io::stdout()).is_ok_and(|stat| FileType::from_raw_mode(stat.st_mode) == FileType::Fifo)
}

/// Wraps `stream` so that control characters are escaped, if it is a terminal.
pub(crate) fn open(stream: impl Write + IsTerminal + 'static) -> Box<dyn Write> {
    if stream.is_terminal() { Box::new(EscapingWriter::new(stream)) } else { Box::new(stream) }
}

/// A writer that replaces control characters, except newline and tab, with visible text.
struct EscapingWriter<W> {
    stream: W,
    /// The start of a character, held back until the next write completes it.
    held: Vec<u8>,
}

impl<W> EscapingWriter<W> {
    fn new(stream: W) -> EscapingWriter<W> {
        EscapingWriter { stream, held: Vec::new() }
    }
}

impl<W: Write> Write for EscapingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let input = [&std::mem::take(&mut self.held), bytes].concat();
        let mut text = Vec::with_capacity(input.len());
        for chunk in input.utf8_chunks() {
            text.append(&mut self.held);
            for c in chunk.valid().chars() {
                match u8::try_from(c) {
                    Ok(byte @ (b'\n' | b'\t')) => text.push(byte),
                    Ok(byte @ (0x00..=0x1F | 0x7F)) => text.extend([b'^', byte ^ b'@']),
                    _ if escape::is_control(c) => write!(text, "<{:02X}>", u32::from(c))?,
                    _ => text.extend(c.encode_utf8(&mut [0; 4]).bytes()),
                }
            }
            self.held.extend(chunk.invalid());
        }
        self.stream.write_all(&text)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.write_all(&std::mem::take(&mut self.held))?;
        self.stream.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        for (input, expected) in [
            ("a\tb\n", "a\tb\n"),
            ("\u{1b}[2J\r\u{7f}\0", "^[[2J^M^?^@"),
            ("\u{9b}2J \u{a3} é 日本", "<9B>2J \u{a3} é 日本"),
            ("a\u{2028}\u{202e}b", "a<2028><202E>b"),
        ] {
            let mut at_once = EscapingWriter::new(Vec::new());
            at_once.write_all(input.as_bytes()).unwrap();
            let mut bytewise = EscapingWriter::new(Vec::new());
            input.bytes().for_each(|byte| bytewise.write_all(&[byte]).unwrap());
            for mut writer in [at_once, bytewise] {
                writer.flush().unwrap();
                assert_eq!(String::from_utf8(writer.stream).unwrap(), expected);
            }
        }
    }
}
