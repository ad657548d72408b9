//! What has one meaning is stored like the clean body, and the rest is refused with its cause.

use super::{GZIP, PROTOBUF, assert_says, push, stored};
use crate::harness::body::{Filter, gzip};
use crate::harness::process::Server;
use crate::harness::proto::delimited;

const CLEAN: &str = "# HELP a Größe 🌡\n# TYPE a gauge\na{city=\"Zürich \r\"} 0\n\n# a comment\n\
                     # TYPE s summary\ns{quantile=\"0.5\"} 1\ns_sum 2\ns_count 3\n";

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}

/// Each is stored like the clean body, and answered with `said`.
fn taken<B: AsRef<[u8]>>(headers: &[(&str, &str)], bodies: &[B], said: &str) -> Server {
    let server = Server::gate(&[]);
    assert_eq!(push(&server, &[], CLEAN).status, 200);
    let clean = stored(&server);
    for (number, body) in bodies.iter().enumerate() {
        assert_eq!(push(&server, &[], "").status, 200);
        let answer = push(&server, headers, body);
        assert_eq!((answer.status, &*answer.text()), (200, said), "body {number}");
        assert_eq!(stored(&server), clean, "body {number}");
    }
    server
}

/// Each is refused with the original's text, and in the next line with its cause.
fn refused(cases: &[(&[u8], &str)]) {
    let server = Server::gate(&[]);
    let is_reference = crate::harness::process::Original::reference().is_some();
    let original = Server::original(&[]).filter(|_| is_reference);
    for (body, cause) in cases {
        let answer = push(&server, &[], body);
        assert_says(&answer, 400, "\ncause: ");
        let text = answer.text();
        let (first, said) = text.split_once("cause: ").unwrap();
        assert!(said.contains(cause), "{cause}: {text}");
        if let Some(original) = &original {
            assert_eq!(first, push(original, &[], body).text(), "{cause}");
        }
    }
}

#[test]
fn crlf_on_all_lines_or_some() {
    let some = |lines| CLEAN.replacen('\n', "\r\n", lines);
    let server = taken(&[], &[some(99), some(1), some(3), CLEAN.replace('\n', "\r\r\n")], "");
    // What is forgiven hides neither a mistake nor a doubt.
    let mistake = "line 2: expected float as value, got \"x\"\n";
    assert_says(&push(&server, &[], "a 1\r\nb x\r\n"), 400, mistake);
    assert_says(&push(&server, &[], "# TYPE n counter\r\nn_total 1\r\n"), 200, "OpenMetrics");
}

#[test]
fn blanks_at_the_ends_of_lines() {
    taken(&[], &[" \n", "\t\n", " \t\r\n \r\n  "].map(|end| CLEAN.replace('\n', end)), "");
}

#[test]
fn byte_order_marks_and_utf16() {
    let marked = format!("\u{feff}{}", CLEAN.replace('\n', "\r\n"));
    let utf32 = |unit: fn(u32) -> [u8; 4]| marked.chars().map(u32::from).flat_map(unit).collect();
    let powershell = utf16(&marked, u16::to_le_bytes);
    let bodies = [
        format!("\u{feff}{CLEAN}").into_bytes(),
        marked.replace("# TYPE s", "\u{feff}# TYPE s").into_bytes(),
        powershell.clone(),
        gzip(&powershell),
        utf16(&marked, u16::to_be_bytes),
        utf32(u32::to_le_bytes),
        utf32(u32::to_be_bytes),
    ];
    taken(&[], &bodies, "");
    refused(&[
        (&powershell[..powershell.len() - 1], "UTF-16 and is cut or damaged in line 9"),
        (b"\xff\xfe\x00\xd8\n\0", "UTF-16 and is cut or damaged in line 1"),
        (&utf16("ab 1\r\n", u16::to_le_bytes), "line 1 is UTF-16"),
        (&[&b"b 1\n"[..], &powershell[..]].concat(), "line 2 is UTF-16"),
    ]);
}

#[test]
fn no_newline_at_the_end() {
    let said = "warning: no newline after the last sample: it is stored, but the body may be cut\n";
    let server = taken(&[], &["", " ", "\r"].map(|end| CLEAN.trim_end().to_owned() + end), said);
    server.until_said("the body may be cut");
    assert_says(&push(&server, &[], "# HELP a b # TYPE a gauge a 1\n"), 200, "joined");
    for end in ["\r", r"\n", "`n"] {
        assert_says(&push(&server, &[], format!("# HELP a b{end}a 1\n")), 200, "joined");
    }
    refused(&[
        (b"# HELP a b# TYPE a gaugea 1", "--data-binary"),
        (b"# TYPE a gaugea 1", "--data-binary"),
        (b"a 1b 2", "--data-binary"),
        (b"a 1\n# TYPE b gauge", "--data-binary"),
        (b"a 1\nb{c=\"d", "may be cut"),
    ]);
}

#[test]
fn compression_that_is_not_announced() {
    let zipped = gzip(CLEAN.as_bytes());
    taken(&[("Content-Encoding", "x-gzip")], &[&zipped], "");
    taken(&[], &[zipped, Filter::parse("snappy").apply(CLEAN.into())], "");
    let server = Server::gate(&["--limits.decoded-body-bytes=100KiB"]);
    let bomb = gzip(&vec![b'\n'; 101 << 10]);
    assert_says(&push(&server, &[], bomb), 413, "102400 bytes (--limits.decoded-body-bytes)");
    assert_says(&push(&server, &[GZIP], gzip(&gzip(b"a 1\n"))), 400, "gzip a second time");
}

