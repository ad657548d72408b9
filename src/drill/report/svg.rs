//! The timeline of a round, as an SVG chart.
//!
//! Colours and fonts come from the page's CSS classes, so they follow its light or dark scheme.
//! The page draws it at two widths, because scaling one down to a phone makes its text
//! unreadable. Its CSS shows one of them, by its `class`.

use std::collections::BTreeSet;
use std::time::Duration;

use super::super::record::Outcome;
use super::super::round::{DrillRecord, Round};
use super::super::stats::{Gap, format_ms, to_f64};

/// The least distance between the ticks of an axis.
const TICK_SPACE: f64 = 55.0;
const LEFT: f64 = 48.0;
const RIGHT: f64 = 14.0;
/// The margin above the first band, for the event labels.
const TOP: f64 = 56.0;
/// The space above each band, for the name of the endpoint.
const TITLE: f64 = 22.0;
/// The height of a band.
const BAND: f64 = 104.0;
/// The margin below the last band, for the time axis.
const BOTTOM: f64 = 40.0;
/// The latency at the bottom of a band; `HIGH_MS` is at its top.
const LOW_MS: f64 = 0.3;
const HIGH_MS: f64 = 12_000.0;
/// At most one dot is drawn per grid cell of this size, to keep the file small.
const DOT_GRID: f64 = 1.5;
/// The grid cell size for the larger marks of failed and unknown pushes.
const MARK_GRID: f64 = 5.0;
const AXIS_LABEL: &str = r#"class="axis mid""#;

/// Escapes text for use in SVG.
fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

/// The layout of the timeline, which has one horizontal band per endpoint.
struct Layout<'a> {
    round: &'a Round,
    width: f64,
}

impl Layout<'_> {
    fn height(&self) -> f64 {
        TOP + band_top(self.round.endpoints) - band_top(0) + BOTTOM
    }

    fn x(&self, at: Duration) -> f64 {
        let end = self.round.end.as_secs_f64().max(0.001);
        LEFT + at.as_secs_f64() / end * (self.width - LEFT - RIGHT)
    }
}

/// The y coordinate of a band's upper edge.
fn band_top(at: usize) -> f64 {
    TOP + TITLE + to_f64(at) * (BAND + TITLE)
}

/// The y coordinate of a latency in a band, on a logarithmic scale.
fn latency_y(band: usize, latency: Duration) -> f64 {
    let share = (latency.as_secs_f64() * 1e3).clamp(LOW_MS, HIGH_MS) / LOW_MS;
    band_top(band) + BAND * (1.0 - share.log10() / (HIGH_MS / LOW_MS).log10())
}

/// Draws the timeline of a round: a band per endpoint, and a dot per push (x: start, y: latency).
pub(super) fn timeline(record: &DrillRecord, round: &Round, class: &str, width: f64) -> String {
    let layout = Layout { round, width };
    let height = layout.height();
    let mut svg = vec![format!(
        r#"<svg class="{class}" viewBox="0 0 {width} {height}" role="img" aria-label="timeline of round {}">"#,
        round.number
    )];
    for (band, endpoint) in record.endpoints.iter().enumerate() {
        let suffix = if round.down.contains(&band) { " (down)" } else { "" };
        draw_band(&mut svg, &layout, band, &format!("{}{suffix}  {endpoint}", record.name(band)));
    }
    draw_events(&mut svg, &layout);
    draw_time_axis(&mut svg, &layout);
    svg.join("\n") + "\n</svg>"
}

