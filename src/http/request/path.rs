//! Parses the grouping key from the path of a push or delete.

use std::collections::BTreeMap;

use super::gobase64::{self, Corrupt};
use crate::exposition::goquote::quote;
use crate::exposition::name;
use crate::group::{GroupingKey, JOB, shorten};
use crate::http::response::error::{ApiError, ApiResult};
use crate::http::routing::{GroupPath, url};
use crate::limits::Limits;

const BASE64_SUFFIX: &[u8] = b"@base64";
/// Prometheus reserves label names with this prefix.
const RESERVED_PREFIX: &str = "__";
const UTF8_FLAG: &str = "--push.enable-utf8-names";
/// Longer names are truncated in a warning.
const NAME_BYTES_SHOWN: usize = 64;

/// The grouping labels of a path. Values are raw bytes: like the Pushgateway, a push checks them for
/// UTF-8 only after its body is parsed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PathLabels(BTreeMap<String, Vec<u8>>);

/// A grouping label whose value is not valid UTF-8.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct NotUtf8 {
    name: String,
    value: Vec<u8>,
}

impl NotUtf8 {
    /// The Pushgateway's error message, which blames the first metric of the push.
    pub(crate) fn reason(&self, metric_name: &str) -> String {
        let NotUtf8 { name, value } = self;
        let quoted_name = quote(name.as_bytes());
        let quoted_value = quote(value);
        format!(
            "collected metric {} {{ label:{{name:{quoted_name}  value:{quoted_value}}}}} has a label \
             named {quoted_name} whose value is not utf8: {quoted_value}",
            quote(metric_name.as_bytes()),
        )
    }
}

impl PathLabels {
    /// Parses job and labels. Reports the leftmost error, except that an empty job is checked last.
    pub(crate) fn parse(route: &GroupPath, utf8_names: bool) -> ApiResult<PathLabels> {
        let job = decoded_job(route)?;
        let mut labels = BTreeMap::new();
        for (name, value) in pairs(&route.labels)? {
            let (name, value) = decoded_label(name, value, utf8_names)?;
            labels.insert(name, value);
        }
        if job.is_empty() {
            return Err(ApiError::GroupingKey("job name is required".to_owned()));
        }
        labels.insert(JOB.to_owned(), job);
        Ok(PathLabels(labels))
    }

    /// Checks the number of labels, and the length of their names and values.
    pub(crate) fn check_limits(&self, limits: &Limits) -> ApiResult<()> {
        let labels_max = limits.labels_per_series;
        if self.0.len() > labels_max {
            return Err(ApiError::Labels(format!(
                "more than {labels_max} labels in the path (--limits.labels-per-series)"
            )));
        }
        for (name, value) in &self.0 {
            if name.len() > limits.name_bytes {
                return Err(too_long("name", name.len(), limits.name_bytes, "name-bytes"));
            }
            if value.len() > limits.label_value_bytes {
                let max = limits.label_value_bytes;
                return Err(too_long("value", value.len(), max, "label-value-bytes"));
            }
        }
        Ok(())
    }

    /// The warning for a label name that a client has escaped, if it is stored in that form.
    pub(crate) fn escaped_name(&self, utf8_names: bool) -> Option<String> {
        let is_escaped = |label: &&String| name::unescape_label_name(label) != label.as_str();
        let label =
            shorten(self.0.keys().filter(|_| !utf8_names).find(is_escaped)?, NAME_BYTES_SHOWN);
        Some(format!(
            "the label name {label} in the path is stored as it is; {UTF8_FLAG} would unescape it"
        ))
    }

    /// Converts to a grouping key. Fails if a value is not UTF-8.
    pub(crate) fn into_key(self) -> Result<GroupingKey, NotUtf8> {
        let mut labels = Vec::with_capacity(self.0.len());
        for (name, value) in self.0 {
            match String::from_utf8(value) {
                Ok(value) => labels.push((name, value)),
                Err(error) => return Err(NotUtf8 { name, value: error.into_bytes() }),
            }
        }
        Ok(GroupingKey::new(labels))
    }
}

fn too_long(what: &str, bytes: usize, bytes_max: usize, flag: &str) -> ApiError {
    ApiError::Labels(format!(
        "label {what} of {bytes} bytes in the path, {bytes_max} are allowed (--limits.{flag})"
    ))
}

