//! Benchmark of stamping PDFs on one core, beside pyHanko on the same files.
//!
//! The sealer does its whole job: HTTP, the worker process, and two commits for each document.
//! pyHanko only labels and signs, in memory. Each has the first core to itself in its turn, and the
//! nodes and the client have the others.

use std::cell::Cell;
use std::ffi::OsStr;
use std::fs;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::try_join_all;
use http_body_util::{BodyExt, Full};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use stampede_test_support::process::Process;

use super::cluster::Cluster;
use super::failed::BenchError;
use super::results::{grouped, median};
use super::scrape::get;
use super::{machine, process, settings};
use crate::load::orders::ACCOUNT;

const FILES: [&str; 3] = ["letter", "contract", "scan"];
const LARGE_FILE: &str = "large-scan";
/// Enough to keep the sealer busy while other documents wait for their commits.
const CALLERS: usize = 32;
const WARM_UP: Duration = Duration::from_secs(1);
/// Maximum number of stamps of one order. One is bought for each second of stamping.
const ORDER_STAMPS: &str = "10000";

/// # Errors
/// A document was not stamped, or a program could not be run.
pub async fn beside_pyhanko() -> Result<(), BenchError> {
    let last = std::thread::available_parallelism().map_or(0, |cores| cores.get() - 1);
    if last == 0 || !process::pin(std::process::id(), &format!("1-{last}")) {
        println!("documents: skipped, because taskset cannot give the sealer a core of its own\n");
        return Ok(());
    }
    let result = measure().await;
    process::pin(std::process::id(), &format!("0-{last}"));
    result
}

async fn measure() -> Result<(), BenchError> {
    let rounds = settings::rounds()?;
    let seconds = settings::window()?.map_or(3, |window| window.as_secs());
    let cluster = Cluster::start().await;
    let folder = cluster.path("documents");
    command(&cluster, &["cert", "signing", "--name", "Benchmark", "--out", &folder]).await?;
    peer(&["generate", &folder]).await?;
    let sealer = Sealer::start(&cluster, &folder).await?;
    println!("documents a second on one core, as medians of {rounds} rounds");
    for name in FILES {
        let path = format!("{folder}/{name}.pdf");
        let file = Bytes::from(fs::read(&path)?);
        let mut windows = Vec::new();
        for _ in 0..rounds {
            buy(&cluster, WARM_UP.as_secs() + seconds).await?;
            sealer.window(&file, WARM_UP).await?;
            let (rate, cpu_ms) = sealer.window(&file, Duration::from_secs(seconds)).await?;
            let peer_rate =
                peer(&["rate", &folder, &path, &seconds.to_string()]).await?.json()?.as_f64();
            windows.push([
                rate,
                cpu_ms,
                peer_rate.ok_or_else(|| BenchError::failed("pyHanko", "it printed no rate"))?,
            ]);
        }
        let [rate, cpu_ms, peer_rate] =
            [0, 1, 2].map(|at| median(windows.iter().map(|window| window[at])).unwrap());
        println!(
            "  {name} of {} bytes: the sealer {} ({cpu_ms:.2} ms of CPU each), pyHanko \
             {peer_rate:.1}: {:.1} times",
            grouped(file.len() as f64),
            grouped(rate),
            rate / peer_rate
        );
    }
    drop(sealer);

    // A new sealer, whose peak is that of this one file.
    let sealer = Sealer::start(&cluster, &folder).await?;
    let path = format!("{folder}/{LARGE_FILE}.pdf");
    let file = Bytes::from(fs::read(&path)?);
    let before: u64 = sealer.processes().map(|pid| process::memory(pid).resident_mib).sum();
    buy(&cluster, 1).await?;
    sealer.stamp(&file).await?;
    let peaks: Vec<u64> =
        sealer.processes().map(|pid| process::memory(pid).resident_mib_max).collect();
    let peer_memory = peer(&["memory", &folder, &path]).await?.json()?;
    println!(
        "resident MiB before and at the peak of one scan of {} bytes",
        grouped(file.len() as f64)
    );
    println!(
        "  the sealer and its workers: {before} and {} (each: {peaks:?})",
        peaks.iter().sum::<u64>()
    );
    println!("  pyHanko, from file to file: {} and {}\n", peer_memory[0], peer_memory[1]);
    Ok(())
}

fn on_first_core(program: &OsStr) -> Command {
    let mut command = Command::new("taskset");
    command.args(["-c", "0"]).arg(program).env("STAMPEDE_CONTEXT", "none");
    command
}

async fn peer(arguments: &[&str]) -> Result<process::Finished, BenchError> {
    let mut python = on_first_core("python3".as_ref());
    python
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/benches/support/documents.py"))
        .args(arguments);
    process::run(python).await
}

