//! Standard output, which may be a terminal: it would obey what somebody has put into a name or a text.

use std::io::{self, IsTerminal, Write};

/// The stream as it is, or on a terminal with its control characters shown instead of sent.
pub fn open(stream: impl Write + IsTerminal + 'static) -> Box<dyn Write> {
    if stream.is_terminal() { Box::new(Shown::on(stream)) } else { Box::new(stream) }
}

struct Shown<W> {
    stream: W,
    /// The byte that begins the control characters beyond ASCII, and others, is held back.
    held: bool,
}

const BEFORE_CONTROL: u8 = 0xC2;

impl<W> Shown<W> {
    fn on(stream: W) -> Shown<W> {
        Shown { stream, held: false }
    }
}

impl<W: Write> Write for Shown<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut text = Vec::with_capacity(bytes.len());
        for &byte in bytes {
            let held = std::mem::take(&mut self.held);
            match byte {
                0x80..=0x9F if held => {
                    text.extend(format!("<{byte:02X}>").bytes());
                    continue;
                }
                _ if held => text.push(BEFORE_CONTROL),
                _ => {}
            }
            match byte {
                b'\n' | b'\t' => text.push(byte),
                0x00..=0x1F => text.extend([b'^', byte + b'@']),
                0x7F => text.extend(b"^?"),
                BEFORE_CONTROL => self.held = true,
                _ => text.push(byte),
            }
        }
        self.stream.write_all(&text)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        if std::mem::take(&mut self.held) {
            self.stream.write_all(&[BEFORE_CONTROL])?;
        }
        self.stream.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_shown() {
        for (given, expected) in [
            ("a\tb\n", "a\tb\n"),
            ("\u{1b}[2J\r\u{7f}\0", "^[[2J^M^?^@"),
            ("\u{9b}2J \u{a3} é 日本", "<9B>2J \u{a3} é 日本"),
        ] {
            let mut whole = Shown::on(Vec::new());
            whole.write_all(given.as_bytes()).unwrap();
            let mut pieces = Shown::on(Vec::new());
            given.bytes().for_each(|byte| pieces.write_all(&[byte]).unwrap());
            for mut shown in [whole, pieces] {
                shown.flush().unwrap();
                assert_eq!(String::from_utf8(shown.stream).unwrap(), expected);
            }
        }
    }
}
