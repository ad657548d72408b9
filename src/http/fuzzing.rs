//! Entry points for fuzz targets: parsing of untrusted requests, and rendering of pushed data.

use std::sync::LazyLock;

use http::{Method, Uri};

use super::request::decode::{gzip, snappy};
use super::request::path::PathLabels;
use super::response::metric_json::AllGroups;
use super::routes;
use super::routing::{self, GroupPath, Miss, Paths};
use crate::exposition::{ParseRules, parse_text};
use crate::group::change::{Batch, Mutation};
use crate::group::sanitize::prepare_push;
use crate::group::{GroupStore, PushRules};
use crate::group::{GroupingKey, PushMode, RequestId, StateLimits, View};
use crate::instrument::peak_memory::measure;
use crate::settings::Settings;
use crate::time::clock::UnixNanos;

/// Small, so that the fuzzer reaches the limit.
const DECODED_BYTES_MAX: usize = 1 << 20;

/// The maximum expansion ratio of deflate.
const INFLATED_PER_BYTE: usize = 1032;
/// The fixed memory overhead of a decoder.
const DECODER_BYTES: usize = 256 << 10;
/// Memory allowed per path byte: a four-byte label becomes a map entry with two strings.
const KEY_PER_BYTE: usize = 64;
const KEY_BASE_BYTES: usize = 4 << 10;

const PREFIX: &str = "/prefix";
static PLAIN: LazyLock<Paths> = LazyLock::new(|| {
    routing::paths("", &routes::table(&Settings { enable_admin_api: true, ..Settings::default() }))
});
static PREFIXED: LazyLock<Paths> = LazyLock::new(|| {
    let settings = Settings {
        route_prefix: PREFIX.to_owned(),
        telemetry_path: "/scrape".to_owned(),
        add_default_job: Some("default".to_owned()),
        otlp_enable: true,
        ..Settings::default()
    };
    routing::paths(PREFIX, &routes::table(&settings))
});

/// Routes a request and parses its grouping key. The first byte selects options; the rest is the path.
pub(crate) fn path(data: &[u8], buttons: DeletePaths) {
    let Some((options, path)) = data.split_first() else { return };
    let Ok(path) = std::str::from_utf8(path) else { return };
    let (paths, prefix) = if options & 1 == 0 { (&PLAIN, "") } else { (&PREFIXED, PREFIX) };
    let method = if options & 4 == 0 { Method::PUT } else { Method::GET };
    if let Some(group) = GroupPath::split(prefix, (prefix == PREFIX).then_some("default"), path) {
        let utf8_names = options & 8 == 0;
        let read = || PathLabels::parse(&group, utf8_names).map(PathLabels::into_key);
        let (key, memory) = measure(read);
        let peak = memory.peak;
        let max = KEY_BASE_BYTES + KEY_PER_BYTE * path.len();
        assert!(peak <= max, "the key takes {peak} bytes, not {max}");
        if let Ok(Ok(key)) = key {
            assert!(!key.job().is_empty(), "a grouping key has a job");
            check_delete_buttons(&key, utf8_names, buttons);
        }
    }
    let miss = |target: &str| paths.miss(&method, &Uri::try_from(target).ok()?);
    if let Some(Miss::Redirect(_, location)) = miss(&format!("{path}?x=1")) {
        let is_valid = location.bytes().all(|byte| byte.is_ascii_graphic());
        assert!(is_valid, "the location is a valid header value");
        assert!(path.contains('#') || location.ends_with("?x=1"), "the query is preserved");
        if let Some(Miss::Redirect(_, next)) = miss(&location) {
            assert_ne!(next, location, "a redirect does not loop");
        }
    }
}

