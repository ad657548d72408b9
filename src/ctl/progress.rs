//! Shows the current step of a long subcommand on standard error, if that is a terminal.

use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle, TermLike as _};

use super::args::Format;
use crate::os::status_line::StatusLine;
use crate::os::{escape, terminal};

/// The first step of a subcommand that calls replicas.
pub(super) const CONNECTING: &str = "Connecting to the cluster";

const REDRAWS_PER_SECOND: u8 = 10;
const TICK_INTERVAL: Duration = Duration::from_millis(100);
/// A narrower line omits the bar and the transfer rate, to leave space for the text.
const FULL_WIDTH_MIN: u16 = 60;

/// A progress indicator. It appears with the first step, and is erased on drop.
pub(super) struct Progress(ProgressBar);

impl Progress {
    /// An indicator that is hidden for `-o json`.
    pub(super) fn new(output: Format) -> Progress {
        Progress::shown_if(!output.json)
    }

    /// Like [`Self::new`], with a first [`Self::step`].
    pub(super) fn start(output: Format, text: &str) -> Progress {
        let progress = Progress::new(output);
        progress.step(text);
        progress
    }

    /// An indicator for a subcommand that has already written text to standard output. It is hidden if
    /// that is a pipe, because a reader such as `tee` may print the text at any time.
    pub(super) fn after_output(output: Format) -> Progress {
        Progress::shown_if(!output.json && !terminal::is_stdout_pipe())
    }

    pub(super) fn shown_if(condition: bool) -> Progress {
        let target = if condition && terminal::can_redraw_stderr() {
            ProgressDrawTarget::term_like_with_hz(Box::<StatusLine>::default(), REDRAWS_PER_SECOND)
        } else {
            ProgressDrawTarget::hidden()
        };
        Progress(ProgressBar::with_draw_target(None, target))
    }

    /// Begins a step that shows only its elapsed time.
    pub(super) fn step(&self, text: &str) {
        self.begin(text, "", "");
    }

    /// Begins a step that counts bytes, without a known total.
    pub(super) fn count_bytes(&self, text: &str) {
        self.begin(text, "{bytes} ({bytes_per_sec})", "{bytes}");
    }

    /// Begins a step that counts up to `total`.
    pub(super) fn count_to(&self, text: &str, total: usize) {
        self.0.set_length(total as u64);
        self.begin(text, "[{bar:20}] {human_pos}/{human_len}", "{percent}%");
    }

    pub(super) fn advance(&self, count: usize) {
        self.0.inc(count as u64);
    }

    /// `full` and `narrow` are the templates of the step's counters.
    fn begin(&self, text: &str, full: &str, narrow: &str) {
        if self.0.is_hidden() {
            return;
        }
        let counters = if StatusLine::default().width() < FULL_WIDTH_MIN { narrow } else { full };
        // The cursor covers the first column.
        let template = format!(" {{spinner}} {{wide_msg}} {counters} {{elapsed:>3}}");
        let Ok(style) = ProgressStyle::with_template(&template) else { return };
        self.0.disable_steady_tick();
        self.0.set_style(style.tick_chars(r"-\|/ ").progress_chars("=> "));
        self.0.set_message(escape::line(text).into_owned());
        self.0.reset();
        self.0.force_draw();
        // A thread redraws the line, because the subcommand may block on a disk.
        self.0.enable_steady_tick(TICK_INTERVAL);
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.0.disable_steady_tick();
        self.0.finish_and_clear();
    }
}