/// Decodes only the job, without validating the rest of the path.
pub(crate) fn decoded_job(route: &GroupPath) -> ApiResult<Vec<u8>> {
    if !route.job_base64 {
        return Ok(route.job.clone());
    }
    gobase64::decode(&route.job).map_err(|Corrupt { at, decoded }| {
        let decoded = quote(&decoded);
        ApiError::GroupingKey(format!(
            "invalid base64 encoding in job name {decoded}: illegal base64 data at input byte {at}"
        ))
    })
}

/// The job of a path that has it in base64, for the log.
pub(crate) fn base64_job(raw_path: &str) -> Option<String> {
    let path = url::decode_path(raw_path)?;
    let mut from_job = path.split(|byte| *byte == b'/').skip_while(|it| *it != b"job@base64");
    String::from_utf8(gobase64::decode(from_job.nth(1)?).ok()?).ok()
}

/// A label's name and value as they appear in the path.
type Pair<'a> = (&'a [u8], &'a [u8]);

/// Splits the labels into names and values, in path order.
fn pairs(labels: &[u8]) -> ApiResult<Vec<Pair<'_>>> {
    let Some(text) = labels.strip_prefix(b"/").filter(|text| !text.is_empty()) else {
        return Ok(Vec::new());
    };
    let mut components = text.split(|&byte| byte == b'/');
    let mut pairs = Vec::new();
    while let Some(name) = components.next() {
        let Some(value) = components.next() else {
            let quoted = quote(labels);
            let text = format!(
                "odd number of components in label string {quoted}\ncause: {}",
                odd_components_hint(&pairs, name)
            );
            return Err(ApiError::GroupingKey(text));
        };
        pairs.push((name, value));
    }
    Ok(pairs)
}

