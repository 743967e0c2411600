//! Uploads whose bytes the test controls, so that it can withhold, cut or oversize a body.

use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;

use hyper::header::{HeaderMap, HeaderName};
use stampede_test_support::http::Reply;

use crate::harness::WAIT_TIMEOUT;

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

/// Like most clients, sends the whole body before it reads, even if the sealer has refused it.
pub(super) fn send(address: &str, line: &str, headers: &[&str], body: &[u8]) -> io::Result<Reply> {
    read_reply(&mut begin(address, line, headers, body)?)
}

/// Reads one response, which may be `100 Continue`.
pub(super) fn read_reply(stream: &mut impl io::Read) -> io::Result<Reply> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        let mut byte = [0];
        stream.read_exact(&mut byte)?;
        head.extend(byte);
    }

    let head = String::from_utf8(head).unwrap();
    let status: u16 = head.split(' ').nth(1).unwrap().parse().unwrap();
    let mut headers = HeaderMap::new();
    for (name, value) in head.lines().filter_map(|line| line.split_once(": ")) {
        headers.append(name.parse::<HeaderName>().unwrap(), value.parse().unwrap());
    }

    let mut body = Vec::new();
    if status != 100 {
        let length: u64 = headers["content-length"].to_str().unwrap().parse().unwrap();
        assert_eq!(stream.take(length).read_to_end(&mut body)? as u64, length);
    }
    Ok(Reply { status, headers, body: body.into() })
}
