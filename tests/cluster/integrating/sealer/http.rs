//! Minimal HTTP/1.1 client. Like most, it sends a whole request before it reads the response.

use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;

use serde_json::{Value, json};

use crate::harness::WAIT_TIMEOUT;

pub(crate) struct Reply {
    pub(crate) status: u16,
    head: String,
    pub(super) body: Vec<u8>,
}

/// Sends only the head of a request. `line` is its method and its target.
pub(super) fn open(address: &str, line: &str, headers: &[&str]) -> io::Result<TcpStream> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(WAIT_TIMEOUT))?;
    stream.set_write_timeout(Some(WAIT_TIMEOUT))?;
    let headers: String = headers.iter().map(|header| format!("{header}\r\n")).collect();
    stream.write_all(
        format!("{line} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{headers}\r\n")
            .as_bytes(),
    )?;
    Ok(stream)
}

/// Sends a request, and leaves its response to be read.
pub(super) fn begin(
    address: &str,
    line: &str,
    headers: &[&str],
    body: &[u8],
) -> io::Result<TcpStream> {
    let mut stream =
        open(address, line, &[headers, &[&format!("Content-Length: {}", body.len())]].concat())?;
    stream.write_all(body)?;
    Ok(stream)
}

pub(crate) fn send(address: &str, line: &str, headers: &[&str], body: &[u8]) -> io::Result<Reply> {
    Reply::read(&mut begin(address, line, headers, body)?)
}

impl Reply {
    /// Reads one response, which may be `100 Continue`.
    pub(super) fn read(stream: &mut impl io::Read) -> io::Result<Self> {
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            let mut byte = [0];
            stream.read_exact(&mut byte)?;
            head.extend(byte);
        }
        let head = String::from_utf8(head).unwrap();
        let mut reply = Self {
            status: head.split(' ').nth(1).unwrap().parse().unwrap(),
            head,
            body: Vec::new(),
        };
        let length =
            if reply.status == 100 { 0 } else { reply.header("content-length").parse().unwrap() };
        assert_eq!(stream.take(length).read_to_end(&mut reply.body)? as u64, length);
        Ok(reply)
    }

    /// Returns empty text if the header is missing.
    pub(super) fn header(&self, name: &str) -> &str {
        self.head
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
            .unwrap_or_default()
    }

    pub(super) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    pub(super) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// Checks that this is a file, and that it is the one which its header names.
    #[track_caller]
    pub(super) fn ok(self) -> Self {
        assert_eq!(
            (self.status, self.header("content-type")),
            (200, "application/pdf"),
            "{}",
            self.text()
        );
        assert_eq!(self.header("stampede-sha256"), super::sha256(&self.body));
        self
    }

    /// Checks the problem, and that its status, its effect and its `Retry-After` agree.
    #[track_caller]
    pub(super) fn assert_problem(&self, status: u16, reason: &str, detail: &str) {
        let effect = match status {
            429 | 503 => "retry",
            500.. => "unknown",
            _ => "none",
        };
        let problem = self.json();
        assert_eq!(
            json!([self.status, problem["reason"], problem["effect"]]),
            json!([status, reason, effect]),
            "{problem}"
        );
        assert!(problem["detail"].as_str().unwrap().contains(detail), "no {detail:?} in {problem}");
        assert_eq!(self.header("content-type"), "application/problem+json");
        assert_eq!(self.header("retry-after").is_empty(), effect != "retry");
    }
}
