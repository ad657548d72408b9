//! The list of jobs, with what each costs.

use super::listing::Listing;
use super::room::{Room, shortened};
use super::scene::{Content, Scene};
use super::search::Search;
use super::shown::{Labels, count, label, link, size, totals};
use crate::group::JobUsage;
use crate::http::answer::error::ApiError;
use crate::http::handlers::usage::JOB_ORDERS;

#[derive(askama::Template)]
#[template(path = "page/jobs.html")]
struct Jobs<'a> {
    totals: String,
    listing: Listing<'a>,
    rows: Vec<Row>,
}

struct Row {
    name: Labels,
    link: String,
    figures: [(&'static str, String); 5],
    /// Of all bytes stored.
    percent: u64,
}

pub(super) fn show(scene: &Scene<'_>) -> Result<Content, ApiError> {
    let (sort, figure) = scene.parameters.choice("sort", JOB_ORDERS)?;
    let mut listing = Listing::of(&scene.parameters, sort)?;
    let mut search = Search::of(listing.filter)?;
    let found = scene.view.jobs().filter(|job| search.finds_job(job.job())).collect();
    let mut room = Room::of_a_page();
    let row = |job: &JobUsage| {
        Some(Row {
            name: Labels::of(std::iter::once(("job", job.job())), &mut room),
            link: groups_of(job.job()),
            figures: [
                ("Groups", count(job.groups)),
                ("Series", count(job.series)),
                ("Pushes", count(job.pushes)),
                ("Refused", count(job.refused)),
                ("Size", size(job.bytes)),
            ],
            percent: job.bytes * 100 / scene.view.state_bytes().max(1),
        })
    };
    let rows = listing.rows(found, |job: &&JobUsage| figure(job), row);
    Content::of("Jobs", &Jobs { totals: totals(scene.view), listing, rows })
}

/// A name that is too long to be shown is searched by its beginning.
fn groups_of(job: &str) -> String {
    let short = shortened(job);
    let shown = label("job", &short);
    let beginning = shown.strip_suffix("\u{2026}\"").filter(|_| short != job);
    link([("filter", beginning.unwrap_or(&shown))])
}
