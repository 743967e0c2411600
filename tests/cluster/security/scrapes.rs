//! The token of a node's `/metrics`.

use std::fs;

use stampede_test_support::http::{Reply, Request};

use super::{configured, start};
use crate::harness::{Cluster, until};
use crate::support::output::assert_refused;

const TOKEN: &str = "token-of-the-test-scraper";

fn scrape(cluster: &Cluster, token: &str) -> Option<Reply> {
    let request = Request::get(&cluster.metrics_address(1), "/metrics");
    request.header("authorization", &format!("Bearer {token}")).send().ok()
}

#[track_caller]
fn assert_only_probes_are_open(cluster: &Cluster, cause: &str) {
    let (status, text) = cluster.http(1, "/metrics").unwrap();
    assert!(status == 401 && text.contains(cause), "{status}: {text}");
    assert!(text.contains("security.metrics_token_file"), "{text}");

    let guessed = scrape(cluster, &TOKEN.replace("test", "best")).unwrap();
    assert_eq!((guessed.status, guessed.header("www-authenticate")), (401, "Bearer"));
    assert_eq!(cluster.http(1, "/livez").unwrap().0, 200);
}

#[test]
fn scrape_needs_the_token_but_no_leader_and_no_ledger() {
    let (mut cluster, _ca) = configured(3);
    let file = cluster.path("metrics.token");
    cluster.settings.push(format!("security.metrics_token_file={}", file.display()));
    start(&mut cluster);
    assert_only_probes_are_open(&cluster, "cannot be read");
    until("the node is ready", || cluster.http(1, "/readyz").unwrap().0 == 200);

    fs::write(&file, TOKEN).unwrap();
    assert!(scrape(&cluster, TOKEN).unwrap().text().contains("stampede_received_idr"));
    assert_only_probes_are_open(&cluster, "Authorization: Bearer TOKEN");

    // Node 3 alone can neither lead nor permit a rebuild.
    cluster.kill(1);
    cluster.kill(2);
    fs::write(cluster.data_dir(1).join("ledger/CURRENT"), "damaged").unwrap();
    cluster.start(1);
    until("a scrape shows that node 1 waits", || {
        let page = scrape(&cluster, TOKEN).map(|reply| reply.text()).unwrap_or_default();
        page.lines().any(|line| line.starts_with("stampede_waiting_for_stores 1"))
    });
    assert_only_probes_are_open(&cluster, "Authorization: Bearer TOKEN");
}

#[test]
fn validation_warns_of_a_node_that_would_refuse_every_scrape() {
    let (cluster, _ca) = configured(1);
    let mut validate = cluster.client();
    validate.args(["config", "validate", "--config", "shared.toml", "--config", "node-1.toml"]);
    validate.args(["--set", "security.tls_dir=tls", "--set", "listen.metrics=0.0.0.0:9464"]);

    let output = validate.current_dir(cluster.path("")).output().unwrap();
    let warning = "/metrics refuses every scrape, because security.metrics_token_file is not set";
    assert_refused(&output, 0, warning);
}
