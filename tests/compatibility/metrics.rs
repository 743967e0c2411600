//! Metric names, types, labels and label values, from the pages of a running cluster.

use std::time::{Duration, Instant};

use crate::harness::{Cluster, WAIT_TIMEOUT};
use crate::support::contract::{self, Facts};
use crate::support::metrics_page;

const FILE: &str = "metrics.txt";

/// Labels whose values depend on the build, the cluster or the calls that it has served.
const OPEN_LABELS: [&str; 16] = [
    "cluster_id",
    "cluster_name",
    "features",
    "grpc_code",
    "grpc_method",
    "grpc_service",
    "grpc_type",
    "le",
    "node",
    "node_id",
    "node_name",
    "peer",
    "profile",
    "revision",
    "series",
    "version",
];

/// Some series appear only on the leader, or after a first measurement, so this scrapes until none is missing.
fn scrape_all(cluster: &Cluster) -> Facts {
    let released = contract::released(FILE);
    let mut today = Facts::new();
    let start = Instant::now();
    loop {
        let pages = cluster.nodes().into_iter().filter_map(|node| cluster.http(node, "/metrics"));
        today.extend(pages.flat_map(|(_, page)| metrics_page::facts(&page, &OPEN_LABELS)));
        // A recording cannot know what it waits for.
        let is_complete =
            if contract::is_recording() { start.elapsed() > Duration::from_secs(10) } else { released.is_subset(&today) };
        if is_complete || start.elapsed() > WAIT_TIMEOUT {
            return today;
        }
        std::thread::sleep(Duration::from_millis(250));
    }
}

#[test]
fn released_metrics_are_served() {
    let today = scrape_all(&Cluster::running());
    contract::check(FILE, &today);
}
