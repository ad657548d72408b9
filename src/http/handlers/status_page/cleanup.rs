//! What a selector and an age would delete, and the button that does.

use super::group::Facts;
use super::room::Room;
use super::scene::{Content, Scene};
use super::shown::{count, counted, link};
use crate::group::Group;
use crate::http::answer::error::ApiError;
use crate::http::request::parameters::Parameters;
use crate::http::request::selection::{KEEP_SCHEDULED, OLDER_THAN, Scope, Wanted, is_scheduled};
use crate::limits::PAGE_ROWS_MAX;

#[derive(askama::Template)]
#[template(path = "page/cleanup.html")]
struct Cleanup<'a> {
    selector: &'a str,
    older_than: &'a str,
    keep_scheduled: bool,
    /// The query of the request that deletes.
    query: String,
    fault: Option<String>,
    found: String,
    /// How many of them `keep_scheduled` would keep, if any.
    scheduled: Option<String>,
    /// Each with whether it is one of those.
    rows: Vec<(Facts, bool)>,
    hidden: Option<String>,
}

pub(super) fn show(scene: &Scene<'_>) -> Result<Content, ApiError> {
    let fields =
        ["match", OLDER_THAN, KEEP_SCHEDULED].map(|name| (name, scene.parameters.text(name)));
    let filled = fields.iter().filter_map(|(name, text)| Some(((*name).into(), (*text)?.into())));
    let asked = Parameters(filled.collect());
    let selected = selected(scene, &asked);
    let [selector, older_than, _] = fields.map(|(_, text)| text.unwrap_or_default());
    let is_filled = !selector.is_empty() || !older_than.is_empty();
    let fault = selected.as_ref().err().filter(|_| is_filled).map(ApiError::text);
    let keep_scheduled = asked.switch(KEEP_SCHEDULED).unwrap_or_default();
    let is_scheduled = |group: &Group| is_scheduled(group, &scene.options.ttl);
    let (groups, mut room) = (selected.unwrap_or_default(), Room::of_a_page());
    let row = |group: &&Group| {
        let facts = room
            .is_left()
            .then(|| Facts::of(group, &mut room, scene.options.utf8_names, scene.now));
        Some((facts?, is_scheduled(group)))
    };
    let rows: Vec<_> = groups.iter().take(PAGE_ROWS_MAX).map_while(row).collect();
    let hidden = Some((groups.len() - rows.len()) as u64).filter(|more| *more > 0).map(count);
    let scheduled = groups.iter().filter(|group| is_scheduled(group)).count() as u64;
    let scheduled = (scheduled > 0).then(|| counted(scheduled, "group has", "groups have"));
    let (query, found) = (link(asked.0), counted(groups.len() as u64, "group", "groups"));
    let view = Cleanup {
        selector,
        older_than,
        keep_scheduled,
        query,
        fault,
        found,
        scheduled,
        rows,
        hidden,
    };
    Ok(Content { title: "Clean up".to_owned(), ..Content::of("Groups", &view)? })
}

fn selected<'a>(scene: &Scene<'a>, asked: &Parameters) -> Result<Vec<&'a Group>, ApiError> {
    let wanted = Wanted::of(asked)?;
    wanted.check_for_deletion()?;
    if let Some(error) = scene.clock_error.as_ref().filter(|_| wanted.older_than.is_some()) {
        return Err(error.clone());
    }
    let (rules, format) = (&scene.options.ttl, scene.log_format);
    Ok(wanted.find(Scope { view: scene.view, now: scene.now, rules, format })?.groups)
}
