//! Stamped PDFs, their seals and references, and the sealer that makes them.

use std::fs;
use std::net::TcpStream;

use serde_json::Value;

use super::{ACCOUNT, Client, buy};
use crate::api::request;
use crate::harness::{BackgroundCommand, Cluster, free_port, until};
use crate::workload::secure::LIFETIME;

pub(crate) const LETTER: &[u8] = include_bytes!("../../../../examples/letter.pdf");

/// Each stamped file in `documents/`, with the arguments of the request that made it.
pub(crate) const STAMPED: [(&str, &str); 4] = [
    ("once.pdf", "--file documents/letter.pdf --ref letter/1"),
    (
        "moved.pdf",
        "--file documents/letter.pdf --ref letter/1 --page 1 --x 25mm --y 50% --width 40mm",
    ),
    ("twice.pdf", "--file documents/once.pdf --ref letter/2 --additional"),
    ("no-reference.pdf", "--file documents/moved.pdf --additional"),
];

/// A sealer process, which is killed on drop.
pub(crate) struct Sealer {
    pub(crate) address: String,
    pub(crate) metrics_address: String,
    _process: BackgroundCommand,
}

impl Sealer {
    /// Starts a sealer with a new signing certificate, for a cluster without TLS.
    pub(crate) fn plain(cluster: &Cluster) -> Self {
        cluster.json(
            None,
            &[
                "cert",
                "signing",
                "--name",
                "Issuer",
                "--out",
                cluster.path("signing").to_str().unwrap(),
            ],
        );
        Self::start(cluster, "")
    }

    /// Starts a sealer with the certificates of [`create_files`].
    pub(crate) fn with_tls(cluster: &Cluster) -> Self {
        let folder = cluster.path("certs/sealer-one").display().to_string();
        Self::start(
            cluster,
            &format!(
                "--tls-dir {folder} --https-cert {folder}/tls.crt --https-key {folder}/tls.key"
            ),
        )
    }

    fn start(cluster: &Cluster, arguments: &str) -> Self {
        let address = format!("127.0.0.1:{}", free_port());
        let metrics_address = format!("127.0.0.1:{}", free_port());
        let signing = cluster.path("signing").display().to_string();
        let line = format!(
            "sealer --listen {address} --metrics-listen {metrics_address} --workers 1 \
             --signing-cert {signing}/signing.crt --signing-key {signing}/signing.key \
             --public-url https://stamps.example {arguments}"
        );
        let process = cluster.spawn_command(&line.split_whitespace().collect::<Vec<_>>());
        process.until_printed("sealer_starting");
        until("the sealer listens", || TcpStream::connect(&metrics_address).is_ok());
        until("the sealer is ready", || {
            request(&metrics_address, "GET", "/readyz", "Accept: */*", "").status == 200
        });
        Self { address, metrics_address, _process: process }
    }

    /// Runs `stamp apply` as the portal `shop`.
    pub(crate) fn stamp(&self, client: &mut Client, arguments: &str, out: &str) -> Value {
        let credentials = "--tls-dir certs --api-key-file keys/shop.key";
        client.run(&format!(
            "stamp apply {arguments} --out {out} --sealer {} {credentials}",
            self.address
        ))
    }
}

pub(super) fn create_files(client: &mut Client) {
    client.run(&format!("cert signing --name Issuer --out signing {LIFETIME}"));
    client.run(&format!("cert create-client sealer one --hosts localhost {LIFETIME}"));
    fs::create_dir(client.file("documents")).unwrap();
    fs::write(client.file("documents/letter.pdf"), LETTER).unwrap();
}

/// Returns commands that are safe to repeat.
pub(super) fn stamp(client: &mut Client) -> Vec<String> {
    let order = buy(client, 10, 5);
    let sealer = Sealer::with_tls(&client.cluster);
    sealer.stamp(client, &format!("{order} --file documents/letter.pdf --preview"), "preview.pdf");
    for (name, arguments) in STAMPED {
        sealer.stamp(
            client,
            &format!("--account {ACCOUNT} {arguments}"),
            &format!("documents/{name}"),
        );
    }
    let digest = "1c".repeat(32);
    let repeatable = vec![
        format!("stamp apply {order} --sha256 {digest} --ref copy-1"),
        format!("stamp apply --account {ACCOUNT} --sha256 {digest} --ref copy-2"),
    ];
    for line in &repeatable {
        client.run(line);
    }
    repeatable
}

pub(super) fn verifications() -> impl Iterator<Item = String> {
    let names = STAMPED.into_iter().map(|(name, _)| name).chain(["lost.pdf"]);
    names.map(|name| format!("stamp verify documents/{name}"))
}
