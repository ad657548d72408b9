//! Build information.
//!
//! All values are fixed at compile time, so replicas that run the same binary agree. Packagers may
//! set `QUORUMGATE_REVISION`, `QUORUMGATE_BRANCH`, `QUORUMGATE_BUILD_USER` and
//! `QUORUMGATE_BUILD_DATE` when compiling; all are optional.

use super::label_pairs;
use crate::pb::client::{Gauge, LabelPair, Metric, MetricFamily, MetricType};

/// The build info metric keeps the Pushgateway's name and help, which dashboards rely on.
pub(super) const FAMILY: &str = "pushgateway_build_info";
pub(super) const HELP: &str = "A metric with a constant '1' value labeled by version, revision, branch, goversion from which pushgateway was built, and the goos and goarch for the build.";

const UNKNOWN: &str = "unknown";

/// The version and origin of this binary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BuildInfo {
    /// The package's version.
    pub(crate) version: &'static str,
    /// The source revision, or `unknown`.
    pub(crate) revision: &'static str,
    /// The branch, or `unknown`.
    pub(crate) branch: &'static str,
    /// The user that built the binary, or `unknown`.
    pub(crate) build_user: &'static str,
    /// The build date, or `unknown`.
    pub(crate) build_date: &'static str,
    /// The compiler version, reported in place of the Pushgateway's Go version.
    pub(crate) compiler: &'static str,
    /// The operating system, as a `GOOS` value.
    pub(crate) os: &'static str,
    /// The CPU architecture, as a `GOARCH` value.
    pub(crate) arch: &'static str,
}

/// Returns `option`, or `fallback` if it is unset or empty.
const fn or(option: Option<&'static str>, fallback: &'static str) -> &'static str {
    match option {
        Some(value) if !value.is_empty() => value,
        _ => fallback,
    }
}

impl BuildInfo {
    /// The build information of the running binary.
    pub(crate) fn current() -> Self {
        BuildInfo {
            version: env!("CARGO_PKG_VERSION"),
            revision: or(option_env!("QUORUMGATE_REVISION"), UNKNOWN),
            branch: or(option_env!("QUORUMGATE_BRANCH"), UNKNOWN),
            build_user: or(option_env!("QUORUMGATE_BUILD_USER"), UNKNOWN),
            build_date: or(option_env!("QUORUMGATE_BUILD_DATE"), UNKNOWN),
            compiler: or(
                option_env!("QUORUMGATE_RUSTC"),
                concat!("rustc ", env!("CARGO_PKG_RUST_VERSION"), " or newer"),
            ),
            os: match std::env::consts::OS {
                "macos" => "darwin",
                os => os,
            },
            arch: match std::env::consts::ARCH {
                "x86_64" => "amd64",
                "aarch64" => "arm64",
                "x86" => "386",
                "powerpc64" => "ppc64",
                "loongarch64" => "loong64",
                arch => arch,
            },
        }
    }

    /// The `build_information` object of `/api/v1/status`, with the Pushgateway's keys, sorted.
    pub(crate) fn api_fields(&self) -> [(&'static str, &'static str); 6] {
        [
            ("branch", self.branch),
            ("buildDate", self.build_date),
            ("buildUser", self.build_user),
            ("goVersion", self.compiler),
            ("revision", self.revision),
            ("version", self.version),
        ]
    }

    /// The text of `--version`.
    pub(crate) fn version_text(&self) -> String {
        let BuildInfo { version, revision, branch, build_user, build_date, compiler, os, arch } =
            self;
        format!(
            "quorumgate, version {version} (branch: {branch}, revision: {revision})\n  \
             build user:       {build_user}\n  build date:       {build_date}\n  \
             compiler:         {compiler}\n  platform:         {os}/{arch}\n"
        )
    }

    /// The `pushgateway_build_info` family, identical on all replicas that run the same binary.
    pub(crate) fn family(&self) -> MetricFamily {
        let gauge = Some(Gauge { value: Some(1.0) });
        MetricFamily {
            name: Some(FAMILY.to_owned()),
            help: Some(HELP.to_owned()),
            r#type: Some(MetricType::Gauge.into()),
            metric: vec![Metric { label: self.labels(), gauge, ..Metric::default() }],
        }
    }

    pub(super) fn labels(&self) -> Vec<LabelPair> {
        label_pairs(&[
            ("branch", self.branch),
            ("goarch", self.arch),
            ("goos", self.os),
            ("goversion", self.compiler),
            ("revision", self.revision),
            ("tags", UNKNOWN),
            ("version", self.version),
        ])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn is_complete_and_sorted() {
        let build = BuildInfo::current();
        assert_eq!(build, BuildInfo::current());
        let fields = build.api_fields();
        assert!(fields.is_sorted_by_key(|(name, _)| *name));
        assert!(fields.iter().all(|(_, value)| !value.is_empty()));

        let labels = build.labels();
        assert!(labels.is_sorted_by_key(|label| label.name().to_owned()));
        assert!(labels.iter().all(|label| !label.value().is_empty()));

        let text = build.version_text();
        assert!(text.starts_with(&format!("quorumgate, version {}", build.version)), "{text}");
        assert!(text.ends_with('\n') && !text.contains("\n\n"), "{text}");
    }

    #[test]
    fn empty_variable_is_treated_as_unset() {
        assert_eq!(or(Some("a"), "b"), "a");
        assert_eq!(or(Some(""), "b"), "b");
        assert_eq!(or(None, "b"), "b");
    }
}
