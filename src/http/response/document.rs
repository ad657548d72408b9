//! Success and error responses of the JSON API.

use bytes::Bytes;
use http::StatusCode;
use http::header::CONTENT_TYPE;

use super::reply::{self, JSON, Reply};
use crate::api::{ErrorBody, json};

/// A 200 response with this JSON document and CORS headers.
pub(in crate::http) fn json_response(document: Vec<Bytes>) -> Reply {
    let mut reply = reply::with_frames(StatusCode::OK, Some(JSON), document);
    reply::add_cors_headers(&mut reply);
    reply
}

/// Replaces the body of an error response with a JSON error. Keeps its status and headers.
pub(in crate::http) fn json_error(mut response: Reply, error: String) -> Reply {
    let error_type = match response.status() {
        StatusCode::BAD_REQUEST => "bad_data",
        StatusCode::SERVICE_UNAVAILABLE | StatusCode::CONFLICT => "unavailable",
        StatusCode::FORBIDDEN => "forbidden",
        _ => "internal",
    };
    *response.body_mut() = reply::body_from_frames(json::error(error_type, ErrorBody { error }));
    response.headers_mut().insert(CONTENT_TYPE, JSON);
    reply::add_cors_headers(&mut response);
    response
}
