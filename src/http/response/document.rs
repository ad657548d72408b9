//! The success and error envelopes of the JSON API.

use bytes::Bytes;
use http::StatusCode;
use http::header::CONTENT_TYPE;

use super::gojson::JsonWriter;
use super::reply::{self, JSON, Reply};

/// A 200 response with this JSON document and CORS headers.
pub(in crate::http) fn json_response(document: Vec<Bytes>) -> Reply {
    let mut reply = reply::with_frames(StatusCode::OK, Some(JSON), document);
    reply::add_cors_headers(&mut reply);
    reply
}

/// Replaces the body of an error response with a JSON error. Keeps its status and headers.
pub(in crate::http) fn json_error(mut response: Reply, text: &str) -> Reply {
    let kind = match response.status() {
        StatusCode::BAD_REQUEST => "bad_data",
        StatusCode::SERVICE_UNAVAILABLE | StatusCode::CONFLICT => "unavailable",
        StatusCode::FORBIDDEN => "forbidden",
        _ => "internal",
    };
    let mut json = JsonWriter::default();
    json.strings([("status", "error"), ("errorType", kind), ("error", text)]);
    *response.body_mut() = reply::body_from_frames(json.finish());
    response.headers_mut().insert(CONTENT_TYPE, JSON);
    reply::add_cors_headers(&mut response);
    response
}

/// Writes the success envelope up to the value of `data`.
pub(in crate::http) fn begin_success(json: &mut JsonWriter) {
    json.begin_object();
    json.member_string("status", "success");
    json.key("data");
}
