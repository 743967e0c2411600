//! Tests of `stampede sealer`, and the fixture that runs one beside a cluster.

mod failures;
mod gate;
mod keys;
#[cfg(target_os = "linux")]
mod limits;
mod requests;
mod room;
mod upload;

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use serde_json::Value;
use sha2::{Digest as _, Sha256};
use stampede_input::metrics_page::MetricsPage;
use stampede_test_support::http::{Reply, Request};

use crate::harness::{Cluster, free_port, until};
use crate::support::output::elements;
use crate::support::steps::one_node;

const ACCOUNT: &str = "shop.buyer";
/// Text in every document of these tests, which no log may repeat.
const PRIVATE_TEXT: &str = "Confidential";

/// A sealer process. It is killed on drop, and its workers end with it.
pub(crate) struct Sealer {
    child: Child,
    pub(crate) address: String,
    pub(crate) metrics_address: String,
    log: PathBuf,
}

impl Sealer {
    /// Starts a sealer with further arguments, and waits until it is ready. All sealers of a
    /// cluster share the files in its folder `signing`.
    pub(crate) fn start(cluster: &Cluster, args: &[&str]) -> Self {
        let sealer = Self::spawn(cluster, cluster.client(), args);
        sealer.until_ready();
        sealer
    }

    /// Like [`Self::start`], for a secure cluster: with the role sealer, and with HTTPS.
    pub(crate) fn secure(cluster: &Cluster) -> Self {
        let authority = path(cluster, "certs");
        let folder = path(cluster, "certs/sealer-one");
        if !Path::new(&folder).exists() {
            let create = ["cert", "create-client", "sealer", "one", "--hosts", "localhost"];
            cluster.json(None, &[&create[..], &["--dir", &authority]].concat());
        }
        let certificate = format!("{folder}/tls.crt");
        let key = format!("{folder}/tls.key");
        Self::start(
            cluster,
            &["--tls-dir", &folder, "--https-cert", &certificate, "--https-key", &key],
        )
    }

    /// Returns once its ports are open.
    fn spawn(cluster: &Cluster, mut program: Command, args: &[&str]) -> Self {
        if !cluster.path("signing").exists() {
            cluster.json(
                None,
                &["cert", "signing", "--name", "Test issuer", "--out", &path(cluster, "signing")],
            );
        }
        let [port, metrics_port] = [free_port(), free_port()];
        let [address, metrics_address] =
            [port, metrics_port].map(|port| format!("127.0.0.1:{port}"));
        let log = cluster.path(&format!("sealer-{port}.log"));
        program
            .args(["sealer", "--listen", &address, "--metrics-listen", &metrics_address])
            .args(args);
        program
            .env("STAMPEDE_SEALER_PUBLIC_URL", "https://meterai.example")
            .env("STAMPEDE_SEALER_WORKERS", "2");
        program.env("STAMPEDE_SEALER_SIGNING_CERT", cluster.path("signing/signing.crt"));
        program.env("STAMPEDE_SEALER_SIGNING_KEY", cluster.path("signing/signing.key"));
        let child = program
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(fs::File::create(&log).unwrap())
            .spawn()
            .unwrap();
        let mut sealer = Self { child, address, metrics_address, log };
        until("the sealer has started", || {
            assert_eq!(sealer.child.try_wait().unwrap(), None);
            Request::get(&sealer.metrics_address, "/startupz")
                .send()
                .is_ok_and(|reply| reply.status == 200)
        });
        sealer
    }

    fn until_ready(&self) {
        until("the sealer is ready", || self.probe("/readyz").status == 200);
    }

    fn until_not_ready(&self, cause: &str) {
        until(&format!("the sealer is not ready because of {cause:?}"), || {
            let reply = self.probe("/readyz");
            reply.status == 503 && reply.text().contains(cause)
        });
    }

    fn probe(&self, path: &str) -> Reply {
        Request::get(&self.metrics_address, path).send().unwrap()
    }

    /// Takes the series without the prefix `stampede_sealer_`.
    fn metric(&self, series: &str) -> u64 {
        let value = MetricsPage::parse(&self.probe("/metrics").text())
            .value(&format!("stampede_sealer_{series}"));
        value.unwrap_or_else(|| panic!("no {series}")).to_string().parse().unwrap()
    }

