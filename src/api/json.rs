//! Serializes responses in chunks, with the escaping of Go's `encoding/json`.

use std::io::{self, BufWriter, Write};

use bytes::Bytes;
use serde::{Serialize, Serializer};
use serde_json::ser::Formatter;

use super::{ErrorBody, ErrorDocument, SuccessBody};

/// The minimum size of each chunk but the last.
const CHUNK_BYTES: usize = 256 << 10;

/// Serializes a small successful response.
pub(crate) fn success(data: &impl Serialize) -> Vec<Bytes> {
    to_chunks(&SuccessBody { data }, |_| true).unwrap_or_default()
}

/// Serializes an error response. `error_type` is a category of the Prometheus API.
pub(crate) fn error(error_type: &'static str, body: ErrorBody) -> Vec<Bytes> {
    to_chunks(&ErrorDocument { error_type, body }, |_| true).unwrap_or_default()
}

/// Serializes a document. Calls `reserve` with the total size whenever the buffers grow, and
/// returns `None` as soon as `reserve` returns false.
pub(crate) fn to_chunks(
    body: &impl Serialize,
    reserve: impl FnMut(usize) -> bool,
) -> Option<Vec<Bytes>> {
    let out = ChunkWriter { chunks: Vec::new(), chunk_bytes: 0, current: Vec::new(), reserve };
    // serde writes a few bytes at a time, too few to account for each write.
    let mut serializer = serde_json::Serializer::with_formatter(BufWriter::new(out), GoFormatter);
    body.serialize(&mut serializer).ok()?;
    let mut out = serializer.into_inner().into_inner().ok()?;
    out.chunks.push(out.current.into());
    Some(out.chunks)
}

/// Serializes an iterator as an array, without collecting its items first.
pub(crate) struct LazyList<I>(pub(crate) I);

impl<I: Iterator<Item: Serialize> + Clone> Serialize for LazyList<I> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.clone())
    }
}

/// Also escapes `<`, `>`, `&`, U+2028 and U+2029.
struct GoFormatter;

impl Formatter for GoFormatter {
    fn write_string_fragment<W: ?Sized + Write>(
        &mut self,
        out: &mut W,
        text: &str,
    ) -> io::Result<()> {
        let mut rest = text.as_bytes();
        // U+2028 and U+2029 start with 0xe2.
        while let Some(at) = rest.iter().position(|byte| matches!(byte, b'<' | b'>' | b'&' | 0xe2))
        {
            let (plain, special) = rest.split_at(at);
            let (written, after): (&[u8], _) = match special {
                [b'<', after @ ..] => (br"\u003c", after),
                [b'>', after @ ..] => (br"\u003e", after),
                [b'&', after @ ..] => (br"\u0026", after),
                [0xe2, 0x80, 0xa8, after @ ..] => (br"\u2028", after),
                [0xe2, 0x80, 0xa9, after @ ..] => (br"\u2029", after),
                other => other.split_at(1),
            };
            out.write_all(plain)?;
            out.write_all(written)?;
            rest = after;
        }
        out.write_all(rest)
    }
}

/// Collects output in chunks. `chunk_bytes` is the total size of the finished ones.
struct ChunkWriter<F> {
    chunks: Vec<Bytes>,
    chunk_bytes: usize,
    current: Vec<u8>,
    reserve: F,
}

impl<F: FnMut(usize) -> bool> Write for ChunkWriter<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let before = self.chunk_bytes + self.current.capacity();
        self.current.extend_from_slice(bytes);
        if self.current.len() >= CHUNK_BYTES {
            self.chunk_bytes += self.current.len();
            // Boxing frees the spare capacity.
            self.chunks.push(std::mem::take(&mut self.current).into_boxed_slice().into());
        }
        let after = self.chunk_bytes + self.current.capacity();
        if after > before && !(self.reserve)(after) {
            return Err(io::ErrorKind::OutOfMemory.into());
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_as_go_does() {
        let body = success(&"<<é€…>&\u{2028}\u{2029}\"\n\u{8}\u{1f}/").concat();
        let data = r#""\u003c\u003cé€…\u003e\u0026\u2028\u2029\"\n\b\u001f/""#;
        assert_eq!(body, format!(r#"{{"status":"success","data":{data}}}"#).as_bytes());
        let text = to_chunks(&"\\\r\t\0'\u{7f}", |_| true).unwrap().concat();
        assert_eq!(text, b"\"\\\\\\r\\t\\u0000'\x7f\"");
    }

    #[test]
    fn writes_errors_and_the_status_in_the_pushgateways_key_order() {
        let body = error("bad_data", ErrorBody { error: "a<\"\u{c}".to_owned() }).concat();
        assert_eq!(body, br#"{"status":"error","errorType":"bad_data","error":"a\u003c\"\f"}"#);
        let body = success(&crate::api::ServerStatus::default()).concat();
        let data = r#"{"build_information":{},"flags":{},"start_time":""}"#;
        assert_eq!(body, format!(r#"{{"status":"success","data":{data}}}"#).as_bytes());
    }

    #[test]
    fn writes_long_lists_in_chunks_until_memory_runs_out() {
        let item = "x".repeat(CHUNK_BYTES);
        assert_eq!(success(&[&item; 3]).len(), 4);
        let endless = LazyList(std::iter::repeat(&item));
        assert_eq!(to_chunks(&endless, |bytes| bytes < 4 * CHUNK_BYTES), None);
    }
}
