//! Runs a shell command on a pseudo-terminal, through `script`, and replays its output as a screen.

use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::support::process::{Process, WAIT_TIMEOUT, program, read_log};
use crate::support::wait_for_text;

const ERASE_TO_END: &str = "\x1b[K";

pub(crate) struct Terminal {
    script: Process,
    output: File,
    columns: usize,
}

impl Terminal {
    /// Runs `line` in `dir`. `$Q` is the binary.
    pub(crate) fn start(dir: &Path, columns: usize, line: &str) -> Terminal {
        let output = tempfile::tempfile().unwrap();
        let mut command = Command::new("script");
        command.args(["-qefc", &format!("stty cols {columns} rows 24; {line}"), "/dev/null"]);
        command.env("Q", program()).env("TERM", "xterm").env("SHELL", "/bin/sh").current_dir(dir);
        command.stdin(Stdio::piped()).stdout(output.try_clone().unwrap());
        Terminal { script: Process(command.spawn().unwrap()), output, columns }
    }

    /// Everything that was written to the terminal so far.
    pub(crate) fn raw(&self) -> String {
        read_log(&self.output)
    }

    pub(crate) fn until_shown(&self, part: &str) {
        wait_for_text(part, || self.raw());
    }

    pub(crate) fn press_ctrl_c(&mut self) {
        self.script.0.stdin.as_mut().unwrap().write_all(b"\x03").unwrap();
    }

    /// Waits for the command to exit with `code`, and returns the text that remains on the screen.
    pub(crate) fn finish(&mut self, code: i32) -> String {
        let status = self.script.wait(WAIT_TIMEOUT);
        assert_eq!(status.and_then(|status| status.code()), Some(code), "{:?}", self.raw());
        self.raw().split('\n').map(|line| self.replay(line)).collect::<Vec<_>>().join("\n")
    }

    /// Applies a line's carriage returns and erasures. Panics if a part that is overwritten later has
    /// wrapped, because a terminal would keep its first row.
    fn replay(&self, line: &str) -> String {
        let mut row: Vec<char> = Vec::new();
        for part in line.trim_end_matches('\r').split('\r') {
            assert!(row.len() < self.columns, "{line:?} exceeds {} columns", self.columns);
            let erased = part.strip_suffix(ERASE_TO_END);
            let mut text: Vec<char> = erased.unwrap_or(part).chars().collect();
            if erased.is_none() {
                text.extend(row.iter().skip(text.len()));
            }
            row = text;
        }
        row.into_iter().collect()
    }
}
