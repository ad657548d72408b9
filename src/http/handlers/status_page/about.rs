//! The Status page (flags and build information) and the Help page.

use super::scene::{Content, Scene};
use super::shown::Moment;
use crate::http::answer::error::ApiError;
use crate::http::options::Options;

#[derive(askama::Template)]
#[template(path = "page/status.html")]
struct Status<'a> {
    options: &'a Options,
    started: Moment,
}

#[derive(askama::Template)]
#[template(path = "page/help.html")]
struct Help<'a> {
    base: &'a str,
    scrape_path: &'a str,
}

pub(super) fn status(page: &Scene<'_>) -> Result<Content, ApiError> {
    let options = page.options;
    Content::of("Status", &Status { options, started: Moment::of(options.started, page.now) })
}

pub(super) fn help(page: &Scene<'_>) -> Result<Content, ApiError> {
    let scrape_path = page.options.telemetry_path.trim_matches('/');
    Content::of("Help", &Help { base: &page.base, scrape_path })
}
