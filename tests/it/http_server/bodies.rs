//! Lenient parsing: unambiguous bodies are stored like the clean one, others are rejected with a cause.

use super::{GZIP, PROTOBUF, assert_response, push, stored};
use crate::harness::body::{Filter, gzip};
use crate::harness::process::Server;
use crate::harness::proto::delimited;

const CLEAN: &str = "# HELP a Größe 🌡\n# TYPE a gauge\na{city=\"Zürich \r\"} 0\n\n# a comment\n\
                     # TYPE s summary\ns{quantile=\"0.5\"} 1\ns_sum 2\ns_count 3\n";

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}

/// Asserts that each body is stored like `CLEAN`, and that the response text is `expected_text`.
fn assert_accepted<B: AsRef<[u8]>>(
    headers: &[(&str, &str)],
    bodies: &[B],
    expected_text: &str,
) -> Server {
    let server = Server::start(&[]);
    assert_eq!(push(&server, &[], CLEAN).status, 200);
    let clean = stored(&server);
    for (number, body) in bodies.iter().enumerate() {
        assert_eq!(push(&server, &[], "").status, 200);
        let response = push(&server, headers, body);
        assert_eq!((response.status, &*response.text()), (200, expected_text), "body {number}");
        assert_eq!(stored(&server), clean, "body {number}");
    }
    server
}

/// Asserts that each body is rejected with the Pushgateway's text, followed by a `cause:` line.
fn assert_rejected(cases: &[(&[u8], &str)]) {
    let server = Server::start(&[]);
    let is_reference = crate::harness::process::Pushgateway::reference().is_some();
    let pushgateway = Server::start_pushgateway(&[]).filter(|_| is_reference);
    for (body, cause) in cases {
        let response = push(&server, &[], body);
        assert_response(&response, 400, "\ncause: ");
        let text = response.text();
        let (first, reported) = text.split_once("cause: ").unwrap();
        assert!(reported.contains(cause), "{cause}: {text}");
        if let Some(pushgateway) = &pushgateway {
            assert_eq!(first, push(pushgateway, &[], body).text(), "{cause}");
        }
    }
}

#[test]
fn crlf_line_endings_are_accepted() {
    let some = |lines| CLEAN.replacen('\n', "\r\n", lines);
    let server =
        assert_accepted(&[], &[some(99), some(1), some(3), CLEAN.replace('\n', "\r\r\n")], "");
    // Lenient parsing hides neither errors nor warnings.
    let mistake = "line 2: expected float as value, got \"x\"\n";
    assert_response(&push(&server, &[], "a 1\r\nb x\r\n"), 400, mistake);
    assert_response(&push(&server, &[], "# TYPE n counter\r\nn_total 1\r\n"), 200, "OpenMetrics");
}

#[test]
fn trailing_whitespace_is_accepted() {
    assert_accepted(
        &[],
        &[" \n", "\t\n", " \t\r\n \r\n  "].map(|end| CLEAN.replace('\n', end)),
        "",
    );
}

#[test]
fn byte_order_marks_and_utf16_are_decoded() {
    let marked = format!("\u{feff}{}", CLEAN.replace('\n', "\r\n"));
    let utf32 = |unit: fn(u32) -> [u8; 4]| -> Vec<u8> {
        marked.chars().map(u32::from).flat_map(unit).collect()
    };
    let powershell = utf16(&marked, u16::to_le_bytes);
    let bodies = [
        format!("\u{feff}{CLEAN}").into_bytes(),
        marked.replace("# TYPE s", "\u{feff}# TYPE s").into_bytes(),
        powershell.clone(),
        gzip(&powershell),
        utf16(&marked, u16::to_be_bytes),
    ];
    assert_accepted(&[], &bodies, "");
    assert_rejected(&[
        (&powershell[..powershell.len() - 1], "UTF-16 and is truncated or corrupt"),
        (b"\xff\xfe\x00\xd8\n\0", "UTF-16 and is truncated or corrupt"),
        (&utf16("ab 1\r\n", u16::to_le_bytes), "line 1 is UTF-32, or UTF-16"),
        (&[&b"b 1\n"[..], &powershell[..]].concat(), "line 2 is UTF-32, or UTF-16"),
        (&utf32(u32::to_le_bytes), "line 1 is UTF-32"),
        (&utf32(u32::to_be_bytes), "line 1 is UTF-32"),
    ]);
}

