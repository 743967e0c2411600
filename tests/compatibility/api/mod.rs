//! Network interfaces: gRPC, REST, webhooks and probes, and who may call them.

mod access;
mod http;
mod openapi;
mod proto;
mod rest;
mod sealer;

use stampede_test_support::http::{Reply, Request};

use crate::harness::Cluster;

/// Returns the status, the content type without its parameters, and the reason of an error.
fn summary(reply: &Reply) -> String {
    let content_type = reply.header("content-type").split(';').next().unwrap();
    let json = reply.json();
    let reason = json["reason"].as_str().unwrap_or_default();
    format!("{} {content_type} {reason}", reply.status).trim().to_owned()
}

/// Sends a request to the host `node`, as in the recordings, with one header of the caller's.
pub(crate) fn request(
    address: &str,
    method: &str,
    path: &str,
    header: &str,
    body: impl AsRef<[u8]>,
) -> Reply {
    let headers = [("host", "node"), header.split_once(": ").unwrap()];
    let request = Request::new(address, &format!("{method} {path}")).headers(&headers);
    request.body(body.as_ref().to_vec()).send().unwrap()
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
