//! Metric names, types, labels and label values, from the pages of running clusters, and the names
//! of the alerts and recording rules.

use std::time::{Duration, Instant};

use stampede_test_support::gateways::Gateways;

use crate::api::request;
use crate::harness::{Cluster, WAIT_TIMEOUT};
use crate::support::contract::{self, Facts};
use crate::support::metrics_page;
use crate::workload::level_two;
use crate::workload::level_two::documents::Sealer;

const FILE: &str = "metrics.txt";

/// Labels whose values depend on the build, the cluster or the calls that it has served.
const OPEN_LABELS: [&str; 18] = [
    "cluster_id",
    "cluster_name",
    "features",
    "grpc_code",
    "grpc_method",
    "grpc_service",
    "grpc_type",
    "key_id",
    "le",
    "node",
    "node_id",
    "node_name",
    "peer",
    "portal",
    "profile",
    "revision",
    "series",
    "version",
];

/// The three labels that name a gRPC method, which queries match together.
fn method_labels(sample: &str) -> Option<String> {
    let (labels, _) = sample.strip_prefix("grpc_server_started_total{")?.split_once('}')?;
    let labels: Facts =
        labels.split(',').filter(|label| label.starts_with("grpc_")).map(str::to_owned).collect();
    Some(format!("grpc_server_started_total{{{}}}", Vec::from_iter(labels).join(",")))
}

/// Some series appear only on the leader, or after a first measurement, so this scrapes until none
/// is missing.
fn scrape_all(clusters: &[Cluster]) -> Facts {
    let released = contract::released(FILE);
    let mut today = Facts::new();
    let start = Instant::now();
    loop {
        let pages = clusters
            .iter()
            .flat_map(|it| it.nodes().into_iter().filter_map(|node| it.http(node, "/metrics")));
        for (_, page) in pages {
            today.extend(metrics_page::facts(&page, &OPEN_LABELS));
            today.extend(page.lines().filter_map(method_labels));
        }
        // A recording cannot know what it waits for.
        let is_complete = if contract::is_recording() {
            start.elapsed() > Duration::from_secs(10)
        } else {
            released.is_subset(&today)
        };
        if is_complete || start.elapsed() > WAIT_TIMEOUT {
            return today;
        }
        std::thread::sleep(Duration::from_millis(250));
    }
}

#[test]
fn released_metrics_are_served() {
    // TLS, backups, leases, refunds and portals have metrics of their own.
    let gateways = Gateways::start();
    let (mut client, _) = level_two::run(&gateways);
    let sealer = Sealer::with_tls(&client.cluster);
    sealer.stamp(
        &mut client,
        &format!("--account {} --file documents/letter.pdf", level_two::ACCOUNT),
        "stamped.pdf",
    );
    let page = request(&sealer.metrics_address, "GET", "/metrics", "Accept: */*", "").text();
    contract::check("sealer-metrics.txt", &metrics_page::facts(&page, &OPEN_LABELS));

    let today = scrape_all(&[Cluster::running(), client.cluster]);
    contract::check(FILE, &today);
}

#[test]
fn released_alerts_and_recording_rules_keep_their_names() {
    let rules = [
        include_str!("../../cluster-config/monitoring/alerts.yml"),
        include_str!("../../cluster-config/monitoring/rules.yml"),
    ];
    let names = rules
        .iter()
        .flat_map(|file| file.lines())
        .filter_map(|line| line.trim().strip_prefix("- "));
    let names = names.filter(|name| name.starts_with("alert: ") || name.starts_with("record: "));
    contract::check("rules.txt", &names.map(str::to_owned).collect());
}
