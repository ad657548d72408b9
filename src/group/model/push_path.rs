//! Where pushes to a group go.

use std::fmt::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::exposition::name::{Escaping, path_label_name};
use crate::group::model::key::{GroupingKey, JOB};

/// What no escaped name of a label has.
const FOREIGN: &AsciiSet = &NON_ALPHANUMERIC.remove(b'_');

impl GroupingKey {
    /// The path of the group's pushes and deletes, relative to the root. Everything is encoded, and a `=`
    /// at the end lets values be empty. Only with `utf8_names` are the names of labels unescaped when
    /// they arrive.
    pub fn push_path(&self, utf8_names: bool) -> String {
        let encoded = |value: &str| URL_SAFE_NO_PAD.encode(value);
        let mut path = format!("metrics/job@base64/{}=", encoded(self.job()));
        for (name, value) in self.labels().filter(|(name, _)| *name != JOB) {
            let name = if utf8_names {
                path_label_name(name)
            } else {
                Escaping::Values.escape_label(name)
            };
            let name = utf8_percent_encode(&name, FOREIGN);
            // Writing to a String cannot fail.
            let _ = write!(path, "/{name}@base64/{}=", encoded(value));
        }
        path
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(labels: &[(&str, &str)]) -> GroupingKey {
        GroupingKey::new(labels.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())))
    }

    #[test]
    fn names_groups_in_paths() {
        for (labels, utf8_names, expected) in [
            (&[("job", "foo")][..], true, "metrics/job@base64/Zm9v="),
            (&[("job", "a/b"), ("x", "")], true, "metrics/job@base64/YS9i=/x@base64/="),
            (&[("job", "a"), ("é", "/")], true, "metrics/job@base64/YQ=/U___e9_@base64/Lw="),
            // Upstream's escaping cannot hold this character, so it goes as it is.
            (
                &[("job", "a"), ("\u{100000}?", "/")],
                true,
                "metrics/job@base64/YQ=/%F4%80%80%80%3F@base64/Lw=",
            ),
            // Without the second escaping this would be the path of the group {job="a",x.y="/"}.
            (
                &[("job", "a"), ("U__x_2e_y", "/")],
                true,
                "metrics/job@base64/YQ=/U__U____x__2e__y@base64/Lw=",
            ),
            (
                &[("job", "a"), ("U__x_2e_y", "/")],
                false,
                "metrics/job@base64/YQ=/U__x_2e_y@base64/Lw=",
            ),
        ] {
            assert_eq!(key(labels).push_path(utf8_names), expected);
        }
    }
}
