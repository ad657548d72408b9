//! The Status page (flags and build information) and the Help page.

use super::content::Content;
use super::display::RelativeTime;
use crate::http::options::Options;
use crate::http::page::PageContext;
use crate::http::response::error::ApiResult;

#[derive(askama::Template)]
#[template(path = "page/status.html")]
struct Status<'a> {
    options: &'a Options,
    shows_flags: bool,
    started: RelativeTime,
}

#[derive(askama::Template)]
#[template(path = "page/help.html")]
struct Help<'a> {
    base: &'a str,
    scrape_path: &'a str,
}

pub(super) fn status(page: &PageContext<'_>) -> ApiResult<Content> {
    let started = RelativeTime::new(page.options.started, page.now);
    Content::render(
        "Status",
        &Status { options: page.options, shows_flags: page.shows_all, started },
    )
}

pub(super) fn help(page: &PageContext<'_>) -> ApiResult<Content> {
    let scrape_path = page.options.settings.telemetry_path.trim_matches('/');
    Content::render("Help", &Help { base: &page.base, scrape_path })
}
