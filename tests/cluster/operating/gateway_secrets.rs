//! Tests of nodes that hold different secrets for a gateway.

use std::fs;

use super::{until_healthy, until_reported};
use crate::harness::{Cluster, XENDIT_TOKEN, until};
use crate::support::output::stderr_of;

fn until_differ(cluster: &Cluster, expected: [u64; 2]) {
    let of_node = |node| {
        ["midtrans", "xendit"].map(|gateway| {
            cluster
                .metric(node, &format!("stampede_gateway_secrets_differ{{gateway=\"{gateway}\"}}"))
        })
    };
    until(&format!("every node publishes {expected:?}"), || {
        cluster.nodes().into_iter().all(|node| of_node(node) == expected.map(Some))
    });
}

fn write(cluster: &Cluster, file: &str, text: &str) {
    fs::write(cluster.path("next"), text).unwrap();
    fs::rename(cluster.path("next"), cluster.path(file)).unwrap();
}

#[test]
fn health_names_the_nodes_whose_gateway_secrets_differ_and_follows_reloads() {
    let mut cluster = Cluster::new(3);
    for node in cluster.nodes() {
        let tokens = format!("tokens-{node}");
        let keys = format!("keys-{node}");
        write(&cluster, &tokens, if node == 2 { "hush-typo" } else { XENDIT_TOKEN });
        write(&cluster, &keys, "SB-hush");

        let tokens = format!("gateways.xendit_tokens_file={}", cluster.path(&tokens).display());
        let keys = format!("gateways.midtrans_keys_file={}", cluster.path(&keys).display());
        cluster.start_with(node, &[&tokens, &keys]);
        cluster.until_started(node);
    }
    cluster.form();

    let wrong = "Xendit secrets differ in gateways.xendit_tokens_file: secret A on nodes 1, 3; \
                 secret B on node 2";
    let health = until_reported(&cluster, "health", &[wrong, "during a rotation"]);
    assert_eq!(health.status.code(), Some(11));
    until_differ(&cluster, [0, 1]);
    for node in cluster.nodes() {
        until("the node is ready", || cluster.http(node, "/readyz").unwrap().0 == 200);
        until("the difference is logged", || cluster.log(node).contains(wrong));
        let shown = [cluster.log(node), stderr_of(&health)].concat();
        assert!(!shown.contains("hush") && !shown.contains(XENDIT_TOKEN), "{shown}");
    }

    write(&cluster, "tokens-2", XENDIT_TOKEN);
    until_differ(&cluster, [0, 0]);
    until_healthy(&cluster);

    write(&cluster, "keys-3", "SB-hush\nSB-hush-new");
    let rotating = "Midtrans secrets differ in gateways.midtrans_keys_file: secret A on nodes 1, \
                    2; secrets A and B on node 3";
    until_reported(&cluster, "health", &[rotating]);
    until_differ(&cluster, [1, 0]);

    write(&cluster, "keys-1", "SB-hush\nSB-hush-new");
    write(&cluster, "keys-2", "# the new key first\nSB-hush-new\nSB-hush");
    until_differ(&cluster, [0, 0]);
    until_healthy(&cluster);
}
