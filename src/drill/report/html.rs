//! The report as a self-contained HTML page.

use askama::Template;

use super::super::rounds::DrillRecord;
use super::super::settings::Settings;
use super::super::stats::format_ms;
use super::detection::detection_rows;
use super::{Report, svg};
use crate::time::clock::timestamp;

#[derive(Template)]
#[template(path = "drill.html")]
struct Page<'a> {
    report: &'a Report,
    record: &'a DrillRecord,
    settings: &'a Settings,
}

impl Report {
    /// Renders the HTML report.
    pub(in super::super) fn html(&self) -> String {
        Page { report: self, record: &self.record, settings: &self.settings }.to_string()
    }
}
