//! What the files of a drill say while it has no result, so that an earlier verdict is not taken for its
//! own.

use askama::Template;
use serde_json::json;

use super::settings::Settings;
use crate::ctl::{is_output, table};
use crate::time::clock::UnixNanos;

#[derive(Template)]
#[template(path = "drill_not_run.html")]
struct Page<'a> {
    why: &'a str,
}

/// Has the files that are there say why.
pub(super) fn write(settings: &Settings, begun: UnixNanos, why: &str) {
    let document = table::json(&json!({
        "format": 1,
        "begun": begun.as_seconds(),
        "not_run": true,
        "verdict": { "pass": false, "reasons": [why] },
    }));
    let page = Page { why }.render().unwrap_or_default();
    for (path, text) in [(&settings.json, document), (&settings.html, page)] {
        // A pipe keeps nothing of yesterday, and is to get one document.
        if let Some(path) = path.as_ref().filter(|path| !is_output(path) && path.is_file()) {
            // The exit code tells as well, and a report that cannot be written says so.
            let _unwritten = std::fs::write(path, text);
        }
    }
}
