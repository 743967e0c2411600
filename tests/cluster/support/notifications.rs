//! Payment notifications that tests send in a gateway's name.

use std::process::Output;

use serde_json::{Value, json};
use stampede_test_support::gateways::midtrans::signature;

use crate::harness::Cluster;

/// Returns Midtrans' signed notification that an order is paid. `amount` has two decimals.
pub(crate) fn settlement(order: &str, amount: &str, key: &str) -> Value {
    json!({
        "order_id": order, "status_code": "200", "gross_amount": amount,
        "transaction_status": "settlement", "signature_key": signature(order, "200", amount, key),
    })
}

/// Runs `webhook replay` at one node, on a file with the text `saved`.
pub(crate) fn replay(cluster: &Cluster, node: u64, saved: &str, flags: &str) -> Output {
    let file = cluster.path("saved.json");
    std::fs::write(&file, saved).unwrap();

    let mut command = cluster.client();
    command.args(["webhook", "replay"]).arg(file);
    command.args(["--webhook", &cluster.webhook_address(node)]).args(flags.split(' '));
    command.output().unwrap()
}
