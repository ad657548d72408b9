use super::*;
use flate2::Compression;
use flate2::write::GzEncoder;
use http_body_util::StreamBody;
use std::io::Write as _;

type BoxError = Box<dyn std::error::Error + Send + Sync>;

fn single_frame(bytes: &[u8]) -> RequestBody {
    RequestBody::from(Bytes::copy_from_slice(bytes))
}

fn in_frames(frames: Vec<Result<&'static [u8], &'static str>>) -> RequestBody {
    let frames = frames.into_iter().map(|frame| match frame {
        Ok(data) => Ok(Frame::data(Bytes::from_static(data))),
        Err(text) => Err(BoxError::from(text)),
    });
    RequestBody::new(StreamBody::new(futures_util::stream::iter(frames)))
}

/// A body that yields `first`, and then one byte after each pause.
fn never_ending(first: Vec<u8>, pause: Duration) -> RequestBody {
    let frames = futures_util::stream::unfold(first, move |next| async move {
        tokio::time::sleep(pause).await;
        Some((Ok::<_, BoxError>(Frame::data(Bytes::from(next))), vec![b'x']))
    });
    RequestBody::new(StreamBody::new(frames))
}

fn small() -> Limits {
    Limits { body_bytes: 100, decoded_body_bytes: 1000, ..Limits::default() }
}

fn encoded_as(name: &str) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_ENCODING, name.parse().unwrap());
    headers
}

async fn read(body: RequestBody, headers: &HeaderMap) -> Result<Vec<u8>, ApiError> {
    let limits = small();
    let bodies = Arc::new(BodyResources::new(&limits));
    let mut reader = BodyReader::new(body, headers, &bodies);
    reader.check_gzip_header(false).await?;
    let encoded = reader.read_all().await?;
    Ok(encoded
        .encoding
        .decode(&encoded.bytes, &limits, usize::MAX, &mut |_| true)?
        .unwrap()
        .to_vec())
}