#[test]
fn cr_alone() {
    let cause = "line ends are CR; save with LF";
    refused(&[(b"a 1\rb 2\r", cause), (b"# TYPE a gauge\ra 1\r", cause)]);
}

#[test]
fn other_compressions() {
    refused(&[
        (b"\x28\xb5\x2f\xfd\x04\x58\x21\0\0a 1\n", "with zstd; gzip and snappy are decoded"),
        (b"\xfd7zXZ\0\0\x04", "with xz"),
        (b"BZh91AY&SY\x01", "with bzip2"),
        (b"\x78\x9c\x4b\x54\x30\xe4\x02\0", "with deflate"),
        (b"\x8f\x01\x80a 1\n\x03", "perhaps compressed"),
    ]);
}

#[test]
fn a_no_break_space_that_makes_a_comment_of_a_line_is_told() {
    let server = Server::gate(&[]);
    for line in ["#\u{a0}HELP a b", "# TYPE\u{a0}a gauge"] {
        assert_says(&push(&server, &[], format!("{line}\na 1\n")), 200, "no-break space");
    }
    assert_eq!(push(&server, &[], "# HELP a 5\u{a0}kg\na 1\n").text(), "");
}

#[test]
fn paths_that_may_be_meant_otherwise_are_logged() {
    let server = Server::gate(&[]);
    assert_eq!(server.send("PUT", "/metrics/job/j/dir//var", "a 1\n").status, 301);
    server.until_said("redirected a push or delete");
    assert_eq!(server.metric("quorumgate_redirected_pushes_total"), Some(1.0));
    assert_eq!(server.send("PUT", "/metrics/job/j/dir/a%2Fb%2Fc", "a 1\n").status, 200);
    server.until_said("escaped slash");
}

#[test]
fn other_documents() {
    refused(&[
        (b"--x\r\nContent-Disposition: form-data; name=\"f\"\r\n\r\na 1\n\r\n--x--\r\n", "a form"),
        (b"a+1%0A", "URL-encoded form"),
        (b"<!DOCTYPE html>\n<title>502</title>\n", "HTML"),
        (b"{\"a\": 1}", "JSON; send the Prometheus text format as it is: curl --data-binary"),
        (b"[\n  {\"a\": 1}\n]\n", "JSON"),
        (&utf16("\u{feff}{\r\n  \"a\": 1\r\n}\r\n", u16::to_le_bytes), "JSON"),
        (b"HTTP/1.1 200 OK\r\n\r\na 1\n", "HTTP answer"),
        (b"backup.prom", "name of a file"),
        (&delimited("name:\"g\" type:GAUGE metric:{gauge:{value:1}}"), "needs Content-Type"),
    ]);
    assert_says(&push(&Server::gate(&[]), &[PROTOBUF], CLEAN), 400, "cause: the body is text");
}

#[test]
fn windows_1252() {
    refused(&[(b"b 1\na{c=\"Z\xfcrich\"} 1\n", "line 2 is not UTF-8 at byte 7")]);
}

#[test]
fn characters_that_nobody_sees() {
    refused(&[
        (b"a 1\n\0\0\0\0", "line 2 has NUL (U+0000) in column 1"),
        (b"a 1\n\x1a", "line 2 has Ctrl-Z (U+001A) in column 1"),
        (b"\x1b[32ma\x1b[0m 1\n", "colour code (U+001B) in column 1"),
        ("a\u{200b}b 1\n".as_bytes(), "zero-width space (U+200B) in column 2"),
        ("a{b=\"\u{a0}\"}\u{a0}1\n".as_bytes(), "no-break space (U+00A0) in column 9"),
        ("a{b=“c”} 1\n".as_bytes(), "typographic quote (U+201C) in column 5"),
    ]);
}

#[test]
fn exemplars_and_other_habits() {
    refused(&[
        (b"a_total 1 # {trace_id=\"x\"} 1\n", "not part of this format"),
        (b"a 3,14\n", "decimal point"),
        (b"a 1\\n", "spelt out"),
    ]);
}

#[test]
fn a_slash_in_a_value() {
    let server = Server::gate(&[]);
    for (path, cause) in [
        ("j/instance/a%2Fb", "instance@base64/..."),
        ("j/backup.prom", "curl -T"),
        ("j/instance/a/", "leave it out"),
    ] {
        let answer = server.send("PUT", &format!("/metrics/job/{path}"), "a 1\n");
        assert_says(&answer, 400, cause);
        assert!(answer.text().starts_with("odd number of components"));
    }
}

#[test]
fn utf8_names() {
    let bodies = ["{\"a.b\"} 1\n", "a{\"é\"=\"\"} 1\n", "größe 1\n", "# TYPE a.b gauge\n"];
    refused(&bodies.map(|body| (body.as_bytes(), "--push.enable-utf8-names allows it")));
    let server = Server::gate(&["--push.enable-utf8-names"]);
    assert_says(&push(&server, &[], "a.b 1\n"), 400, "it goes in quotes");
}

#[test]
fn the_log_names_a_push_that_marks_no_group() {
    let server = Server::gate(&[]);
    assert_eq!(server.send("PUT", "/metrics/job/nightly/zone/a", "m x y z\n").status, 400);
    assert!(server.until_said("path=/metrics/job/nightly/zone/a").contains("line 1"));
}
