//! Network interfaces: gRPC, REST, webhooks and probes, and who may call them.

mod access;
mod http;
mod openapi;
mod proto;
mod rest;
mod sealer;

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use serde_json::Value;

use crate::harness::{Cluster, WAIT_TIMEOUT};

pub(crate) struct Response {
    pub(crate) status: u16,
    header_names: Vec<String>,
    pub(crate) text: String,
    /// Without its parameters.
    content_type: String,
    /// Null if the body is something else.
    json: Value,
}

impl Response {
    /// The status, the content type and the reason of an error.
    fn summary(&self) -> String {
        let reason = self.json["reason"].as_str().unwrap_or_default();
        format!("{} {} {reason}", self.status, self.content_type).trim().to_owned()
    }
}

/// Sends one HTTP/1.1 request, with one header of the caller's.
pub(crate) fn request(
    address: &str,
    method: &str,
    path: &str,
    header: &str,
    body: impl AsRef<[u8]>,
) -> Response {
    let body = body.as_ref();
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    let headers =
        format!("Host: node\r\nConnection: close\r\n{header}\r\nContent-Length: {}", body.len());
    let head = format!("{method} {path} HTTP/1.1\r\n{headers}\r\n\r\n");
    stream.write_all(&[head.as_bytes(), body].concat()).unwrap();
    let mut response = Vec::new();
    stream.read_to_end(&mut response).unwrap();
    let response = String::from_utf8_lossy(&response);
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    let content_type =
        head.lines().find_map(|line| line.strip_prefix("content-type: ")?.split(';').next());
    Response {
        status: head.split(' ').nth(1).unwrap().parse().unwrap(),
        header_names: head
            .lines()
            .filter_map(|line| line.split_once(": "))
            .map(|(name, _)| name.to_owned())
            .collect(),
        text: body.to_owned(),
        content_type: content_type.unwrap_or_default().to_owned(),
        json: serde_json::from_str(body).unwrap_or_default(),
    }
}

/// One node with the series `CPN`.
fn one_node() -> Cluster {
    one_node_with(|_| ())
}

fn one_node_with(configure: impl FnOnce(&mut Cluster)) -> Cluster {
    let mut cluster = Cluster::with_settings(1, &["serials.public_url=https://stamps.example"]);
    configure(&mut cluster);
    cluster.start(1);
    cluster.until_started(1);
    cluster.form();
    cluster
}