fn gzipped(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn recognizes_encodings_by_exact_name() {
    use ContentEncoding::{Gzip, Identity, Snappy};
    for (name, expected) in [
        ("gzip", Gzip),
        (" GZip\t", Gzip),
        ("snappy", Snappy),
        ("deflate", Identity),
        ("x-gzip", Identity),
        ("br", Identity),
        ("gzip, gzip", Identity),
        ("identity", Identity),
        ("", Identity),
    ] {
        assert_eq!(ContentEncoding::from_headers(&encoded_as(name)), expected, "{name}");
    }
    assert_eq!(ContentEncoding::from_headers(&HeaderMap::new()), Identity);
}

#[tokio::test]
async fn reads_bodies() {
    let plain = HeaderMap::new();
    assert_eq!(read(single_frame(b"a 1\n"), &plain).await, Ok(b"a 1\n".to_vec()));
    assert_eq!(read(single_frame(b""), &plain).await, Ok(Vec::new()));
    let body = in_frames(vec![Ok(b"a "), Ok(b""), Ok(b"1"), Ok(b"\n")]);
    assert_eq!(read(body, &plain).await, Ok(b"a 1\n".to_vec()));
    assert_eq!(read(in_frames(vec![]), &plain).await, Ok(Vec::new()));
    assert_eq!(
        read(single_frame(&gzipped(b"a 1\n")), &encoded_as("gzip")).await,
        Ok(b"a 1\n".to_vec())
    );
    assert_eq!(read(single_frame(b"a 1\n"), &encoded_as("deflate")).await, Ok(b"a 1\n".to_vec()));
    assert_eq!(read(single_frame(b""), &encoded_as("snappy")).await, Ok(Vec::new()));
}

#[tokio::test]
async fn rejects_corrupt_bodies() {
    let text = |text: &str| Err(ApiError::Encoding(text.to_owned()));
    let gzip = encoded_as("gzip");
    assert_eq!(read(single_frame(b""), &gzip).await, text("EOF"));
    assert_eq!(read(in_frames(vec![Ok(b"short")]), &gzip).await, text("unexpected EOF"));
    assert_eq!(read(single_frame(b"not gzip at all"), &gzip).await, text("gzip: invalid header"));
    assert_eq!(
        read(single_frame(b"a 1\n"), &encoded_as("snappy")).await,
        text("snappy: corrupt input")
    );
    let broken = in_frames(vec![Ok(b"a 1\n"), Err("reset")]);
    assert_eq!(read(broken, &HeaderMap::new()).await, Err(ApiError::BodyBroken));
}

#[tokio::test]
async fn rejects_oversized_bodies() {
    let status =
        |result: Result<Vec<u8>, ApiError>| result.map_err(|error| error.status().as_u16());
    let plain = HeaderMap::new();
    assert_eq!(
        status(read(single_frame(&[b'#'; 100]), &plain).await).map(|body| body.len()),
        Ok(100)
    );
    assert_eq!(status(read(single_frame(&[b'#'; 101]), &plain).await), Err(413));
    let body = in_frames(vec![Ok(&[b'#'; 60]), Ok(&[b'#'; 60])]);
    assert_eq!(status(read(body, &plain).await), Err(413));
    let bomb = gzipped(&[b'#'; 1001]);
    assert!(bomb.len() <= 100);
    assert_eq!(status(read(single_frame(&bomb), &encoded_as("gzip")).await), Err(413));
}

#[tokio::test]
async fn times_out_on_slow_clients() {
    let body_timeout = Duration::from_millis(50);
    let limits = Limits { body_timeout, ..Limits::default() };
    let bodies = Arc::new(BodyResources::new(&limits));
    // A client that sends nothing, and one that sends steadily but too slowly.
    for pause in [Duration::from_hours(1), Duration::from_millis(1)] {
        let started = Instant::now();
        let body = never_ending(vec![b'x'], pause);
        let mut reader = BodyReader::new(body, &HeaderMap::new(), &bodies);
        assert_eq!(reader.read_all().await.unwrap_err(), ApiError::BodyTooSlow);
        assert!(started.elapsed() >= body_timeout);
    }
}

#[tokio::test(start_paused = true)]
async fn a_fast_start_buys_no_time() {
    let limits = Limits::default();
    let (started, pause) = (Instant::now(), Duration::from_secs(1));
    let body = never_ending(vec![b'#'; 1 << 20], pause);
    let bodies = Arc::new(BodyResources::new(&limits));
    let mut reader = BodyReader::new(body, &HeaderMap::new(), &bodies);
    assert_eq!(reader.read_all().await.unwrap_err(), ApiError::BodyTooSlow);
    assert!(started.elapsed() < 2 * limits.body_timeout, "{:?}", started.elapsed());
}

#[tokio::test]
async fn bounds_the_memory_of_all_bodies() {
    let limits = Limits { inflight_bytes: 8 << 20, ..Limits::default() };
    let bodies = Arc::new(BodyResources::new(&limits));
    let largest = vec![b'#'; 1 << 20];
    let mut held = Vec::new();
    let rejected = loop {
        let mut reader = BodyReader::new(single_frame(&largest), &HeaderMap::new(), &bodies);
        match reader.read_all().await {
            Ok(encoded) => held.push(encoded),
            Err(error) => break error,
        }
    };
    assert_eq!((held.len(), rejected), (5, ApiError::OutOfBodyMemory));
    held.pop();
    let mut reader = BodyReader::new(single_frame(&largest), &HeaderMap::new(), &bodies);
    assert!(reader.read_all().await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_lagging_upload_loses_its_slot_only_to_a_waiter() {
    let limits = Limits { concurrent_requests: 1, ..Limits::default() };
    let bodies = Arc::new(BodyResources::new(&limits));
    let read =
        async |body| BodyReader::new(body, &HeaderMap::new(), &bodies).read_all().await.err();
    let (short, long) = (BODY_BYTES_FREE, BODY_BYTES_FREE + 1);
    for (per_second, other, expected) in [
        (2 << 10, short, (None, None)),
        (2 << 10, long, (Some(ApiError::BodyBlocksOthers), None)),
        (100 << 10, short, (None, None)),
        (100 << 10, long, (None, Some(ApiError::Overload(1)))),
    ] {
        let frames = futures_util::stream::unfold(0, move |second| async move {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let frame = Frame::data(Bytes::from(vec![b'#'; per_second]));
            (second < 100).then_some((Ok::<_, BoxError>(frame), second + 1))
        });
        let later = async {
            tokio::time::sleep(Duration::from_secs(50)).await;
            read(single_frame(&vec![b'#'; other])).await
        };
        let steady = read(RequestBody::new(StreamBody::new(frames)));
        assert_eq!(tokio::join!(steady, later), expected, "{per_second} {other}");
    }
}
