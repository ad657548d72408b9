//! The paths that a route matches, exactly or nearly.

use super::url::encode_path;

/// A set of percent-decoded paths.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::http) enum Pattern {
    Exact(String),
    /// This path, which ends with a slash, and everything below it.
    Below(String),
    /// A job and labels after this path, which ends with a slash.
    Group(String),
}

impl Pattern {
    /// The fixed path with which every matching path starts.
    pub(in crate::http) fn root(&self) -> &str {
        let (Pattern::Exact(root) | Pattern::Below(root) | Pattern::Group(root)) = self;
        root
    }

    /// The same set in axum's syntax, percent-encoded.
    pub(super) fn axum_paths(&self) -> Vec<String> {
        let root = encode_path(self.root().as_bytes());
        let wildcard = format!("{root}{{*rest}}");
        match self {
            Pattern::Exact(_) => vec![root],
            Pattern::Below(_) => vec![root, wildcard],
            Pattern::Group(_) => vec![wildcard],
        }
    }

    pub(super) fn matches(&self, path: &[u8]) -> bool {
        path.strip_prefix(self.root().as_bytes()).is_some_and(|rest| match self {
            Pattern::Exact(_) => rest.is_empty(),
            Pattern::Below(_) => true,
            Pattern::Group(_) => !rest.is_empty(),
        })
    }

    /// Whether `path`, which does not match, is redirected to `toggled`: the same path with its
    /// trailing slash added or removed.
    pub(super) fn redirects_to(&self, path: &[u8], toggled: &[u8]) -> bool {
        // The Pushgateway redirects an empty job to a path that is then not found.
        let empty_job = matches!(self, Pattern::Group(root) if path == root.as_bytes())
            && path.ends_with(b"/job/");
        empty_job || self.matches(toggled)
    }

    /// The matching path that differs from `path` only in case, or in case and trailing slash.
    pub(super) fn matches_folded(&self, path: &[u8]) -> Option<Vec<u8>> {
        let root = self.root().as_bytes();
        let with_case_of_root = |path: &[u8]| {
            let (head, rest) = path.split_at_checked(root.len())?;
            let corrected = [root, rest].concat();
            (head.eq_ignore_ascii_case(root) && self.matches(&corrected)).then_some(corrected)
        };
        with_case_of_root(path).or_else(|| with_case_of_root(&toggled_slash(path)?))
    }
}

/// The path with its trailing slash added or removed; `None` for the root.
pub(super) fn toggled_slash(path: &[u8]) -> Option<Vec<u8>> {
    match path.strip_suffix(b"/") {
        Some(b"") => None,
        Some(bare) => Some(bare.to_vec()),
        None => Some([path, b"/"].concat()),
    }
}
