//! Escapes control characters on a terminal, so that pushed names cannot inject escape sequences.

use std::io::{self, IsTerminal, Write};

/// Wraps `stream` so that control characters are escaped, if it is a terminal.
pub fn open(stream: impl Write + IsTerminal + 'static) -> Box<dyn Write> {
    if stream.is_terminal() { Box::new(EscapingWriter::new(stream)) } else { Box::new(stream) }
}

/// A writer that replaces control characters, except newline and tab, with visible text.
struct EscapingWriter<W> {
    stream: W,
    /// Whether a [`C1_LEAD_BYTE`] is held back until the next byte shows what it encodes.
    held: bool,
}

/// The first UTF-8 byte of the C1 control characters, and of some printable ones.
const C1_LEAD_BYTE: u8 = 0xC2;

impl<W> EscapingWriter<W> {
    fn new(stream: W) -> EscapingWriter<W> {
        EscapingWriter { stream, held: false }
    }
}

impl<W: Write> Write for EscapingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut text = Vec::with_capacity(bytes.len());
        for &byte in bytes {
            let held = std::mem::take(&mut self.held);
            match byte {
                0x80..=0x9F if held => {
                    text.extend(format!("<{byte:02X}>").bytes());
                    continue;
                }
                _ if held => text.push(C1_LEAD_BYTE),
                _ => {}
            }
            match byte {
                b'\n' | b'\t' => text.push(byte),
                0x00..=0x1F => text.extend([b'^', byte + b'@']),
                0x7F => text.extend(b"^?"),
                C1_LEAD_BYTE => self.held = true,
                _ => text.push(byte),
            }
        }
        self.stream.write_all(&text)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        if std::mem::take(&mut self.held) {
            self.stream.write_all(&[C1_LEAD_BYTE])?;
        }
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
