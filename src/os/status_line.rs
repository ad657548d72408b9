//! One line at the bottom of standard error that is redrawn in place, and erased before other output.
//!
//! indicatif's own terminal leaves the cursor in the last column. There, the echo of Ctrl-C moves it to
//! the next line, and the bar can no longer be erased. This one keeps the cursor in the first column.

use std::io::{self, Write as _};
use std::time::Duration;

use indicatif::TermLike;
use parking_lot::Mutex;

use super::terminal;

/// The width of a terminal that reports none, and the limit for wider ones.
const COLUMNS_MAX: u16 = 80;
/// How long an exiting process waits for a terminal that accepts no output.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

static SCREEN: Mutex<Screen> = Mutex::new(Screen { is_drawn: false, is_closed: false });

struct Screen {
    is_drawn: bool,
    is_closed: bool,
}

impl Screen {
    /// Replaces the line with `text`; an empty text erases it.
    fn draw(&mut self, text: &str) {
        if !self.is_closed && (self.is_drawn || !text.is_empty()) {
            self.is_drawn = !text.is_empty();
            // A terminal that has hung up must not fail the command.
            io::stderr().write_all(format!("\r{text}\x1b[K\r").as_bytes()).unwrap_or(());
        }
    }
}

/// Erases the line, and keeps it from being redrawn while `print` runs.
pub(crate) fn suspend(print: impl FnOnce()) {
    let mut screen = terminal::can_redraw_stderr().then(|| SCREEN.lock());
    if let Some(screen) = &mut screen {
        screen.draw("");
    }
    print();
}

/// Erases the line permanently. Call it before exiting on a signal.
pub(crate) fn close() {
    if let Some(mut screen) = SCREEN.try_lock_for(CLOSE_TIMEOUT) {
        screen.draw("");
        screen.is_closed = true;
    }
}

/// The status line as a draw target of indicatif.
#[derive(Debug, Default)]
pub(crate) struct StatusLine {
    /// The text for the next flush.
    pending: Mutex<String>,
}

impl TermLike for StatusLine {
    /// Excludes the last column, after which some terminals wrap.
    fn width(&self) -> u16 {
        let columns = rustix::termios::tcgetwinsize(io::stderr()).map_or(0, |size| size.ws_col);
        if columns == 0 { COLUMNS_MAX - 1 } else { columns.clamp(2, COLUMNS_MAX) - 1 }
    }

    /// With a single row, indicatif omits a line that would wrap.
    fn height(&self) -> u16 {
        1
    }

    fn write_str(&self, text: &str) -> io::Result<()> {
        self.pending.lock().push_str(text);
        Ok(())
    }

    fn write_line(&self, text: &str) -> io::Result<()> {
        self.write_str(text)
    }

    fn flush(&self) -> io::Result<()> {
        let text = std::mem::take(&mut *self.pending.lock());
        SCREEN.lock().draw(text.trim_end());
        Ok(())
    }

    // Each flush replaces the entire line, so the remaining operations have nothing to do.

    fn clear_line(&self) -> io::Result<()> {
        Ok(())
    }

    fn move_cursor_up(&self, _: usize) -> io::Result<()> {
        Ok(())
    }

    fn move_cursor_down(&self, _: usize) -> io::Result<()> {
        Ok(())
    }

    fn move_cursor_right(&self, _: usize) -> io::Result<()> {
        Ok(())
    }

    fn move_cursor_left(&self, _: usize) -> io::Result<()> {
        Ok(())
    }
}
