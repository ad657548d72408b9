//! The documentation of one command, and its rendering as a man page.

use roff::{Inline, Roff, bold, roman};

/// A command or flag as it is typed, and its description.
pub(crate) type Entry = (String, String);

/// The content of a man page. Empty parts are omitted.
#[derive(Debug, Default)]
pub(crate) struct Manual {
    /// The subcommand, such as `ctl member add`; empty for the server.
    pub(crate) words: String,
    /// What follows the words in the synopsis.
    pub(crate) arguments: String,
    pub(crate) description: String,
    pub(crate) commands: Vec<Entry>,
    /// Operands and flags, under their headings.
    pub(crate) sections: Vec<(String, Vec<Entry>)>,
    /// Paragraphs as in `--help`. A line that ends with a colon is a heading, and indented lines keep
    /// their layout.
    pub(crate) footer: String,
}

impl Manual {
    /// The name that `man` finds the page by, such as `quorumgate-ctl-member-add`.
    pub(crate) fn name(&self) -> String {
        page_name(&self.words)
    }

    /// Renders the man page.
    pub(crate) fn man_page(&self) -> String {
        let name = self.name();
        let source = concat!("quorumgate ", env!("CARGO_PKG_VERSION"));
        let mut page = Roff::new();
        // No date, so that builds are reproducible, and no title, which long names would overlap.
        page.control("TH", [name.as_str(), "1", "\"\"", source, "\\&"]);
        // Hyphenation would break flags, and justification would spread lines with long ones.
        page.control("nh", []).control("ad", ["l"]);
        page.control("nr", ["HY", "0"]).control("ds", ["AD", "l"]);

        let clause = self.description.split(['\n', ':', '(']).next().unwrap_or_default();
        let summary = clause.split(". ").next().unwrap_or(clause).trim_end_matches(['.', ' ']);
        page.control("SH", ["NAME"]).text([roman(format!("{name} - {summary}"))]);
        let command = format!("quorumgate {}", self.words);
        page.control("SH", ["SYNOPSIS"]);
        page.text([bold(command.trim_end()), roman(format!(" {}", self.arguments))]);
        page.control("SH", ["DESCRIPTION"]);
        paragraphs(&mut page, &self.description);
        list(&mut page, "COMMANDS", &self.commands);
        for (heading, entries) in &self.sections {
            list(&mut page, &heading.to_uppercase(), entries);
        }
        paragraphs(&mut page, &self.footer);
        page.control("SH", ["SEE ALSO"]).text(self.related_pages());
        page.render()
    }

    /// References to the page of the parent command, and to those of the subcommands.
    fn related_pages(&self) -> Vec<Inline> {
        let parent = self.words.rsplit_once(' ').map_or("", |(parent, _)| parent);
        let parent = (!self.words.is_empty()).then_some(parent);
        let children = self.commands.iter().map(|(synopsis, _)| synopsis.as_str());
        let references = parent.into_iter().chain(children).map(page_name);
        references.flat_map(|name| [roman(", "), bold(name), roman("(1)")]).skip(1).collect()
    }
}

/// The page for a synopsis such as `ctl member add ADDRESS`. Operands are not part of its name.
fn page_name(synopsis: &str) -> String {
    let words = synopsis.split(' ').take_while(|word| word.starts_with(char::is_lowercase));
    std::iter::once("quorumgate").chain(words).collect::<Vec<_>>().join("-")
}

/// Appends a section with a tagged paragraph for each entry.
fn list(page: &mut Roff, heading: &str, entries: &[Entry]) {
    if !entries.is_empty() {
        page.control("SH", [heading]);
    }
    for (tag, text) in entries {
        page.control("TP", []).text([bold(tag.trim())]).text(prose(text));
    }
}

/// Appends text in the format of [`Manual::footer`].
fn paragraphs(page: &mut Roff, text: &str) {
    for paragraph in text.split("\n\n").filter(|paragraph| !paragraph.is_empty()) {
        let (heading, body) = paragraph.split_once(":\n").unwrap_or(("", paragraph));
        match heading {
            "" => page.control("PP", []),
            "Exit codes" => page.control("SH", ["EXIT STATUS"]),
            _ => page.control("SH", [heading.to_uppercase().as_str()]),
        };
        if body.starts_with(' ') {
            // Without the section's indentation, so that the lines fit in 80 columns.
            page.control("nf", []).control("in", ["0"]);
            for line in body.lines() {
                page.text([roman(line)]);
            }
            page.control("in", []).control("fi", []);
        } else {
            page.text(prose(body));
        }
    }
}

/// Converts a help text: what it has in backticks becomes bold.
fn prose(text: &str) -> Vec<Inline> {
    let parts = text.split('`').enumerate();
    parts.map(|(index, part)| if index % 2 == 1 { bold(part) } else { roman(part) }).collect()
}
