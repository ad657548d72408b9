//! `--web.cors.origin`: the origins whose pages may push.

use std::sync::Arc;

use http::HeaderValue;
use parking_lot::Mutex;

use crate::group::Selector;

/// Enough for a scheme, the longest DNS name and a port.
const ORIGIN_BYTES_MAX: usize = 300;
const EXAMPLE: &str = r"https://(shop|.+\.dev)\.example\.com";

type Predicate = dyn FnMut(&str) -> bool + Send;

#[derive(Clone)]
pub(crate) struct Origins(Arc<Mutex<Predicate>>);

impl Origins {
    pub(crate) fn new(pattern: &str) -> Result<Origins, String> {
        let matches = Selector::compile_regex(pattern).map_err(|why| {
            format!("invalid regular expression for --web.cors.origin: {why}; example: {EXAMPLE}")
        })?;
        let has_any = |parts: &[&str]| parts.iter().any(|part| pattern.contains(part));
        let lacks_scheme = !has_any(&["/", ".*", ".+"]);
        let has_path = pattern.replace("://", "").replace("[^/", "").contains('/');
        if lacks_scheme || has_path || pattern.ends_with(":443") || has_any(&["/*", ",http", " "]) {
            tracing::warn!(
                pattern,
                example = EXAMPLE,
                "--web.cors.origin may never match: it is one regular expression for SCHEME://HOST[:PORT]"
            );
        }
        Ok(Origins(Arc::new(Mutex::new(matches))))
    }

    pub(crate) fn allows(&self, origin: &HeaderValue) -> bool {
        origin.len() <= ORIGIN_BYTES_MAX && origin.to_str().is_ok_and(|text| self.0.lock()(text))
    }
}

impl std::fmt::Debug for Origins {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Origins").finish_non_exhaustive()
    }
}
