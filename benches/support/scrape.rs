//! Benchmark of the cost of a `/metrics` scrape.

use std::time::Instant;

use stampede_test_support::http::Request;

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
    let reply = Request::get(address, path).send_async().await.ok()?;
    (reply.status == 200).then(|| reply.text())
}
