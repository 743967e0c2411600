//! The work on a restored cluster: no code goes onto two documents, and no money is paid out twice
//! or left without stamps. Each test loses the writes after a backup.

mod events;
mod modes;
mod money;
mod reports;
mod seals;
mod stamps;

use std::fs;
use std::process::Output;

use serde_json::{Value, json};
use stampede_proto::admin::FinishRecoveryRequest;
use stampede_proto::admin::recovery_service_client::RecoveryServiceClient;
use stampede_test_support::block_on;
use tonic_types::StatusExt as _;

use super::restored::restored_from;
use super::{Folder, fields, save_notice, text};
use crate::harness::Cluster;
use crate::support::output::elements;
use crate::support::steps::Steps as _;

/// Lets the series go on, above all that a test sells.
const FLOOR: [&str; 2] = ["--floor", "CPN=1000"];

fn restored(mut old: Cluster, folder: &Folder, flags: &[&str]) -> Cluster {
    old.kill(1);
    let new = restored_from(folder, flags);
    reports::assert_reports_agree(&new);
    new
}

fn column(rows: &Value, key: &str) -> Value {
    elements(rows).map(|row| row[key].clone()).collect()
}

/// Returns the exit code and the JSON of a command that may fail.
fn attempt(cluster: &Cluster, args: &[&str]) -> (i32, Value) {
    let Output { status, stdout, stderr } = cluster.stampede(&[args, &["-o", "json"]].concat());
    let printed = serde_json::from_slice(&stdout)
        .unwrap_or_else(|_| panic!("{args:?}: {}", String::from_utf8_lossy(&stderr)));
    (status.code().unwrap(), printed)
}

fn save(cluster: &Cluster, name: &str, content: &str) -> String {
    fs::write(cluster.path(name), content).unwrap();
    cluster.path(name).display().to_string()
}

/// Stamps the document whose digest repeats the hexadecimal digit `name`.
fn stamp(cluster: &Cluster, order: &str, name: &str) -> Value {
    cluster.json(None, &["stamp", "apply", order, "--sha256", &name.repeat(64)])
}

/// Like [`stamp`], for a stamping that may be refused.
fn try_stamp(cluster: &Cluster, order: &str, name: &str) -> Output {
    cluster.stampede(&["stamp", "apply", order, "--sha256", &name.repeat(64)])
}

/// Returns `[status, document_matches, unconfirmed]` of a stamping's code and document.
fn verified(cluster: &Cluster, stamping: &Value) -> Value {
    let (_, answer) = attempt(
        cluster,
        &["stamp", "verify", text(stamping, "code"), "--sha256", text(stamping, "document_sha256")],
    );
    fields(&answer, &["status", "document_matches", "unconfirmed"])
}

#[track_caller]
fn assert_on_its_document(cluster: &Cluster, stamping: &Value) {
    assert_eq!(verified(cluster, stamping), json!(["stamped", true, false]), "{stamping}");
}

/// Redeems the receipts of these responses, and returns the outcomes.
fn redeem(cluster: &Cluster, responses: &[&Value]) -> Value {
    let lines: Vec<&str> =
        responses.iter().map(|response| text(response, "recovery_receipt")).collect();
    let file = save(cluster, "receipts.csv", &lines.join("\n"));
    column(&attempt(cluster, &["recover", "receipts", &file]).1, "outcome")
}

/// Posts a paid invoice of Rp20 000 to the webhook, and returns `[status, outcome]`.
fn notify(cluster: &Cluster, invoice: &str, external_id: &str) -> Value {
    let file = save_notice(cluster, invoice, external_id, 20_000);
    let (_, rows) = attempt(
        cluster,
        &["webhook", "replay", &file, "--webhook", &cluster.webhook_address(1), "--timeout", "2s"],
    );
    fields(&rows[0], &["status", "outcome"])
}

fn status(cluster: &Cluster, keys: &[&str]) -> Value {
    fields(&cluster.ok("recover status"), keys)
}

/// Returns the steps that are known to be left.
fn steps_left(cluster: &Cluster) -> Value {
    elements(&cluster.ok("recover status")["steps"])
        .filter(|step| step["state"] == "todo")
        .map(|step| step["step"].clone())
        .collect()
}

/// Calls `FinishRecovery` without the command line. Returns `finished`, `replayed`, or the reason
/// of its refusal.
fn finish_over_grpc(cluster: &Cluster, refund_waiting: bool) -> String {
    let address = format!("http://{}", cluster.admin_address(1));
    let result = block_on(async {
        let mut client = RecoveryServiceClient::connect(address).await.unwrap();
        client.finish_recovery(FinishRecoveryRequest { refund_waiting }).await
    });
    match result {
        Ok(response) if response.get_ref().receipt.unwrap().replayed => "replayed".to_owned(),
        Ok(_) => "finished".to_owned(),
        Err(status) => status.get_details_error_info().unwrap().reason,
    }
}

fn assert_sound(cluster: &Cluster) {
    assert_eq!(cluster.ok("check invariants")["violations"], json!([]));
    reports::assert_reports_agree(cluster);
}
