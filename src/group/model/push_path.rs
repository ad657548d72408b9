//! Builds the URL path for pushes to a group.

use std::fmt::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{GroupingKey, JOB};
use crate::exposition::name::{Escaping, path_label_name};

/// Characters to percent-encode: those that cannot occur in a legacy label name.
const NON_LEGACY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'_');

impl GroupingKey {
    /// The relative URL path for pushing to or deleting this group. Values are base64 with a trailing
    /// `=`, so that they may be empty. `utf8_names` is whether the server unescapes label names.
    pub(crate) fn push_path(&self, utf8_names: bool) -> String {
        let encoded = |value: &str| URL_SAFE_NO_PAD.encode(value);
        let mut path = format!("metrics/job@base64/{}=", encoded(self.job()));
        for (name, value) in self.labels().filter(|(name, _)| *name != JOB) {
            let name = if utf8_names {
                path_label_name(name)
            } else {
                Escaping::Values.escape_label(name)
            };
            let name = utf8_percent_encode(&name, NON_LEGACY);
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
    fn keys_are_encoded_as_paths() {
        for (labels, utf8_names, expected) in [
            (&[("job", "foo")][..], true, "metrics/job@base64/Zm9v="),
            (&[("job", "a/b"), ("x", "")], true, "metrics/job@base64/YS9i=/x@base64/="),
            (&[("job", "a"), ("é", "/")], true, "metrics/job@base64/YQ=/U___e9_@base64/Lw="),
            // The Pushgateway's escaping cannot represent this character, so it is percent-encoded.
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
