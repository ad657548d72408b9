//! The wire types of quorumgate's own HTTP API, shared by the server, `ctl` and `drill`.
//!
//! Fields are serialized in the order of their declaration. Clients also talk to older and newer
//! servers, so missing fields get defaults and unknown fields are ignored. Times are RFC 3339 strings.

pub(crate) mod cluster;
pub(crate) mod error;
pub(crate) mod groups;
pub(crate) mod json;
pub(crate) mod usage;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The body of a successful response: `{"status":"success","data":...}`.
#[derive(Serialize, Deserialize)]
#[serde(tag = "status", rename = "success")]
pub(crate) struct SuccessBody<T> {
    #[serde(default)]
    pub(crate) data: T,
}

/// The part of a JSON error response that clients read.
#[derive(Deserialize)]
pub(crate) struct ErrorBody {
    pub(crate) error: String,
}

/// The part of `GET /api/v1/status` that clients read: the flags that the server was started with.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct ServerStatus {
    flags: BTreeMap<String, String>,
}

impl ServerStatus {
    pub(crate) fn allows_utf8_names(&self) -> bool {
        self.flags.get("push.enable-utf8-names").is_some_and(|value| value == "true")
    }

    /// The path at which the pushed metrics are scraped.
    pub(crate) fn telemetry_path(&self) -> &str {
        self.flags.get("web.telemetry-path").map_or("/metrics", String::as_str)
    }
}
