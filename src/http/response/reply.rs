//! The response body type, and constructors for common responses.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll};

use axum::response::IntoResponse as _;
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use http::header::{self, CONNECTION, CONTENT_TYPE, HeaderName, HeaderValue};
use http::{HeaderMap, Method, Response, StatusCode};
use http_body::{Body, Frame, SizeHint};
use tokio::sync::mpsc;

pub(crate) type Reply = Response<axum::body::Body>;

pub(crate) const TEXT: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");
pub(crate) const HTML: HeaderValue = HeaderValue::from_static("text/html; charset=utf-8");
pub(crate) const JSON: HeaderValue = HeaderValue::from_static("application/json");

/// Small pieces are coalesced into frames of at most this size. hyper queues 16 frames for a client
/// that does not read, and those must fit into the part of a response that is not budgeted.
const FRAME_BYTES: usize = 12 << 10;
/// A piece of at least this size is sent without copying.
const UNCOPIED_BYTES_MIN: usize = FRAME_BYTES / 2;
const _: () = assert!(16 * FRAME_BYTES < crate::limits::ANSWER_BYTES_FREE);

/// A response body that is sent frame by frame. Small pieces are coalesced only just before they are
/// sent, so a scrape is never copied all at once.
struct ReplyBody {
    frames: VecDeque<Bytes>,
    unsent_bytes: u64,
}

/// A body that keeps a value alive, such as a memory lease, until its last byte has been sent.
struct BodyWithGuard<T> {
    body: axum::body::Body,
    held: Option<T>,
}

/// Takes over the held value, because hyper drops the body as soon as it has queued the last frame.
struct LastFrame<T> {
    data: Bytes,
    _held: Option<T>,
}

impl<T> AsRef<[u8]> for LastFrame<T> {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

impl<T: Send + Unpin + 'static> Body for BodyWithGuard<T> {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let polled = Pin::new(&mut self.body).poll_frame(context);
        if !self.body.is_end_stream() {
            return polled;
        }
        let last = |data| Bytes::from_owner(LastFrame { data, _held: self.held.take() });
        polled.map_ok(|frame| frame.map_data(last))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Keeps `held` alive until the response has been sent or abandoned.
pub(crate) fn hold(reply: Reply, held: impl Send + Unpin + 'static) -> Reply {
    if reply.body().is_end_stream() {
        return reply;
    }
    reply.map(|body| axum::body::Body::new(BodyWithGuard { body, held: Some(held) }))
}

pub(crate) fn body_from_frames(frames: Vec<Bytes>) -> axum::body::Body {
    axum::body::Body::new(ReplyBody::new(frames))
}

impl ReplyBody {
    fn new(frames: Vec<Bytes>) -> ReplyBody {
        let unsent_bytes = frames.iter().map(|frame| frame.len() as u64).sum();
        ReplyBody { frames: frames.into(), unsent_bytes }
    }

    /// The next large piece, or several small ones coalesced. Empty at the end of the body.
    fn next_frame(&mut self) -> Bytes {
        let first = loop {
            match self.frames.pop_front() {
                Some(piece) if piece.is_empty() => {}
                Some(piece) => break piece,
                None => return Bytes::new(),
            }
        };
        let fits = |len: usize, piece: &mut Bytes| {
            piece.len() < UNCOPIED_BYTES_MIN && len + piece.len() <= FRAME_BYTES
        };
        if first.len() >= UNCOPIED_BYTES_MIN || self.frames.is_empty() {
            return first;
        }
        let capacity = usize::try_from(self.unsent_bytes).unwrap_or(usize::MAX).min(FRAME_BYTES);
        let mut frame = Vec::with_capacity(capacity);
        frame.extend_from_slice(&first);
        while let Some(piece) = self.frames.pop_front_if(|piece| fits(frame.len(), piece)) {
            frame.extend_from_slice(&piece);
        }
        frame.into()
    }
}

impl Body for ReplyBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let data = self.next_frame();
        self.unsent_bytes -= data.len() as u64;
        Poll::Ready((!data.is_empty()).then(|| Ok(Frame::data(data))))
    }

    fn is_end_stream(&self) -> bool {
        self.unsent_bytes == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.unsent_bytes)
    }
}

