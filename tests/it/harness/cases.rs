//! Parser for the compatibility cases in `tests/data/compat/*.txt`. The README there has the format.

use super::body::{self, Filter};

/// The cases of a file that run with the same flags.
#[derive(Debug)]
pub(crate) struct Section {
    pub(crate) flags: Vec<String>,
    /// The route prefix, if a flag sets one.
    pub(crate) prefix: String,
    pub(crate) cases: Vec<Case>,
}

/// A sequence of requests, starting from an empty gateway.
#[derive(Debug)]
pub(crate) struct Case {
    pub(crate) name: String,
    /// A quote from `docs/compatibility.md` that explains why quorumgate responds differently.
    pub(crate) differs: Option<String>,
    pub(crate) steps: Vec<Step>,
}

/// One request and its expected responses, normalized.
#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) line: usize,
    pub(crate) request: Request,
    /// The responses that the Pushgateway may give. Empty if none is recorded yet.
    pub(crate) pushgateway: Vec<String>,
    /// quorumgate's response, if it differs.
    pub(crate) quorumgate: Option<String>,
    /// The line after which a newly recorded response is inserted.
    pub(crate) response_line: usize,
}

/// A request as written in the file.
#[derive(Debug, Default)]
pub(crate) struct Request {
    pub(crate) method: String,
    pub(crate) target: Vec<u8>,
    protocol: String,
    headers: Vec<(String, Vec<u8>)>,
    content: Vec<u8>,
    filters: Vec<Filter>,
    /// Do not send this request to the Pushgateway, which would crash.
    pub(crate) skip_pushgateway: bool,
    /// Do not add the `Host`, `Connection` and `Content-Length` headers.
    bare: bool,
}

impl Request {
    /// The bytes to send.
    pub(crate) fn bytes(&self) -> Vec<u8> {
        let mut content = self.content.clone();
        for filter in &self.filters {
            content = filter.apply(content);
        }
        let mut out = Vec::new();
        out.extend_from_slice(self.method.as_bytes());
        out.push(b' ');
        out.extend_from_slice(&self.target);
        out.extend_from_slice(format!(" {}\r\n", self.protocol).as_bytes());
        if !self.bare {
            out.extend_from_slice(b"Host: localhost\r\nConnection: close\r\n");
        }
        for (name, value) in &self.headers {
            out.extend_from_slice(name.as_bytes());
            out.extend_from_slice(b": ");
            out.extend_from_slice(value);
            out.extend_from_slice(b"\r\n");
        }
        let framed = self.headers.iter().any(|(n, _)| n.eq_ignore_ascii_case("transfer-encoding"));
        let has_body = matches!(self.method.as_str(), "PUT" | "POST") || !content.is_empty();
        if has_body && !framed && !self.bare {
            out.extend_from_slice(format!("Content-Length: {}\r\n", content.len()).as_bytes());
        }
        out.extend_from_slice(b"\r\n");
        out.extend_from_slice(&content);
        out
    }
}

/// The server that a `<<<` block belongs to.
enum Responder {
    Pushgateway,
    Quorumgate,
}

/// Parses a case file. A syntax error panics with the line.
pub(crate) fn parse(file: &str, text: &str) -> Vec<Section> {
    let mut parser = Parser { file, sections: Vec::new(), response: None };
    for (index, line) in text.lines().enumerate() {
        parser.line(index, line);
    }
    parser.finish_response();
    parser.sections
}

struct Parser<'a> {
    file: &'a str,
    sections: Vec<Section>,
    response: Option<(Responder, String)>,
}