async fn servers(cluster: &Cluster) -> String {
    let leader = cluster.leader().await;
    let nodes = [leader].into_iter().chain(cluster.nodes().filter(|node| *node != leader));
    nodes.map(|node| cluster.client_address(node)).collect::<Vec<_>>().join(",")
}

async fn command(cluster: &Cluster, arguments: &[&str]) -> Result<process::Finished, BenchError> {
    let mut command = settings::stampede();
    command.args(arguments).args(["-o", "json"]).env("STAMPEDE_SERVER", servers(cluster).await);
    process::run(command).await
}

async fn buy(cluster: &Cluster, orders: u64) -> Result<(), BenchError> {
    for _ in 0..orders {
        let place =
            ["order", "place", "--series", "BEN", "--account", ACCOUNT, "--quantity", ORDER_STAMPS];
        let order = command(cluster, &place).await?.json()?;
        command(
            cluster,
            &[
                "order",
                "pay",
                order["order_id"].as_str().unwrap_or_default(),
                "--gateway",
                "manual",
            ],
        )
        .await?;
    }
    Ok(())
}

/// A sealer with its default settings. It is killed on drop, and its workers end with it.
struct Sealer {
    child: Process,
    url: String,
    client: Client<HttpConnector, Full<Bytes>>,
}

impl Sealer {
    async fn start(cluster: &Cluster, folder: &str) -> Result<Self, BenchError> {
        let ports = machine::free_ports(2);
        let [address, metrics] = [0, 1].map(|at| format!("127.0.0.1:{}", ports[at]));
        let mut command = on_first_core(settings::stampede().get_program());
        let log = cluster.path("sealer.log");
        command.args([
            "sealer",
            "--server",
            &servers(cluster).await,
            "--public-url",
            "https://meterai.example",
        ]);
        command.args([
            "--signing-cert",
            &format!("{folder}/signing.crt"),
            "--signing-key",
            &format!("{folder}/signing.key"),
        ]);
        command.args(["--listen", &address, "--metrics-listen", &metrics]);
        let child = command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(fs::File::create(&log)?)
            .spawn()?;
        let mut tcp = HttpConnector::new();
        tcp.set_nodelay(true);
        let url = format!("http://{address}/v1/accounts/{ACCOUNT}/documents");
        let client = Client::builder(TokioExecutor::new()).build(tcp);
        let sealer = Self { child: Process(child), url, client };
        let has_exited = || process::has_exited(sealer.child.0.id());
        cluster
            .until("the sealer is ready", async || {
                has_exited() || get(&metrics, "/readyz").await.is_some()
            })
            .await;
        if has_exited() {
            return Err(BenchError::Program {
                program: "stampede sealer".to_owned(),
                cause: process::log_tail(&log),
            });
        }
        Ok(sealer)
    }

    fn processes(&self) -> impl Iterator<Item = u32> {
        process::with_children(&[self.child.0.id()]).into_iter()
    }

    /// Stamps `file` under a new reference, so that it uses a new stamp.
    async fn stamp(&self, file: &Bytes) -> Result<(), BenchError> {
        let failed = |cause: String| BenchError::failed("stamping a document", cause);
        // pyHanko gets a position too, so neither renders the page.
        let query = format!("x=40%25&y=70%25&document_ref={}", uuid::Uuid::now_v7());
        let request = hyper::Request::post(format!("{}?{query}", self.url));
        let request = request
            .header("content-type", "application/pdf")
            .body(Full::new(file.clone()))
            .unwrap();
        let (head, body) = self
            .client
            .request(request)
            .await
            .map_err(|error| failed(error.to_string()))?
            .into_parts();
        let body = body.collect().await.map_err(|error| failed(error.to_string()))?.to_bytes();
        if !head.status.is_success() {
            return Err(failed(format!("{}: {}", head.status, String::from_utf8_lossy(&body))));
        }
        if head.headers.contains_key("stampede-code")
            && body.len() > file.len()
            && body.starts_with(file)
        {
            Ok(())
        } else {
            Err(failed("the response is not the file with a stamp".to_owned()))
        }
    }

    /// Returns documents a second, and the milliseconds of CPU that the sealer spent on each.
    async fn window(&self, file: &Bytes, length: Duration) -> Result<(f64, f64), BenchError> {
        let cpu_time = || process::cpu_time_with_children(&[self.child.0.id()]);
        let cpu_before = cpu_time();
        let begun = Instant::now();
        let count = Cell::new(0.0);
        let caller = async |_| {
            while begun.elapsed() < length {
                self.stamp(file).await?;
                count.set(count.get() + 1.0);
            }
            Ok::<(), BenchError>(())
        };
        try_join_all((0..CALLERS).map(&caller)).await?;
        let rate = count.get() / begun.elapsed().as_secs_f64();
        Ok((rate, (cpu_time() - cpu_before).as_secs_f64() * 1e3 / count.get()))
    }
}
