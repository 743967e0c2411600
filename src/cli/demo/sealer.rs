//! The demo's sealer, with a signing certificate of its own and a letter to stamp.

use std::fs;
use std::path::Path;
use std::time::Duration;

use reqwest::{Method, Url};
use stampede_base::exit::Failure;
use stampede_client::connection::credentials::Credentials;
use stampede_config::tls_dir::signing;

use super::process::{Process, cannot, stampede};

pub(super) const LETTER_FILE: &str = "letter.pdf";
const LETTER: &[u8] = include_bytes!("../../../examples/letter.pdf");
const ISSUER: &str = "stampede demo";
const CERTIFICATE_LIFETIME: Duration = Duration::from_secs(365 * 24 * 60 * 60);

#[derive(Debug, Clone, Copy)]
pub(super) struct Ports {
    pub(super) documents: u16,
    pub(super) metrics: u16,
}

impl Ports {
    /// Returns the sealer's ports. With the default `base`, commands find the sealer without
    /// `--sealer`.
    pub(super) const fn new(base: u16) -> Self {
        Self { documents: base + 5, metrics: base + 6 }
    }
}

/// Starts a sealer whose QR images lead to the first of `nodes`.
pub(super) fn start(folder: &Path, ports: Ports, nodes: &[String]) -> Result<Process, Failure> {
    fs::write(folder.join(LETTER_FILE), LETTER).map_err(cannot("write the sample letter"))?;
    signing::create(folder, folder, ISSUER, CERTIFICATE_LIFETIME, false)?;
    let mut sealer = stampede()?;
    // The user's variables may name another cluster, its credentials or another sealer's files.
    for (name, _) in
        std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"STAMPEDE_"))
    {
        sealer.env_remove(name);
    }
    sealer.args(["sealer", "--log-format", "text", "--server", &nodes.join(",")]);
    sealer
        .arg("--signing-cert")
        .arg(folder.join(signing::CERTIFICATE))
        .arg("--signing-key")
        .arg(folder.join(signing::KEY));
    sealer.args(["--public-url", &format!("http://{}", nodes[0])]);
    sealer.args(["--listen", &format!("127.0.0.1:{}", ports.documents)]);
    sealer.args(["--metrics-listen", &format!("127.0.0.1:{}", ports.metrics)]);
    Process::start("the sealer".to_owned(), sealer, folder.join("sealer.log"))
}

pub(super) async fn is_ready(ports: Ports) -> Result<bool, Failure> {
    let probe = Url::parse(&format!("http://127.0.0.1:{}/readyz", ports.metrics)).expect("a URL");
    let response = Credentials::default()
        .request(Method::GET, probe)?
        .timeout(super::START_TIMEOUT)
        .send()
        .await;
    Ok(response.is_ok_and(|response| response.status().is_success()))
}