/// A `<text>` element. `attributes` is inserted as is, and `content` must be escaped already.
fn text(attributes: &str, x: f64, y: f64, content: &str) -> String {
    format!(r#"<text {attributes} x="{x:.1}" y="{y:.1}">{content}</text>"#)
}

fn draw_band(svg: &mut Vec<String>, layout: &Layout<'_>, band: usize, title: &str) {
    let top = band_top(band);
    let width = layout.width - LEFT - RIGHT;
    svg.push(text(r#"class="name""#, LEFT, top - 6.0, &escape(title)));
    svg.push(format!(
        r#"<rect class="band" x="{LEFT}" y="{top:.1}" width="{width:.1}" height="{BAND}"/>"#
    ));
    let grid = [(1, "1 ms"), (10, "10 ms"), (100, "100 ms"), (1000, "1 s"), (10_000, "10 s")];
    for (grid_ms, label) in grid {
        let y = latency_y(band, Duration::from_millis(grid_ms));
        svg.push(format!(r#"<path class="grid" d="M{LEFT} {y:.1}h{width}"/>"#));
        svg.push(text(r#"class="axis end""#, LEFT - 6.0, y + 3.5, label));
    }
    draw_scrapes(svg, layout, band);
    draw_pushes(svg, layout, band);
    // Last, so that slow pushes do not cover its label.
    draw_gap(svg, layout, band, layout.round.gap_at(band));
}

fn draw_gap(svg: &mut Vec<String>, layout: &Layout<'_>, band: usize, gap: Gap) {
    let (from, to, top) = (layout.x(gap.from), layout.x(gap.to), band_top(band));
    let width = (to - from).max(1.0);
    svg.push(format!(
        r#"<rect class="gap" x="{from:.1}" y="{top:.1}" width="{width:.1}" height="{BAND}"/>"#
    ));
    // Put the label beside a gap that is too narrow to contain it.
    let (class, x) = if width > 60.0 {
        ("gaplabel mid", f64::midpoint(from, to))
    } else if to > layout.width - 70.0 {
        ("gaplabel end", from - 5.0)
    } else {
        ("gaplabel", to + 5.0)
    };
    svg.push(text(&format!(r#"class="{class}""#), x, top + BAND - 12.0, &format_ms(gap.length())));
}

fn draw_scrapes(svg: &mut Vec<String>, layout: &Layout<'_>, band: usize) {
    let y = band_top(band) + BAND - 4.0;
    for scrape in layout.round.requests.scrapes.iter().filter(|scrape| scrape.endpoint == band) {
        let class = if scrape.succeeded && !scrape.is_stale { "scrape" } else { "scrape bad" };
        // A scrape may end after the round; clip it.
        let x = layout.x(scrape.due);
        let end = layout.x(scrape.ended.min(layout.round.end));
        let width = (end - x).max(1.5);
        svg.push(format!(
            r#"<rect class="{class}" x="{x:.1}" y="{y:.1}" width="{width:.1}" height="4"/>"#
        ));
    }
}

fn draw_pushes(svg: &mut Vec<String>, layout: &Layout<'_>, band: usize) {
    let mut drawn = BTreeSet::new();
    let mut dots = Vec::new();
    for push in layout.round.requests.pushes.iter().filter(|push| push.endpoint == band) {
        let x = layout.x(push.due);
        let y = latency_y(band, push.latency());
        // Formatting rounds the floats to a grid cell, and makes them usable as a set key.
        let grain = if push.is_acknowledged() { DOT_GRID } else { MARK_GRID };
        let cell = (format!("{:.0}", x / grain), format!("{:.0}", y / grain), push.outcome as u8);
        if !drawn.insert(cell) {
            continue;
        }
        match push.outcome {
            // A zero-length line with round caps is the shortest markup for a dot.
            Outcome::Acknowledged => dots.push(format!("M{x:.1} {y:.1}h0")),
            Outcome::Failed => {
                let (x, y) = (x - 3.0, y - 3.0);
                svg.push(format!(r#"<path class="failed" d="M{x:.1} {y:.1}l6 6m0 -6l-6 6"/>"#));
            }
            Outcome::Unknown => {
                svg.push(format!(r#"<circle class="unknown" cx="{x:.1}" cy="{y:.1}" r="3"/>"#));
            }
        }
    }
    svg.push(format!(r#"<path class="dots" d="{}"/>"#, dots.concat()));
}

fn draw_events(svg: &mut Vec<String>, layout: &Layout<'_>) {
    let round = layout.round;
    let bottom = layout.height() - BOTTOM;
    let is_healthy = round.verification.recovery_error.is_none();
    let events = [
        (Some(round.fault_at), "fault", 14.0),
        (round.signals_after_fault().next().map(|(_, event)| event.at), "fault detected", 26.0),
        (round.healed_at, "healing begins", 38.0),
        (is_healthy.then_some(round.recovered_at), "healthy again", 50.0),
    ];
    for (at, label, y) in events {
        let Some(x) = at.map(|at| layout.x(at)) else { continue };
        // Near the right edge, put the label to the left of the line.
        let (anchor, shift) = if x > layout.width - 120.0 { ("end", -4.0) } else { ("start", 4.0) };
        let begin = y - 9.0;
        svg.push(format!(r#"<path class="moment" d="M{x:.1} {begin}V{bottom:.1}"/>"#));
        svg.push(text(&format!(r#"class="label" text-anchor="{anchor}""#), x + shift, y, label));
    }
}

/// Draws the time axis, in seconds since the fault.
fn draw_time_axis(svg: &mut Vec<String>, layout: &Layout<'_>) {
    let round = layout.round;
    let mut steps = [1, 2, 5, 10, 30, 60, 300].map(Duration::from_secs).into_iter();
    let step = steps.find(|step| layout.x(*step) - LEFT >= TICK_SPACE);
    let step = step.unwrap_or(Duration::from_mins(10));
    let y = layout.height() - BOTTOM;
    let mut tick = |at: Duration, label: &str| {
        let x = layout.x(at);
        svg.push(format!(r#"<path class="tick" d="M{x:.1} {y:.1}v5"/>"#));
        svg.push(text(AXIS_LABEL, x, y + 17.0, label));
    };
    let offsets = || (0..u32::MAX).map(|count| step * count);
    for after in offsets().take_while(|after| round.fault_at + *after <= round.end) {
        tick(round.fault_at + after, &after.as_secs().to_string());
    }
    for before in offsets().skip(1).take_while(|before| *before <= round.fault_at) {
        tick(round.fault_at.saturating_sub(before), &format!("\u{2212}{}", before.as_secs()));
    }
    let middle = f64::midpoint(LEFT, layout.width - RIGHT);
    svg.push(text(AXIS_LABEL, middle, y + 33.0, "seconds since the fault"));
}
