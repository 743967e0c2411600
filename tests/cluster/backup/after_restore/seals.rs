//! Lost seals, and lost stampings with a reference. The test acts as the sealer, over gRPC.

use std::fs;

use serde_json::{Value, json};
use stampede_proto::admin::SearchRequest;
use stampede_proto::admin::console_service_client::ConsoleServiceClient;
use stampede_proto::admin::order_event::Event;
use stampede_proto::v1::document_service_client::DocumentServiceClient;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_proto::v1::receipt_service_client::ReceiptServiceClient;
use stampede_proto::v1::stamp_service_client::StampServiceClient;
use stampede_proto::v1::{self, SerialStatus};
use stampede_test_support::block_on;
use tonic::transport::Channel;
use tonic::{Response, Status};

use super::super::restored::{NewCluster, restore, started};
use super::super::{backed_up, fields, json_lines, stdout_of, text};
use super::{FLOOR, assert_sound, column, restored, status};
use crate::harness::Cluster;
use crate::support::steps::{Steps as _, one_node};

/// Both stamps are on the document whose digest repeats this byte.
const DOCUMENT: u8 = 0xdd;

#[track_caller]
fn call<T>(address: String, send: impl AsyncFnOnce(Channel) -> Result<Response<T>, Status>) -> T {
    let connect = async {
        Channel::from_shared(format!("http://{address}")).unwrap().connect().await.unwrap()
    };
    block_on(async { send(connect.await).await }).unwrap().into_inner()
}

fn stamp(cluster: &Cluster, reference: &str) -> v1::StampFromAccountResponse {
    let request = v1::StampFromAccountRequest {
        account_id: "cli".to_owned(),
        document_sha256: vec![DOCUMENT; 32],
        document_ref: reference.to_owned(),
        ..Default::default()
    };
    call(cluster.client_address(1), async |channel| {
        IssuanceServiceClient::new(channel).stamp_from_account(request).await
    })
}

/// Returns the recovery receipt.
fn seal(cluster: &Cluster, code: &str, file: u8) -> String {
    let request = v1::RecordSealRequest {
        code: code.into(),
        document_sha256: vec![DOCUMENT; 32],
        sealed_sha256: vec![file; 32],
    };
    let send = async |channel| DocumentServiceClient::new(channel).record_seal(request).await;
    call(cluster.client_address(1), send).recovery_receipt
}

/// Returns whether the receipt put anything back.
fn redeem(cluster: &Cluster, receipt: &str) -> bool {
    let request =
        v1::RedeemReceiptRequest { recovery_receipt: receipt.to_owned(), ..Default::default() };
    let send = async |channel| ReceiptServiceClient::new(channel).redeem_receipt(request).await;
    !call(cluster.client_address(1), send).receipt.unwrap().replayed
}

/// Returns the status, `seal_matches` and `seal_may_be_lost`.
fn check(cluster: &Cluster, code: &str, file: u8) -> (SerialStatus, bool, bool) {
    let request = v1::CheckStampRequest { code: code.to_owned(), document_sha256: vec![file; 32] };
    let found = call(cluster.client_address(1), async |channel| {
        StampServiceClient::new(channel).check_stamp(request).await
    });
    (found.status(), found.seal_matches, found.seal_may_be_lost)
}

/// The stampings and seals in the console's history of the order.
fn timeline(cluster: &Cluster, order: &str) -> Vec<String> {
    let send = async |channel| {
        ConsoleServiceClient::new(channel).search(SearchRequest { query: order.to_owned() }).await
    };
    let events = call(cluster.admin_address(1), send).history.unwrap().events.into_iter();
    let lines = events.filter_map(|event| match event.event? {
        Event::Stamping(it) => Some(format!("{} is {}", it.number, it.document_ref)),
        Event::Seal(it) => Some(format!("{} in {}", it.number, it.sealed_sha256[0])),
        _ => None,
    });
    lines.collect()
}

