//! Content negotiation for scrapes.

use http::HeaderMap;
use http::header::{ACCEPT, ACCEPT_ENCODING, HeaderName};

use crate::exposition::negotiate::{Encoding, Format, accepts_gzip, negotiate};

/// The format and compression negotiated from `Accept` and `Accept-Encoding`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AcceptedFormat {
    pub(crate) format: Format,
    pub(crate) gzip: bool,
}

impl AcceptedFormat {
    pub(crate) fn from_headers(headers: &HeaderMap) -> AcceptedFormat {
        let (formats, encodings) = (joined(headers, ACCEPT), joined(headers, ACCEPT_ENCODING));
        AcceptedFormat { format: negotiate(&formats), gzip: accepts_gzip(&encodings) }
    }

    /// Whether the encoding is delimited protobuf, not one of protobuf's text forms.
    pub(crate) fn is_protobuf(self) -> bool {
        self.format.encoding == Encoding::ProtoDelimited
    }
}

/// Joins the values of a repeated header into one comma-separated list.
fn joined(headers: &HeaderMap, name: HeaderName) -> String {
    let values = headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    values.collect::<Vec<_>>().join(", ")
}
