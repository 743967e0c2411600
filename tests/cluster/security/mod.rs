//! TLS, roles and API keys, over real connections to real nodes.

mod accounts;
mod balancer;
mod certificates;
mod clerks;
mod commands;
mod connections;
mod console;
mod credentials;
mod departure;
mod events;
mod files;
mod keys;
#[cfg(target_os = "linux")]
mod machines;
mod portal_api;
mod quotas;
mod removed_nodes;
pub(crate) mod rest;
mod roles;
mod rotation;
mod scrapes;
mod seals;
mod shares;
mod unfinalized;
mod waiting;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use http_body_util::Full;
use hyper_util::client::legacy::connect::HttpConnector;
use serde_json::Value;
use stampede_config::tls_dir;
use stampede_net::security::{Connector, Dialer};
use stampede_peers::Fault;
use stampede_test_support::block_on;
use tonic::codegen::Service as _;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

use crate::harness::{Cluster, until};
use crate::support::output::assert_ok;
use crate::support::steps::Steps as _;

/// A CA in a folder, made with the product's commands.
pub(crate) struct Ca(PathBuf);

impl Ca {
    fn new(folder: PathBuf, cluster: &str) -> Self {
        let ca = Self(folder);
        ca.cert(&["create-ca", cluster]);
        ca
    }

    fn cert(&self, args: &[&str]) {
        let output = Command::new(env!("CARGO_BIN_EXE_stampede"))
            .arg("cert")
            .args(args)
            .arg("--dir")
            .arg(&self.0)
            .output();
        assert_ok(&output.unwrap());
    }

    fn folder(&self, name: &str) -> String {
        self.0.join(name).display().to_string()
    }

    fn node(&self, host: &str) -> String {
        self.cert(&["create-node", host]);
        self.folder(host)
    }

    fn client(&self, role: &str, name: &str) -> String {
        self.cert(&["create-client", role, name]);
        self.folder(&format!("{role}-{name}"))
    }

    /// Runs `cert create-client` as an admin of `cluster`, whose nodes may object.
    fn create_client(&self, cluster: &Cluster, args: &str) -> Output {
        let command = ["cert", "create-client", "--dir", &self.anonymous()];
        cluster.client().args(command).args(args.split_whitespace()).output().unwrap()
    }

    /// A folder that only trusts this CA.
    fn anonymous(&self) -> String {
        self.0.display().to_string()
    }

    /// Makes another CA's client trust this one's servers.
    fn trusted_by(&self, folder: String) -> String {
        fs::copy(self.0.join("ca.crt"), Path::new(&folder).join("ca.crt")).unwrap();
        folder
    }
}

/// Configures nodes that share the link `tls` to their folder, and commands that are an admin's.
fn configured(nodes: usize) -> (Cluster, Ca) {
    let mut cluster = Cluster::new(nodes);
    let ca = Ca::new(cluster.path("certs"), "test");
    std::os::unix::fs::symlink(ca.node("localhost"), cluster.path("tls")).unwrap();
    cluster.settings = vec![
        format!("security.tls_dir={}", cluster.path("tls").display()),
        "security.metrics_tls=false".to_owned(),
        "serials.public_url=https://meterai.example".to_owned(),
    ];
    cluster.tls_dir = Some(ca.client("admin", "ops").into());
    (cluster, ca)
}

fn start(cluster: &mut Cluster) {
    cluster.start_all();
    cluster.form();
    until("all nodes have the series", || cluster.same_digest());
}

pub(crate) fn secure(nodes: usize) -> (Cluster, Ca) {
    let (mut cluster, ca) = configured(nodes);
    start(&mut cluster);
    (cluster, ca)
}

/// Runs a command with the credentials in `folder`.
fn run_as(cluster: &Cluster, folder: &str, args: &[&str]) -> Output {
    cluster.stampede(&[args, &["--tls-dir", folder, "-o", "json"]].concat())
}