pub(crate) fn empty(status: StatusCode) -> Reply {
    status.into_response()
}

pub(crate) fn with_frames(
    status: StatusCode,
    content_type: Option<HeaderValue>,
    frames: Vec<Bytes>,
) -> Reply {
    let mut reply = Response::new(body_from_frames(frames));
    *reply.status_mut() = status;
    if let Some(content_type) = content_type {
        reply.headers_mut().insert(CONTENT_TYPE, content_type);
    }
    reply
}

/// A response whose body is received from a channel while it is sent.
pub(crate) fn streamed(status: StatusCode, mut frames: mpsc::Receiver<Bytes>) -> Reply {
    let frames = stream::poll_fn(move |context| frames.poll_recv(context));
    (status, axum::body::Body::from_stream(frames.map(Ok::<_, Infallible>))).into_response()
}

/// A plain-text response with a trailing newline, in the format of the Pushgateway's errors.
pub(crate) fn text_line(status: StatusCode, text: &str) -> Reply {
    let mut reply = with_frames(status, Some(TEXT), vec![Bytes::from(format!("{text}\n"))]);
    reply.headers_mut().insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    reply
}

/// A plain-text response without a trailing newline, as the Pushgateway's lifecycle routes send.
pub(crate) fn plain_text(status: StatusCode, text: impl Into<Bytes>) -> Reply {
    with_frames(status, Some(TEXT), vec![text.into()])
}

/// The Pushgateway's 404 response.
pub(crate) fn not_found() -> Reply {
    text_line(StatusCode::NOT_FOUND, "404 page not found")
}

/// A plain-text response with `Connection: close`.
pub(crate) fn text_and_close(status: StatusCode, text: &'static str) -> Reply {
    let mut reply = plain_text(status, text);
    reply.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    reply
}

/// A redirect. For GET, the body is an HTML link to the target.
pub(crate) fn redirect(status: StatusCode, location: &str, method: &Method) -> Reply {
    let mut reply = if *method == Method::GET {
        let reason = status.canonical_reason().unwrap_or_default();
        let link = format!("<a href=\"{}\">{reason}</a>.\n\n", escape_html(location));
        with_frames(status, Some(HTML), vec![Bytes::from(link)])
    } else if *method == Method::HEAD {
        // A stream has no length, so `Content-Length: 0` is not sent.
        let body = axum::body::Body::from_stream(stream::empty::<Result<Bytes, Infallible>>());
        (status, [(CONTENT_TYPE, HTML)], body).into_response()
    } else {
        empty(status)
    };
    set_text(reply.headers_mut(), header::LOCATION, location);
    reply
}

/// A success response with one line per warning; empty if there are none.
pub(crate) fn accepted(status: StatusCode, warnings: &[String]) -> Reply {
    if warnings.is_empty() {
        return empty(status);
    }
    let lines = warnings.iter().map(|warning| format!("warning: {warning}\n"));
    plain_text(status, lines.collect::<String>())
}

/// Sets a header to a computed value, or to `?` if that is not a valid header value.
pub(crate) fn set_text(headers: &mut HeaderMap, name: HeaderName, value: &str) {
    let value = HeaderValue::from_str(value).unwrap_or_else(|_| HeaderValue::from_static("?"));
    headers.insert(name, value);
}

/// Adds the CORS and no-cache headers of the JSON API.
pub(crate) fn add_cors_headers(reply: &mut Reply) {
    for (name, value) in [
        (header::ACCESS_CONTROL_ALLOW_HEADERS, "Accept, Authorization, Content-Type, Origin"),
        (header::ACCESS_CONTROL_ALLOW_METHODS, "GET, POST, DELETE, OPTIONS"),
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
        (header::ACCESS_CONTROL_EXPOSE_HEADERS, "Date"),
        (header::CACHE_CONTROL, "no-cache, no-store, must-revalidate"),
    ] {
        reply.headers_mut().insert(name, HeaderValue::from_static(value));
    }
}