#[test]
fn a_missing_final_newline_causes_a_warning() {
    let warning =
        "warning: no newline after the last sample: it is stored, but the body may be truncated\n";
    let server = assert_accepted(
        &[],
        &["", " ", "\r"].map(|end| CLEAN.trim_end().to_owned() + end),
        warning,
    );
    server.wait_for_log("the body may be truncated");
    assert_response(&push(&server, &[], "# HELP a b # TYPE a gauge a 1\n"), 200, "joined");
    for end in ["\r", r"\n", "`n"] {
        assert_response(&push(&server, &[], format!("# HELP a b{end}a 1\n")), 200, "joined");
    }
    assert_rejected(&[
        (b"# HELP a b# TYPE a gaugea 1", "--data-binary"),
        (b"# TYPE a gaugea 1", "--data-binary"),
        (b"a 1b 2", "--data-binary"),
        (b"a 1\n# TYPE b gauge", "--data-binary"),
        (b"a 1\nb{c=\"d", "may be truncated"),
    ]);
}

#[test]
fn compression_is_detected_without_content_encoding() {
    let zipped = gzip(CLEAN.as_bytes());
    assert_accepted(&[("Content-Encoding", "x-gzip")], &[&zipped], "");
    assert_accepted(&[], &[zipped, Filter::parse("snappy").apply(CLEAN.into())], "");
    let server = Server::start(&["--limits.decoded-body-bytes=100KiB"]);
    let bomb = gzip(&vec![b'\n'; 101 << 10]);
    assert_response(&push(&server, &[], bomb), 413, "102400 bytes (--limits.decoded-body-bytes)");
    assert_response(&push(&server, &[GZIP], gzip(&gzip(b"a 1\n"))), 400, "gzip a second time");
}

#[test]
fn cr_line_endings_are_rejected() {
    let cause = "line ends are CR; save with LF";
    assert_rejected(&[(b"a 1\rb 2\r", cause), (b"# TYPE a gauge\ra 1\r", cause)]);
}

#[test]
fn unsupported_compression_is_named_in_the_error() {
    assert_rejected(&[
        (b"\x28\xb5\x2f\xfd\x04\x58\x21\0\0a 1\n", "with zstd; gzip and snappy are decoded"),
        (b"\xfd7zXZ\0\0\x04", "with xz"),
        (b"BZh91AY&SY\x01", "with bzip2"),
        (b"\x78\x9c\x4b\x54\x30\xe4\x02\0", "with deflate"),
        (b"\x8f\x01\x80a 1\n\x03", "perhaps compressed"),
    ]);
}

#[test]
fn a_no_break_space_that_turns_metadata_into_a_comment_causes_a_warning() {
    let server = Server::start(&[]);
    for line in ["#\u{a0}HELP a b", "# TYPE\u{a0}a gauge"] {
        assert_response(&push(&server, &[], format!("{line}\na 1\n")), 200, "no-break space");
    }
    assert_eq!(push(&server, &[], "# HELP a 5\u{a0}kg\na 1\n").text(), "");
}

#[test]
fn ambiguous_paths_are_logged() {
    let server = Server::start(&[]);
    assert_eq!(server.send("PUT", "/metrics/job/j/dir//var", "a 1\n").status, 400);
    server.wait_for_log("dir@base64");
    assert_eq!(server.metric("quorumgate_redirected_pushes_total"), Some(1.0));
    assert_eq!(server.send("PUT", "/metrics/job/j/dir/a%2Fb%2Fc", "a 1\n").status, 200);
    server.wait_for_log("escaped slash");
}