impl Parser<'_> {
    fn line(&mut self, index: usize, line: &str) {
        let file = self.file;
        let fail = |what: &str| -> ! { panic!("{file}:{}: {what}: {line}", index + 1) };
        if line.trim().is_empty() || line.starts_with("# ") || line == "#" {
            self.finish_response();
        } else if let Some(flags) = line.strip_prefix("flags:") {
            let flags = flags.split_whitespace().map(str::to_owned).collect();
            self.sections.push(Section { flags, prefix: String::new(), cases: Vec::new() });
        } else if let Some(prefix) = line.strip_prefix("prefix:") {
            prefix.trim().clone_into(&mut self.sections.last_mut().unwrap().prefix);
        } else if let Some(name) = line.strip_prefix('[').and_then(|l| l.strip_suffix(']')) {
            let case = Case { name: name.to_owned(), differs: None, steps: Vec::new() };
            let Some(section) = self.sections.last_mut() else { fail("a case before `flags:`") };
            section.cases.push(case);
        } else if let Some(why) = line.strip_prefix("differs:") {
            self.case().differs = Some(why.trim().to_owned());
        } else if let Some(start) = line.strip_prefix(">>> ") {
            self.finish_response();
            let request = request_line(start);
            let step = Step {
                line: index + 1,
                request,
                pushgateway: Vec::new(),
                quorumgate: None,
                response_line: index + 1,
            };
            self.case().steps.push(step);
        } else if let Some(start) = line.strip_prefix("<<< ") {
            self.finish_response();
            self.response = Some(match start.strip_prefix("quorumgate ") {
                Some(rest) => (Responder::Quorumgate, format!("{rest}\n")),
                None => (Responder::Pushgateway, format!("{start}\n")),
            });
            self.set_response_end(index + 1);
        } else if let Some((_, response)) = &mut self.response {
            response.push_str(line);
            response.push('\n');
            self.set_response_end(index + 1);
        } else if let Some(step) = self.case().steps.last_mut() {
            step.response_line = index + 1;
            request_detail(&mut step.request, line);
        } else {
            fail("unrecognized line");
        }
    }

    fn case(&mut self) -> &mut Case {
        self.sections.last_mut().and_then(|s| s.cases.last_mut()).expect("a case")
    }

    fn set_response_end(&mut self, line: usize) {
        self.case().steps.last_mut().expect("a request before its response").response_line = line;
    }

    fn finish_response(&mut self) {
        let Some((responder, response)) = self.response.take() else { return };
        let step = self.case().steps.last_mut().expect("a request before its response");
        match responder {
            Responder::Pushgateway => step.pushgateway.push(response),
            Responder::Quorumgate => step.quorumgate = Some(response),
        }
    }
}

fn request_line(line: &str) -> Request {
    let (method, rest) = line.split_once(' ').unwrap_or((line, ""));
    let (target, protocol) = match rest.rsplit_once(" HTTP/") {
        Some((target, version)) => (target, format!("HTTP/{version}")),
        None => (rest, "HTTP/1.1".to_owned()),
    };
    Request {
        method: method.to_owned(),
        target: body::unescape(target),
        protocol,
        ..Request::default()
    }
}

/// Parses a line between `>>>` and `<<<`: part of the body, a directive or a header.
fn request_detail(request: &mut Request, line: &str) {
    if let Some(rest) = line.strip_prefix("|-") {
        request.content.extend(body::unescape(rest.strip_prefix(' ').unwrap_or(rest)));
    } else if let Some(rest) = line.strip_prefix('|') {
        request.content.extend(body::unescape(rest.strip_prefix(' ').unwrap_or(rest)));
        request.content.push(b'\n');
    } else if let Some(hex) = line.strip_prefix("@hex ") {
        request.content.extend(body::hex(hex));
    } else if let Some(family) = line.strip_prefix("@pb ") {
        request.content.extend(super::proto::delimited(family));
    } else if let Some(filter) = line.strip_prefix("@filter ") {
        request.filters.push(Filter::parse(filter));
    } else if line == "@spare-original" {
        request.skip_pushgateway = true;
    } else if line == "@bare" {
        request.bare = true;
    } else {
        let (name, value) = line.split_once(':').unwrap_or_else(|| panic!("not a header: {line}"));
        request.headers.push((name.to_owned(), body::unescape(value.trim())));
    }
}

#[test]
fn parses_the_documented_format() {
    let text = "flags: --x\n[one]\n>>> PUT /a\\{b*2} HTTP/1.0\nX-Y: z\n| a\\x00\n|- b\n<<< 200\n\
                <<< 400\n| no\n<<< quorumgate 401\n\n>>> GET /\n";
    let sections = parse("test", text);
    let steps = &sections[0].cases[0].steps;
    let bytes = steps[0].request.bytes();
    assert_eq!(
        String::from_utf8(bytes).unwrap(),
        "PUT /abb HTTP/1.0\r\nHost: localhost\r\nConnection: close\r\nX-Y: z\r\n\
         Content-Length: 4\r\n\r\na\0\nb"
    );
    assert_eq!(steps[0].pushgateway, ["200\n", "400\n| no\n"]);
    assert_eq!(steps[0].quorumgate.as_deref(), Some("401\n"));
    assert_eq!((steps[1].response_line, steps[1].pushgateway.len()), (12, 0));
}
