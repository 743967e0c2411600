//! HTTP/1.1 for the mocks: one request per connection, with JSON bodies.

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Read, Write};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

#[derive(Debug, Default)]
pub(super) struct Request {
    pub(super) method: String,
    /// The path and the query, as they were sent.
    pub(super) target: String,
    path: String,
    query: BTreeMap<String, String>,
    headers: BTreeMap<String, String>,
    pub(super) body: Value,
}

impl Request {
    pub(super) fn read(stream: &mut impl Read) -> io::Result<Self> {
        let mut reader = BufReader::new(stream);
        let mut head = String::new();
        while reader.read_line(&mut head)? > "\r\n".len() {}
        let mut request = Self::parse(&head).ok_or(io::ErrorKind::UnexpectedEof)?;

        let length = request.header("content-length").parse().unwrap_or(0);
        let mut body = vec![0; length];
        reader.read_exact(&mut body)?;
        request.body = serde_json::from_slice(&body).unwrap_or_default();
        Ok(request)
    }

    fn parse(head: &str) -> Option<Self> {
        let mut words = head.split(' ');
        let method = words.next()?.to_owned();
        let target = words.next()?;
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let mut request = Self {
            method,
            target: target.to_owned(),
            path: percent_decode(path),
            ..Self::default()
        };
        for (name, value) in query.split('&').filter_map(|pair| pair.split_once('=')) {
            request.query.insert(name.to_owned(), percent_decode(value));
        }
        for (name, value) in head.lines().filter_map(|line| line.split_once(": ")) {
            request.headers.insert(name.to_lowercase(), value.to_owned());
        }
        Some(request)
    }

    pub(super) fn segments(&self) -> Vec<&str> {
        self.path.split('/').skip(1).collect()
    }

    /// Returns a header, or "" if it is missing.
    pub(super) fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", String::as_str)
    }

    /// Returns a parameter of the query, or "" if it is missing.
    pub(super) fn query(&self, name: &str) -> &str {
        self.query.get(name).map_or("", String::as_str)
    }

    /// Returns a string of the body, or "" if it is missing.
    pub(super) fn field(&self, name: &str) -> &str {
        self.body[name].as_str().unwrap_or_default()
    }

    /// Midtrans' reference for DANA sends this header with every call.
    pub(super) fn has_snap_header(&self) -> bool {
        self.header("transaction-source") == "SNAP_API"
    }

    /// Both gateways' OpenAPI files ask for basic authentication. Their SDKs send the key as the
    /// user name, and no password.
    pub(super) fn has_key(&self, key: &str) -> bool {
        let login = STANDARD.encode(format!("{key}:"));
        self.header("authorization") == format!("Basic {login}")
    }
}

/// The tests' ids are ASCII.
fn percent_decode(text: &str) -> String {
    let mut parts = text.split('%');
    let mut decoded = parts.next().unwrap().to_owned();
    for part in parts {
        let (digits, rest) = part.split_at(2);
        let byte = u8::from_str_radix(digits, 16).unwrap();
        decoded.push(char::from(byte));
        decoded.push_str(rest);
    }
    decoded
}

#[derive(Debug)]
pub(super) struct Response {
    pub(super) status: u16,
    pub(super) body: Value,
}

impl Response {
    pub(super) fn ok(body: Value) -> Self {
        Self { status: 200, body }
    }

    pub(super) fn write(&self, stream: &mut impl Write) -> io::Result<()> {
        let status = self.status;
        let body = self.body.to_string();
        let length = body.len();
        let location = if status == 302 { "location: /moved\r\n" } else { "" };
        let headers = format!("{location}connection: close\r\ncontent-length: {length}");

        let text = format!("HTTP/1.1 {status} -\r\n{headers}\r\n\r\n{body}");
        stream.write_all(text.as_bytes())?;
        stream.flush()
    }
}