#[test]
fn other_document_types_are_named_in_the_error() {
    assert_rejected(&[
        (b"--x\r\nContent-Disposition: form-data; name=\"f\"\r\n\r\na 1\n\r\n--x--\r\n", "a form"),
        (b"a+1%0A", "URL-encoded form"),
        (b"<!DOCTYPE html>\n<title>502</title>\n", "HTML"),
        (b"{\"a\": 1}", "JSON; send the Prometheus text format as it is: curl --data-binary"),
        (b"[\n  {\"a\": 1}\n]\n", "JSON"),
        (&utf16("\u{feff}{\r\n  \"a\": 1\r\n}\r\n", u16::to_le_bytes), "JSON"),
        (b"HTTP/1.1 200 OK\r\n\r\na 1\n", "HTTP response"),
        (b"backup.prom", "name of a file"),
        (&delimited("name:\"g\" type:GAUGE metric:{gauge:{value:1}}"), "needs Content-Type"),
    ]);
    assert_response(&push(&Server::start(&[]), &[PROTOBUF], CLEAN), 400, "cause: the body is text");
}

#[test]
fn invalid_utf8_is_located_in_the_error() {
    assert_rejected(&[(b"b 1\na{c=\"Z\xfcrich\"} 1\n", "line 2 is not UTF-8 at byte 7")]);
}

#[test]
fn invisible_characters_are_located_in_the_error() {
    assert_rejected(&[
        (b"a 1\n\0\0\0\0", "line 2 has NUL (U+0000) in column 1"),
        (b"a 1\n\x1a", "line 2 has Ctrl-Z (U+001A) in column 1"),
        (b"\x1b[32ma\x1b[0m 1\n", "colour code (U+001B) in column 1"),
        ("a\u{200b}b 1\n".as_bytes(), "zero-width space (U+200B) in column 2"),
        ("a{b=\"\u{a0}\"}\u{a0}1\n".as_bytes(), "no-break space (U+00A0) in column 9"),
        ("a{b=“c”} 1\n".as_bytes(), "typographic quote (U+201C) in column 5"),
    ]);
}

#[test]
fn decimal_commas_and_escaped_newlines_are_explained() {
    assert_rejected(&[(b"a 3,14\n", "decimal point"), (b"a 1\\n", "spelt out")]);
}

#[test]
fn units_and_equals_signs_are_explained() {
    assert_rejected(&[
        (b"a 5 ms\n", "has a unit"),
        (b"a{b=\"c\"} 1.5G\n", "has a unit"),
        (b"a 93%\n", "has a unit"),
        (b"a=1\n", "equals sign"),
        (b"a{b=\"c\"} = 1\n", "equals sign"),
    ]);
}