fn escape_html(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    text.replace('"', "&#34;").replace('\'', "&#39;")
}

#[cfg(test)]
pub(crate) mod testing {
    use futures_util::FutureExt as _;

    use super::*;

    pub(in crate::http) fn body(reply: Reply) -> String {
        let bytes = axum::body::to_bytes(reply.into_body(), usize::MAX).now_or_never();
        String::from_utf8(bytes.unwrap().unwrap().into()).unwrap()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirects_with_a_link_for_browsers() {
        let reply = redirect(StatusCode::MOVED_PERMANENTLY, "/a?x=<1>&'\"", &Method::GET);
        assert_eq!(reply.headers()["location"], "/a?x=<1>&'\"");
        assert_eq!(reply.headers()["content-type"], "text/html; charset=utf-8");
        assert_eq!(
            testing::body(reply),
            "<a href=\"/a?x=&lt;1&gt;&amp;&#39;&#34;\">Moved Permanently</a>.\n\n"
        );
        let reply = redirect(StatusCode::MOVED_PERMANENTLY, "/a", &Method::HEAD);
        assert_eq!(reply.headers()["content-type"], "text/html; charset=utf-8");
        assert_eq!(reply.body().size_hint().exact(), None);
        let reply = redirect(StatusCode::TEMPORARY_REDIRECT, "/a", &Method::PUT);
        assert!(!reply.headers().contains_key("content-type"));
        assert_eq!(reply.body().size_hint().exact(), Some(0));
    }

    #[test]
    fn streams_frames_from_a_channel() {
        let (sender, stream) = mpsc::channel(2);
        let mut body = streamed(StatusCode::OK, stream).into_body();
        let mut context = Context::from_waker(std::task::Waker::noop());
        assert!(!body.is_end_stream() && body.size_hint().exact().is_none());
        assert!(Pin::new(&mut body).poll_frame(&mut context).is_pending());
        sender.try_send("ab".into()).unwrap();
        let Poll::Ready(Some(Ok(frame))) = Pin::new(&mut body).poll_frame(&mut context) else {
            panic!("no frame");
        };
        assert_eq!(frame.into_data().unwrap(), "ab");
        drop(sender);
        assert!(matches!(Pin::new(&mut body).poll_frame(&mut context), Poll::Ready(None)));
    }

    #[test]
    fn holds_until_the_last_frame_is_sent() {
        let held = std::sync::Arc::new(());
        let watched = std::sync::Arc::downgrade(&held);
        let mut body = hold(hold(plain_text(StatusCode::OK, "a"), ()), held).into_body();
        let frame =
            Pin::new(&mut body).poll_frame(&mut Context::from_waker(std::task::Waker::noop()));
        drop(body);
        assert_eq!(watched.strong_count(), 1);
        drop(frame);
        assert_eq!(watched.strong_count(), 0);
    }

    #[test]
    fn reports_its_length_and_coalesces_small_pieces() {
        let large = Bytes::from(vec![b'x'; UNCOPIED_BYTES_MIN]);
        let pieces = ["", "ab", "", "c"].map(Bytes::from);
        let mut body = ReplyBody::new(
            [&pieces[..], std::slice::from_ref(&large), &vec!["d".into(); FRAME_BYTES + 1]]
                .concat(),
        );
        let mut context = Context::from_waker(std::task::Waker::noop());
        let mut frames = Vec::new();
        assert_eq!(
            body.size_hint().exact(),
            Some((3 + UNCOPIED_BYTES_MIN + FRAME_BYTES + 1) as u64)
        );
        while let Poll::Ready(Some(Ok(frame))) = Pin::new(&mut body).poll_frame(&mut context) {
            frames.push(frame.into_data().unwrap());
        }
        assert_eq!(
            frames,
            ["abc".into(), large, "d".repeat(FRAME_BYTES).into(), "d".into()] as [Bytes; 4]
        );
        assert!(body.is_end_stream());
        assert!(ReplyBody::new(vec![Bytes::new()]).is_end_stream());
    }
}