/// Waits until the leader has recorded so many keys of the members' certificates.
fn until_keys_recorded(cluster: &Cluster, count: usize) {
    let file = cluster.path("keys.jsonl").display().to_string();
    until("the members' keys are recorded", || {
        let is_exported = cluster.stampede(&["audit", "export", &file]).status.success();
        is_exported
            && fs::read_to_string(&file).unwrap().matches("RECORD_NODE_KEY").count() >= count
    });
}

/// Counts the log entries, except those in which the nodes record their callers and their keys.
fn writes(cluster: &Cluster) -> usize {
    let is_record = |line: &Value| {
        line["cluster"]["command"].as_str().is_some_and(|command| command.starts_with("RECORD_"))
    };
    let admin = cluster.path("certs/admin-ops").display().to_string();
    roles::audit(cluster, &admin).iter().filter(|line| !is_record(line)).count()
}

/// Counts the event streams that the nodes have started to serve.
fn watches(cluster: &Cluster) -> u64 {
    let pages: String =
        cluster.nodes().into_iter().map(|node| cluster.http(node, "/metrics").unwrap().1).collect();
    let page = stampede_input::metrics_page::MetricsPage::parse(&pages);
    page.sum_with("grpc_server_started_total", &["grpc_method=\"WatchLedger\""])
        .unwrap_or(0.0)
        .to_string()
        .parse()
        .unwrap()
}

/// Connects with the credentials in `folder`.
async fn connect_as(folder: &str, endpoint: &Endpoint) -> Channel {
    let connector = Connector::Tcp(HttpConnector::new(), dialer(folder));
    endpoint.connect_with_connector(connector).await.unwrap()
}

fn dialer(folder: &str) -> Dialer {
    let folder = Path::new(folder);
    let pair = folder.join("tls.crt").exists().then(|| tls_dir::key_pair(folder).unwrap());
    Dialer::of_client(&tls_dir::certificates(&folder.join("ca.crt")).unwrap(), pair.as_ref())
        .unwrap()
}

/// Calls each path with a message that cannot be decoded, so that no call has an effect. Returns
/// each denial, or why there is no connection.
fn denials(dialer: &Dialer, address: &str, paths: &[&str]) -> Result<Vec<Option<Status>>, String> {
    denials_in(None, dialer, address, paths)
}

/// Like [`denials`], for the ledger of a drill.
fn denials_in(
    drill: Option<u64>,
    dialer: &Dialer,
    address: &str,
    paths: &[&str],
) -> Result<Vec<Option<Status>>, String> {
    let calls = async {
        let endpoint = Endpoint::from_shared(format!("http://{address}")).unwrap();
        let channel = endpoint
            .connect_with_connector(Connector::Tcp(HttpConnector::new(), dialer.clone()))
            .await;
        let mut channel = channel.map_err(|error| Fault::of_error(&error).to_string())?;
        let mut denials = Vec::new();
        for path in paths {
            let body = tonic::body::Body::new(Full::new(bytes::Bytes::from_static(&[
                0, 0, 0, 0, 1, 0xff,
            ])));
            let mut request = hyper::Request::post(*path)
                .header("content-type", "application/grpc")
                .body(body)
                .unwrap();
            if let Some(id) = drill {
                request.headers_mut().insert("stampede-drill", id.into());
            }
            std::future::poll_fn(|context| channel.poll_ready(context)).await.unwrap();
            let response =
                channel.call(request).await.map_err(|error| Fault::of_error(&error).to_string())?;
            let status = Status::from_header_map(response.headers());
            denials.push(status.filter(|status| {
                matches!(status.code(), Code::Unauthenticated | Code::PermissionDenied)
            }));
        }
        Ok(denials)
    };
    block_on(calls)
}

fn repository_file(path: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap()
}

/// Returns the shell block of the page on security that starts with `start`.
fn manual_block(start: &str) -> String {
    let manual = repository_file("docs/operate/security.md");
    let rest = manual.split("```sh\n").find(|rest| rest.starts_with(start)).unwrap();
    rest.split("```").next().unwrap().to_owned()
}
