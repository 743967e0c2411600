//! Benchmark of the cost of a `/metrics` scrape.

use std::time::Instant;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::cluster::Cluster;

const SCRAPES: usize = 1_000;

pub async fn scrape(cluster: &Cluster) {
    let address = cluster.metrics_address(cluster.leader().await);
    let mut took = Vec::new();
    let mut page = String::new();
    for _ in 0..SCRAPES {
        let begun = Instant::now();
        page = get(&address, "/metrics").await.expect("a page of metrics");
        took.push(begun.elapsed());
    }
    took.sort_unstable();
    let series = page.lines().filter(|line| !line.starts_with('#')).count();
    let kib = page.len() / 1024;
    println!(
        "a scrape of the leader: {series} series, {kib} KiB, p50 {:.1?}, p99 {:.1?}\n",
        took[SCRAPES / 2],
        took[SCRAPES * 99 / 100]
    );
}

/// Returns the body of the response if its status is 200.
pub async fn get(address: &str, path: &str) -> Option<String> {
    let mut stream = TcpStream::connect(address).await.ok()?;
    // 1.0: the answer ends with its connection.
    stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).await.ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.ok()?;
    Some(answer.strip_prefix("HTTP/1.0 200")?.split_once("\r\n\r\n")?.1.to_owned())
}
