//! The views that show nothing pushed: how the replica runs, and how to use the page.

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

pub(super) fn status(scene: &Scene<'_>) -> Result<Content, ApiError> {
    let options = scene.options;
    Content::of("Status", &Status { options, started: Moment::of(options.started, scene.now) })
}

pub(super) fn help(scene: &Scene<'_>) -> Result<Content, ApiError> {
    let scrape_path = scene.options.telemetry_path.trim_matches('/');
    Content::of("Help", &Help { base: &scene.base, scrape_path })
}