    /// Sends a document to the account's route.
    fn post(&self, query: &str, document: &[u8]) -> Reply {
        self.post_with(query, &[], document)
    }

    fn post_with(&self, query: &str, headers: &[&str], document: &[u8]) -> Reply {
        upload::send(&self.address, &request_line(query), headers, document).unwrap()
    }

    /// Sends only the head of a request to the account's route.
    fn open(&self, query: &str, headers: &[&str]) -> TcpStream {
        upload::open(&self.address, &request_line(query), headers).unwrap()
    }

    fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    fn wait(&mut self) -> ExitStatus {
        until("the sealer has ended", || self.child.try_wait().unwrap().is_some());
        self.child.wait().unwrap()
    }
}

impl Drop for Sealer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        if std::thread::panicking() {
            eprintln!("--- log of the sealer at {}\n{}", self.address, self.log());
        }
    }
}

fn path(cluster: &Cluster, name: &str) -> String {
    cluster.path(name).display().to_string()
}

fn request_line(query: &str) -> String {
    format!("POST /v1/accounts/{ACCOUNT}/documents?{query}")
}

/// Starts a cluster of one node, in which the account has bought stamps. Also returns the order.
fn cluster_with_stamps(count: u32) -> (Cluster, String) {
    let cluster = one_node();
    let order = cluster.buy_for(ACCOUNT, count);
    (cluster, order)
}

fn read_account(cluster: &Cluster, what: &str) -> Value {
    let reply = Request::get(&cluster.client_address(1), &format!("/v1/accounts/{ACCOUNT}/{what}"))
        .send()
        .unwrap();
    assert_eq!(reply.status, 200, "{}", reply.text());
    reply.json()
}

fn unused(cluster: &Cluster) -> u64 {
    read_account(cluster, "balance")["unused"].as_u64().unwrap()
}

/// Returns the digests of the sealed files, for each stamp on the document.
fn seals(cluster: &Cluster, document: &[u8]) -> Vec<Vec<String>> {
    let listed = read_account(cluster, &format!("stamps?document_sha256={}", sha256(document)));
    elements(&listed["stamps"])
        .map(|it| serde_json::from_value(it["sealed_sha256"].clone()).unwrap())
        .collect()
}

fn sha256(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

/// Returns a PDF of one page, which differs for each name.
fn document(name: &str) -> Vec<u8> {
    document_with(format!("({PRIVATE_TEXT} {name})").as_bytes())
}

/// Returns a PDF of one page, with a further object.
fn document_with(object: &[u8]) -> Vec<u8> {
    document_with_catalog("", object)
}

/// Like [`document_with`], with further entries in the PDF's catalogue.
pub(crate) fn document_with_catalog(entries: &str, object: &[u8]) -> Vec<u8> {
    document_with_entries(entries, "", object)
}

/// Like [`document_with`], with further entries in the catalogue and in the page.
fn document_with_entries(catalog: &str, page: &str, object: &[u8]) -> Vec<u8> {
    let catalog = format!("<</Type/Catalog/Pages 2 0 R{catalog}>>");
    let page = format!("<</Type/Page/Parent 2 0 R/MediaBox[0 0 595 842]/Resources<<>>{page}>>");
    let objects: [&[u8]; 4] =
        [catalog.as_bytes(), b"<</Type/Pages/Kids[3 0 R]/Count 1>>", page.as_bytes(), object];
    let mut file = b"%PDF-1.5\n".to_vec();
    let mut table = String::from("xref\n0 5\n0000000000 65535 f \n");
    for (number, object) in (1..).zip(objects) {
        table += &format!("{:010} 00000 n \n", file.len());
        file.extend([format!("{number} 0 obj\n").as_bytes(), object, b"\nendobj\n"].concat());
    }
    file.extend(
        format!("{table}trailer\n<</Size 5/Root 1 0 R>>\nstartxref\n{}\n%%EOF\n", file.len())
            .bytes(),
    );
    file
}

fn stream(entries: &str, content: &[u8]) -> Vec<u8> {
    [
        format!("<<{entries}/Length {}>>\nstream\n", content.len()).as_bytes(),
        content,
        b"\nendstream",
    ]
    .concat()
}
