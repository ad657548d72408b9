//! What every document of the JSON API has in common.

use bytes::Bytes;
use http::StatusCode;
use http::header::CONTENT_TYPE;

use super::gojson::JsonWriter;
use super::reply::{self, JSON, Reply};

/// A document as an answer, for pages of other origins, too.
pub(in crate::http) fn answer(document: Vec<Bytes>) -> Reply {
    let mut reply = reply::with_frames(StatusCode::OK, Some(JSON), document);
    reply::allow_other_origins(&mut reply);
    reply
}

/// Makes a document of a refusal, which keeps its status and its headers.
pub(in crate::http) fn failure(mut refusal: Reply, text: &str) -> Reply {
    let kind = match refusal.status() {
        StatusCode::BAD_REQUEST => "bad_data",
        StatusCode::SERVICE_UNAVAILABLE | StatusCode::CONFLICT => "unavailable",
        StatusCode::FORBIDDEN => "forbidden",
        _ => "internal",
    };
    let mut json = JsonWriter::default();
    json.strings([("status", "error"), ("errorType", kind), ("error", text)]);
    *refusal.body_mut() = reply::body_of(json.finish());
    refusal.headers_mut().insert(CONTENT_TYPE, JSON);
    reply::allow_other_origins(&mut refusal);
    refusal
}

/// Leaves the writer before the value of `data`.
pub(in crate::http) fn begin_success(json: &mut JsonWriter) {
    json.begin_object();
    json.member_string("status", "success");
    json.key("data");
}