#[test]
fn wrong_quotes_and_backslashes_are_explained() {
    let escape = r#"escape a backslash as \\ and a quote as \""#;
    let cases = [
        (r#"a{path="D:\Data"} 5"#, escape),
        (r#"a{b="\\\"",path="\\host\share"} 5"#, escape),
        (r#"a{drive="D:\"} 5"#, escape),
        (r#"a{drive="D:\",site="eu-west.1"} 5"#, escape),
        (r#"a{disk="old 3.5" drive"} 5"#, escape),
        (r#"a{error="no file "a-b.txt""} 5"#, escape),
        (r"# HELP a Space in D:\Data.", escape),
        (r#""a 3.14""#, "cmd.exe"),
        (r#""a{b="c"} 1""#, "cmd.exe"),
        ("'a 1'", "cmd.exe"),
        ("a{b=c} 1", "plain double quotes"),
        (r#"a{b=\"c\"} 1"#, "plain double quotes"),
        (r#"a 1.5 b{c="d"} 2"#, "several samples"),
    ];
    let cases = cases.map(|(line, cause)| (format!("{line}\n"), cause));
    assert_rejected(&cases.each_ref().map(|(body, cause)| (body.as_bytes(), *cause)));

    let server = Server::start(&[]);
    for line in [r#"a{b="\\",c="\"x\"\n"} x"#, r#"a{b="c" d="e"} 1"#, r#"a{b="1 c 2"} "1""#] {
        let response = push(&server, &[], format!("{line}\n"));
        assert!(response.status == 400 && !response.text().contains("cause"), "{line}");
    }
}

#[test]
fn a_name_whose_end_is_read_as_the_value_is_explained() {
    let server = Server::start(&[]);
    for body in ["errors-404 3\n", "a 1\r\nload.15 3\r\n"] {
        assert_response(&push(&server, &[], body), 400, "timestamps\ncause: a name ends before");
    }
    let timestamp = push(&server, &[], "#a-1\na{b=\"c-1\"} -404 3\n").text();
    assert!(timestamp.ends_with("must not have timestamps\n"), "{timestamp}");
    let server = Server::start(&["--push.timestamps=strip"]);
    assert_response(&push(&server, &[], "errors-404 3\n"), 200, "\"errors-404\": a name ends");
}

#[test]
fn powershell_is_advised_to_join_its_lines() {
    let server = Server::start(&[]);
    for agent in ["Mozilla/5.0 PowerShell/7.6.6", "Mozilla/5.0 WindowsPowerShell/5.1.19041.1"] {
        let send = |body| push(&server, &[("User-Agent", agent)], body);
        for (body, status) in [
            ("a{b=\"c\"} 1", 200),
            ("# TYPE a gauge", 400),
            ("a{b=\"c\"} 1 a{b=\"d\"} 2", 400),
            ("# HELP a b # TYPE a gauge a 1\n", 200),
        ] {
            let response = send(body);
            assert_response(&response, status, "-join");
            assert!(!response.text().contains("curl"), "{body}");
        }
        assert_response(&send("a 1\nb 2"), 200, "may be truncated");
        assert_eq!(send("a 1\n").text(), "");
    }
}

#[test]
fn a_repeated_warning_is_in_every_response_but_logged_once_for_each_job() {
    let mut server = Server::start(&["--push.timestamps=strip"]);
    for n in 1..=30 {
        let stamped: String = (0..n).map(|n| format!("a{n} 1 1\n")).collect();
        let body = format!("# TYPE s summary\ns_count 1\n{stamped}");
        let path = format!("/metrics/job/j{}/instance/{n}", n % 2);
        assert_response(&server.send("PUT", &path, &body), 200, "is incomplete");
    }
    server.signal("TERM");
    assert!(server.wait().success());
    let log = server.stderr();
    let counts = ["is incomplete", "stripped the", "suppressed"].map(|it| log.matches(it).count());
    assert_eq!(counts, [2, 2, 0], "{log}");
}

#[test]
fn a_path_with_an_odd_number_of_components_is_explained() {
    let server = Server::start(&[]);
    for (path, cause) in [
        ("j/instance/a%2Fb", "instance@base64/..."),
        ("j/backup.prom", "curl -T"),
        ("j/instance/a/", "leave it out"),
    ] {
        let response = server.send("PUT", &format!("/metrics/job/{path}"), "a 1\n");
        assert_response(&response, 400, cause);
        assert!(response.text().starts_with("odd number of components"));
    }
}

#[test]
fn errors_for_utf8_names_suggest_the_flag_or_quoting() {
    let bodies = ["{\"a.b\"} 1\n", "a{\"é\"=\"\"} 1\n", "größe 1\n", "# TYPE a.b gauge\n"];
    assert_rejected(&bodies.map(|body| (body.as_bytes(), "--push.enable-utf8-names allows it")));
    let server = Server::start(&["--push.enable-utf8-names"]);
    assert_response(&push(&server, &[], "a.b 1\n"), 400, "put it in quotes");
}

#[test]
fn a_push_rejected_by_the_parser_is_logged_with_its_path() {
    let server = Server::start(&[]);
    assert_eq!(server.send("PUT", "/metrics/job/nightly/zone/a", "m x y z\n").status, 400);
    assert!(server.wait_for_log("path=/metrics/job/nightly/zone/a").contains("line 1"));
}