/// Checks a cluster that has put everything back. `codes` are those of the two stamps.
fn assert_repaired(new: &Cluster, order: &str, codes: [&str; 2]) {
    assert_eq!(
        [check(new, codes[0], 1), check(new, codes[1], 2)],
        [(SerialStatus::Stamped, true, false); 2]
    );
    assert!(!check(new, codes[0], 2).1, "a file verifies only with its own stamp");
    assert_eq!(["seller", "buyer"].map(|reference| stamp(new, reference).code), codes);
    assert_eq!(status(new, &["certain_loss_idr", "unconfirmed_stamps"]), json!([0, 1]));
    let mut lines = timeline(new, order);
    lines.sort();
    assert_eq!(lines, ["0 in 1", "0 is seller", "1 in 2", "1 is buyer"]);
    assert_sound(new);
}

#[test]
fn receipts_put_back_a_lost_seal_and_one_whose_stamping_is_lost_too() {
    let old = one_node();
    let order = old.buy(3);
    let kept = stamp(&old, "seller").code;
    let early = backed_up(&old);
    let through = old.statuses()[0]["applied"].to_string();
    let lost = stamp(&old, "buyer").code;
    let receipts = [seal(&old, &kept, 1), seal(&old, &lost, 2)];
    let late = backed_up(&old);

    let first = (through.parse::<u64>().unwrap() + 1).to_string();
    let events = stdout_of(&old.run(&format!("events --from {first} --limit 3")));
    let events: Value = json_lines(&events)
        .iter()
        .map(|it| fields(it, &["event", "number", "document_ref", "sealed_sha256"]))
        .collect();
    let [one, two] = ["01", "02"].map(|byte| byte.repeat(32));
    assert_eq!(
        events,
        json!([
            ["document_stamped", 1, "buyer", null],
            ["seal_recorded", 0, null, one],
            ["seal_recorded", 1, null, two]
        ])
    );

    // Only the callers have any record of the lost writes.
    let mut new = restored(old, &early, &FLOOR);
    assert_eq!(check(&new, &kept, 1), (SerialStatus::Stamped, false, true));
    assert_eq!(check(&new, &lost, 2), (SerialStatus::Issued, false, false));
    assert_eq!([0, 1, 0, 1].map(|nth| redeem(&new, &receipts[nth])), [true, true, false, false]);
    assert_repaired(&new, &order, [&kept, &lost]);
    let export = new.path("audit.jsonl").display().to_string();
    new.json(None, &["audit", "export", &export]);
    assert!(fs::read_to_string(&export).unwrap().contains(r#""command":"RESTORE_SEAL""#));
    new.json(None, &["audit", "verify", &export]);
    new.kill(1);

    // A restore that discards the same writes makes their receipts itself.
    let new = NewCluster::of(1);
    let report = new.json(&restore(&late, &["--through", &through, FLOOR[0], FLOOR[1]]));
    let discarded = fs::read_to_string(text(&report, "discarded_file")).unwrap();
    let commands = json_lines(&discarded)
        .into_iter()
        .flat_map(|line| line["commands"].as_array().cloned().unwrap_or_default());
    assert_eq!(
        commands
            .map(|it| fields(&it, &["command", "outcome", "document_ref", "sealed_sha256"]))
            .collect::<Value>(),
        json!([
            ["STAMP_FROM_ACCOUNT", "DOCUMENT_STAMPED", "buyer", null],
            ["RECORD_SEAL", "SEAL_RECORDED", null, one],
            ["RECORD_SEAL", "SEAL_RECORDED", null, two],
        ])
    );
    let listed = fs::read_to_string(text(&report, "receipts_file")).unwrap();
    assert!(listed.lines().skip(2).eq(&receipts), "{listed}");
    let new = started(new);
    let rows = new.json(None, &["recover", "receipts", text(&report, "receipts_file")]);
    assert_eq!(column(&rows, "code"), json!([lost, kept, lost]));
    assert_repaired(&new, &order, [&kept, &lost]);
}