/// A hint for a path with an odd number of components; `rest` is the unpaired one.
fn odd_components_hint(pairs: &[Pair<'_>], rest: &[u8]) -> String {
    if rest.is_empty() {
        return "the path ends with a slash; leave it out".to_owned();
    }
    let label =
        pairs.last().map_or_else(|| Some(JOB.to_owned()), |(name, _)| label_name(name, false));
    format!(
        "a label has no value, or a value contains a slash (even as %2F) and must be sent as \
                 {}@base64/...; curl -T adds the name of its file to a URL that ends with a slash",
        label.as_deref().unwrap_or("LABEL")
    )
}

fn decoded_label(raw_name: &[u8], value: &[u8], utf8_names: bool) -> ApiResult<(String, Vec<u8>)> {
    let stripped = raw_name.strip_suffix(BASE64_SUFFIX);
    let escaped_name = stripped.unwrap_or(raw_name);
    let Some(name) = label_name(escaped_name, utf8_names) else {
        let quoted = quote(escaped_name);
        let cause = label_name(escaped_name, true).map(|_| {
            format!(
                "\ncause: a label name has only a-z, A-Z, 0-9 and _, and starts with no digit; \
                 {UTF8_FLAG} allows others"
            )
        });
        let cause = cause.unwrap_or_default();
        return Err(ApiError::GroupingKey(format!("improper label name {quoted}{cause}")));
    };
    if stripped.is_none() {
        return Ok((name, value.to_vec()));
    }
    match gobase64::decode(value) {
        Ok(decoded) => Ok((name, decoded)),
        Err(Corrupt { at, .. }) => {
            let escaped_name = String::from_utf8_lossy(escaped_name);
            let quoted = quote(value);
            Err(ApiError::GroupingKey(format!(
                "invalid base64 encoding for label {escaped_name}={quoted}: \
                 illegal base64 data at input byte {at}"
            )))
        }
    }
}

/// Unescapes a label name from a path. Returns `None` if it is invalid or reserved.
fn label_name(escaped: &[u8], utf8_names: bool) -> Option<String> {
    // Like the Pushgateway, check the prefix before unescaping, so an escaped name may have it.
    let escaped =
        std::str::from_utf8(escaped).ok().filter(|name| !name.starts_with(RESERVED_PREFIX))?;
    let unescaped = if utf8_names { name::unescape_label_name(escaped) } else { escaped.into() };
    name::is_label_name(&unescaped, utf8_names).then(|| unescaped.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::routing::PathKind;
    use proptest::prelude::*;

    fn parsed(path: &str, utf8_names: bool) -> Result<PathLabels, String> {
        let route = GroupPath::split("", None, path).unwrap();
        PathLabels::parse(&route, utf8_names)
            .map_err(|error| error.to_string().split("\ncause: ").take(1).collect())
    }

    type Expected<'a> = Result<&'a [(&'a str, &'a str)], &'a str>;

    fn check(utf8_names: bool, cases: &[(&str, Expected<'_>)]) {
        for (path, expected) in cases {
            let actual = parsed(path, utf8_names);
            let actual = actual.map(|labels| {
                let key = labels.into_key().unwrap();
                key.labels().map(|(n, v)| (n.to_owned(), v.to_owned())).collect::<Vec<_>>()
            });
            let expected = expected
                .map(|labels| labels.iter().map(|(n, v)| ((*n).into(), (*v).into())).collect())
                .map_err(str::to_owned);
            assert_eq!(actual, expected, "{path}");
        }
    }

    #[test]
    fn reads_grouping_keys() {
        check(
            false,
            &[
                ("/metrics/job/a", Ok(&[("job", "a")])),
                ("/metrics/job/a/", Ok(&[("job", "a")])),
                ("/metrics/job/a/b/c", Ok(&[("b", "c"), ("job", "a")])),
                ("/metrics/job/a/b/", Ok(&[("b", ""), ("job", "a")])),
                ("/metrics/job/x/a@base64/", Ok(&[("a", ""), ("job", "x")])),
                ("/metrics/job/x/a@base64/=/b/c", Ok(&[("a", ""), ("b", "c"), ("job", "x")])),
                ("/metrics/job/a/x/1/x/2", Ok(&[("job", "a"), ("x", "2")])),
                ("/metrics/job/a/job/b", Ok(&[("job", "a")])),
                ("/metrics/job/a/x/b%2Fc/d", Ok(&[("c", "d"), ("job", "a"), ("x", "b")])),
                ("/metrics/job/a+b", Ok(&[("job", "a+b")])),
                ("/metrics/job/x/y/y;z", Ok(&[("job", "x"), ("y", "y;z")])),
                ("/metrics/job/%20%0A%00", Ok(&[("job", " \n\0")])),
                ("/metrics/job@base64/Zm9v=", Ok(&[("job", "foo")])),
                ("/metrics/job%40base64/YQ", Ok(&[("job", "a")])),
                ("/metrics/job/a/p@base64/L3Zhci90bXA", Ok(&[("job", "a"), ("p", "/var/tmp")])),
                (
                    "/metrics/job/a/instance/h/le/1",
                    Ok(&[("instance", "h"), ("job", "a"), ("le", "1")]),
                ),
                ("/metrics/job/a/U__foo_2e_bar/v", Ok(&[("U__foo_2e_bar", "v"), ("job", "a")])),
            ],
        );
    }

    #[test]
    fn errors_use_the_pushgateways_texts() {
        check(
            false,
            &[
                ("/metrics/job/a/b", Err(r#"odd number of components in label string "/b""#)),
                ("/metrics/job/a/b/c/", Err(r#"odd number of components in label string "/b/c/""#)),
                ("/metrics/job/a%2Fb", Err(r#"odd number of components in label string "/b""#)),
                (
                    "/metrics/job@base64/=/odd",
                    Err(r#"odd number of components in label string "/odd""#),
                ),
                ("/metrics/job@base64/=", Err("job name is required")),
                ("/metrics/job@base64/=/__x/y", Err(r#"improper label name "__x""#)),
                ("/metrics/job/a/__name__/x", Err(r#"improper label name "__name__""#)),
                ("/metrics/job/a/x-y/z", Err(r#"improper label name "x-y""#)),
                ("/metrics/job/a/a:b/z", Err(r#"improper label name "a:b""#)),
                ("/metrics/job/a/1a/z", Err(r#"improper label name "1a""#)),
                ("/metrics/job/a/%C3%A9/z", Err("improper label name \"é\"")),
                ("/metrics/job/a/%FF/z", Err(r#"improper label name "\xff""#)),
                ("/metrics/job/x/a@base64@base64/YQ", Err(r#"improper label name "a@base64""#)),
                ("/metrics/job/x/@base64/YQ", Err(r#"improper label name """#)),
                (
                    "/metrics/job@base64/Z",
                    Err(
                        r#"invalid base64 encoding in job name "": illegal base64 data at input byte 0"#,
                    ),
                ),
                (
                    "/metrics/job@base64/Zm9vYm*/odd",
                    Err(
                        r#"invalid base64 encoding in job name "foo": illegal base64 data at input byte 6"#,
                    ),
                ),
                (
                    "/metrics/job/x/a@base64/Zm9vYm=9v/-/-",
                    Err(
                        r#"invalid base64 encoding for label a="Zm9vYm=9v": illegal base64 data at input byte 6"#,
                    ),
                ),
            ],
        );
    }

    #[test]
    fn accepts_utf8_names_when_enabled() {
        check(
            true,
            &[
                ("/metrics/job/a/U__foo_2e_bar/v", Ok(&[("foo.bar", "v"), ("job", "a")])),
                ("/metrics/job/a/U___55_____/v", Ok(&[("U__", "v"), ("job", "a")])),
                ("/metrics/job/a/U__a__b/v", Ok(&[("a_b", "v"), ("job", "a")])),
                ("/metrics/job/a/U__in_xxx_valid/v", Ok(&[("U__in_xxx_valid", "v"), ("job", "a")])),
                ("/metrics/job/a/foo.bar/v", Ok(&[("foo.bar", "v"), ("job", "a")])),
                ("/metrics/job/a/%C3%A9/v", Ok(&[("job", "a"), ("é", "v")])),
                ("/metrics/job/a/U__job/v", Ok(&[("job", "a")])),
                ("/metrics/job/a/U______name____/v", Ok(&[("__name__", "v"), ("job", "a")])),
                ("/metrics/job/a/U__/v", Err(r#"improper label name "U__""#)),
                ("/metrics/job/a/__a/v", Err(r#"improper label name "__a""#)),
                ("/metrics/job/a/%FF/v", Err(r#"improper label name "\xff""#)),
                ("/metrics/job/a/@base64/YQ", Err(r#"improper label name """#)),
            ],
        );
    }

    #[test]
    fn reports_values_that_are_not_utf8() {
        let labels = parsed("/metrics/job/a/x/%FF", false).unwrap();
        let not_utf8 = labels.into_key().unwrap_err();
        assert_eq!(
            not_utf8.reason("m"),
            r#"collected metric "m" { label:{name:"x"  value:"\xff"}} has a label named "x" whose value is not utf8: "\xff""#
        );
        assert!(parsed("/metrics/job@base64/_w", false).unwrap().into_key().is_err());
    }

    #[test]
    fn checks_label_limits() {
        let limits = Limits {
            labels_per_series: 3,
            name_bytes: 4,
            label_value_bytes: 5,
            ..Limits::default()
        };
        for (path, expected) in [
            ("/metrics/job/12345/abcd/1/b/2", Ok(())),
            (
                "/metrics/job/a/b/1/c/2/d/3",
                Err("more than 3 labels in the path (--limits.labels-per-series)"),
            ),
            (
                "/metrics/job/a/abcde/1",
                Err("label name of 5 bytes in the path, 4 are allowed (--limits.name-bytes)"),
            ),
            (
                "/metrics/job/123456",
                Err(
                    "label value of 6 bytes in the path, 5 are allowed (--limits.label-value-bytes)",
                ),
            ),
        ] {
            let checked = parsed(path, false).unwrap().check_limits(&limits);
            assert_eq!(checked.map_err(|error| error.to_string()), expected.map_err(str::to_owned));
        }
    }

    proptest! {
        #[test]
        fn never_panics(job: Vec<u8>, labels: Vec<u8>, job_base64: bool, utf8_names: bool) {
            let route = GroupPath {
                kind: PathKind::Ordinary,
                writer: Vec::new(),
                job_base64,
                job,
                labels,
            };
            drop(PathLabels::parse(&route, utf8_names).map(PathLabels::into_key));
        }
    }
}
