//! What a selector and an age would delete, and the button that does.

use super::group::Facts;
use super::room::Room;
use super::scene::{Content, Scene};
use super::shown::{count, counted, link};
use crate::group::Group;
use crate::http::answer::error::ApiError;
use crate::http::request::parameters::Parameters;
use crate::http::request::selection::{OLDER_THAN, Wanted, find};
use crate::limits::PAGE_ROWS_MAX;

#[derive(askama::Template)]
#[template(path = "page/cleanup.html")]
struct Cleanup<'a> {
    selector: &'a str,
    older_than: &'a str,
    /// The query of the request that deletes.
    query: String,
    fault: Option<String>,
    found: String,
    rows: Vec<Facts>,
    hidden: Option<String>,
}

pub(super) fn show(scene: &Scene<'_>) -> Result<Content, ApiError> {
    let fields = ["match", OLDER_THAN].map(|name| (name, scene.parameters.text(name)));
    let filled = fields.iter().filter_map(|(name, text)| Some(((*name).into(), (*text)?.into())));
    let asked = Parameters(filled.collect());
    let selected = selected(scene, &asked);
    let fault = selected.as_ref().err().filter(|_| !asked.0.is_empty()).map(ApiError::text);
    let (groups, mut room) = (selected.unwrap_or_default(), Room::of_a_page());
    let row = |group: &&Group| {
        room.is_left().then(|| Facts::of(group, &mut room, scene.options.utf8_names, scene.now))
    };
    let rows: Vec<_> = groups.iter().take(PAGE_ROWS_MAX).map_while(row).collect();
    let hidden = Some((groups.len() - rows.len()) as u64).filter(|more| *more > 0).map(count);
    let [selector, older_than] = fields.map(|(_, text)| text.unwrap_or_default());
    let (query, found) = (link(asked.0), counted(groups.len() as u64, "group", "groups"));
    let view = Cleanup { selector, older_than, query, fault, found, rows, hidden };
    Ok(Content { title: "Clean up".to_owned(), ..Content::of("Groups", &view)? })
}

fn selected<'a>(scene: &Scene<'a>, asked: &Parameters) -> Result<Vec<&'a Group>, ApiError> {
    let wanted = Wanted::of(asked)?;
    wanted.check_for_deletion()?;
    find(scene.view, &wanted.at(scene.now))
}
