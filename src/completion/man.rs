//! `quorumgate man DIR`: writes the man pages of the server and of every subcommand.

use std::path::Path;

use crate::cli::manual::Manual;
use crate::ctl::{Answer, help};
use crate::{cli, drill};

/// The documentation of this command.
pub(super) fn manual() -> Manual {
    Manual {
        words: "man",
        arguments: "DIR".to_owned(),
        description: "Write the man pages of the server and of every subcommand to DIR. \
                      The directory is created if it is missing, and existing pages are replaced.",
        examples: help::examples(&["man /usr/local/share/man/man1"]),
        ..Manual::default()
    }
}

/// Writes one file for each page.
pub(super) fn write_pages(dir: &Path) -> Answer {
    let mut manuals = vec![cli::server_manual(), drill::manual(), super::manual(), manual()];
    manuals.extend(help::manuals());
    let written = std::fs::create_dir_all(dir).and_then(|()| {
        manuals.iter().try_for_each(|manual| {
            std::fs::write(dir.join(manual.name() + ".1"), manual.man_page())
        })
    });
    match written {
        Ok(()) => Answer::default(),
        Err(err) => {
            Answer::error(1, &format!("cannot write man pages to {}: {err}", dir.display()))
        }
    }
}
