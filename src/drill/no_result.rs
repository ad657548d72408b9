//! Placeholders for the report files while a drill has no result, so that the verdict of an earlier
//! drill is not mistaken for this one's.

use askama::Template;
use serde_json::json;

use super::settings::Settings;
use crate::ctl::{is_stdout, table};
use crate::time::clock::UnixNanos;

#[derive(Template)]
#[template(path = "drill_not_run.html")]
struct Page<'a> {
    why: &'a str,
}

/// Overwrites the existing report files with a placeholder that gives the reason, `why`.
pub(super) fn write(settings: &Settings, start: UnixNanos, why: &str) {
    let document = table::json(&json!({
        "format": 1,
        "begun": start.as_seconds(),
        "not_run": true,
        "verdict": { "pass": false, "reasons": [why] },
    }));
    let page = Page { why }.to_string();
    for (path, text) in [(&settings.json, document), (&settings.html, page)] {
        // Skip pipes: they hold no old report, and must receive exactly one document.
        if let Some(path) = path.as_ref().filter(|path| !is_stdout(path) && path.is_file()) {
            // Ignore errors: the exit code is still right, and writing the real report is checked.
            let _unwritten = std::fs::write(path, text);
        }
    }
}