/// A store that has each metric type, under names that fuzz inputs are likely to use.
pub(crate) fn populated_store(hash_key: [u8; 16]) -> GroupStore {
    const BODIES: [(u8, &str, &str); 3] = [
        (101, "a", "# TYPE a counter\na{b=\"c\"} 1\nm 1\n"),
        (102, "stored", "# TYPE h histogram\nh_bucket{le=\"1\"} 1\nh_sum 1\nh_count 1\n"),
        (103, "stored/too", "# TYPE s summary\ns{quantile=\"0.5\"} 1\n# TYPE g gauge\ng 1\n"),
    ];
    let mutations = BODIES.map(|(id, job, body)| {
        let families = parse_text(body.as_bytes(), &ParseRules::UNLIMITED);
        let key = GroupingKey::new([("job".to_owned(), job.to_owned())]);
        let rules = PushRules { labels_max: usize::MAX, own: &[] };
        let change = prepare_push(key, PushMode::Replace, families.expect("it is valid"), &rules);
        Mutation::new(RequestId([id; 16]), change)
    });
    let mut store = GroupStore::new(hash_key);
    store.apply_entry(1, &Batch::new(UnixNanos(0), StateLimits::default(), mutations.into()));
    assert_eq!(store.view().series_count(), 11, "all pushes are stored");
    store
}

/// Checks that each delete button of the web UI addresses its own group.
fn check_delete_buttons(key: &GroupingKey, utf8_names: bool, buttons: DeletePaths) {
    let mut store = populated_store([0; 16]);
    let rules = PushRules { labels_max: usize::MAX, own: &[] };
    let change = prepare_push(key.clone(), PushMode::Merge, Vec::new(), &rules);
    let mutations = vec![Mutation::new(RequestId([0; 16]), change)];
    store.apply_entry(2, &Batch::new(UnixNanos(0), StateLimits::default(), mutations));
    let view = store.view();
    for (path, group) in buttons(&view, utf8_names).iter().zip(view.groups()) {
        let path = format!("/{path}");
        let miss = Uri::try_from(&path).ok().and_then(|uri| PLAIN.miss(&Method::DELETE, &uri));
        let named = GroupPath::split("", None, &path).filter(|_| miss.is_none());
        let named = named.and_then(|group| PathLabels::parse(&group, utf8_names).ok());
        let named = named.and_then(|labels| labels.into_key().ok());
        assert_eq!(named.as_ref(), Some(group.key()), "{path} names the group");
    }
}

/// Renders a state for the JSON API and the web UI.
pub(crate) fn render(view: &View, buttons: DeletePaths) {
    let json = crate::api::json::success(&AllGroups(view)).concat();
    assert!(std::str::from_utf8(&json).is_ok(), "the response is UTF-8");
    // Only tests parse the output; fuzz builds check the encoding alone.
    #[cfg(test)]
    assert!(serde_json::from_slice::<serde_json::Value>(&json).is_ok(), "the response is JSON");
    let paths = buttons(view, true);
    assert_eq!(paths.len() as u64, view.group_count());
}

/// Decodes a compressed body. The first byte chooses the encoding, the rest is the body.
pub(crate) fn body(data: &[u8]) {
    let Some((encoding, body)) = data.split_first() else { return };
    let mut reserve = |_| true;
    let is_gzip = encoding & 1 == 0;
    let decode = if is_gzip { gzip::decode } else { snappy::decode };
    let (decoded, memory) = measure(|| decode(body, DECODED_BYTES_MAX, &mut reserve));
    // The buffer doubles, and both copies exist during a reallocation.
    let longest = DECODED_BYTES_MAX.min(INFLATED_PER_BYTE * body.len());
    let peak = memory.peak;
    let max = DECODER_BYTES + 3 * longest;
    assert!(peak <= max, "decoding {} bytes takes {peak}, not {max}", body.len());
    assert!(decoded.as_ref().map_or(0, Vec::len) <= DECODED_BYTES_MAX, "the size limit holds");
    if is_gzip {
        let has_header = gzip::header_error(body).is_none();
        assert!(has_header || decoded.is_err(), "the check before routing agrees with the decoder");
    }
}

/// Renders the groups for the web UI, and returns the paths of their delete buttons.
type DeletePaths = fn(&View, bool) -> Vec<String>;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn targets_never_panic(data in proptest::collection::vec(any::<u8>(), 0..64)) {
            path(&data, crate::ui::delete_paths);
            body(&data);
        }

        #[test]
        fn paths_never_panic(options: u8, text in "/(prefix/)?(add/)?(metrics/(job(@base64)?/)?)?[a-zA-Z0-9/@%=._-]{0,40}") {
            path(&[&[options], text.as_bytes()].concat(), crate::ui::delete_paths);
        }
    }
}
