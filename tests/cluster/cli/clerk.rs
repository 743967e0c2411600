//! Bookkeeping commands: idempotent manual payments, confirmation of voids, and streamed lists.

use std::process::{Command, Output};

use serde_json::{Value, json};
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use stampede_proto::v1::{self, SubmitBatchRequest, command};
use stampede_test_support::block_on;
use stampede_test_support::sales::order_request;

use crate::harness::Cluster;
use crate::support::output::{assert_refused, stderr_of};

fn payments(cluster: &Cluster) -> usize {
    cluster.json(None, &["payment", "list"]).as_array().unwrap().len()
}

#[test]
fn repeated_manual_payment_counts_once() {
    let cluster = Cluster::running();
    let order = cluster.place(1);
    let by_hand = ["order", "pay", &order, "--gateway", "manual"];
    let first = cluster.json(None, &by_hand);
    assert_eq!((&first["outcome"], &first["replayed"]), (&json!("applied"), &json!(false)));
    for more in [&[][..], &["--amount-idr", "10000"]] {
        let again = cluster.json(None, &[&by_hand, more].concat());
        assert_eq!((&again["codes"], &again["replayed"]), (&first["codes"], &json!(true)));
    }
    // A manual payment cannot accidentally duplicate one that a gateway reported. Money that was
    // really received twice needs its own id.
    let order = cluster.place(1);
    let from_gateway = ["order", "pay", &order, "--gateway", "midtrans", "--payment-id"];
    cluster.json(None, &[&from_gateway[..], &["p-1"]].concat());
    let slip = cluster.stampede(&["order", "pay", &order, "--gateway", "manual"]);
    assert_refused(&slip, 5, "already paid by midtrans/p-1");
    for unnamed in [&[][..], &["--gateway", "midtrans"], &["--payment-id", "p-1"]] {
        let unnamed = cluster.stampede(&[&["order", "pay", &order], unnamed].concat());
        assert_refused(&unnamed, 2, "--gateway manual");
    }
    assert_eq!(payments(&cluster), 2);
    assert_eq!(
        cluster.json(None, &[&from_gateway[..], &["p-2"]].concat())["outcome"],
        "refund_due_already_paid"
    );

    let applied = cluster.json(None, &["payment", "get", "midtrans", "p-1"]);
    assert_eq!((&applied["order_id"], &applied["state"]), (&json!(order), &json!("applied")));
    let owed = cluster.json(None, &["payment", "get", "midtrans/p-2"]);
    let of = |name: &str| owed[name].clone();
    assert_eq!(
        [of("state"), of("refund_idr"), of("reason")],
        [json!("refund_due"), json!(10_000), json!("already_paid")]
    );
    let unknown = cluster.stampede(&["payment", "get", "midtrans", "p-3"]);
    assert_refused(&unknown, 7, "stampede payment list");

    let due = cluster.stampede(&["refund", "list"]);
    let table = String::from_utf8_lossy(&due.stdout).into_owned();
    assert!(table.contains("the order was already paid"), "{table}");
    assert!(stderr_of(&due).contains("refunds due: 1, total Rp10 000"), "{}", stderr_of(&due));
    let settle =
        ["refund", "settle", "midtrans/p-2", "--amount-idr", "10000", "--reference", "t-1"];
    cluster.json(None, &settle);
    let settled = cluster.json(None, &["payment", "get", "midtrans/p-2"]);
    assert_eq!((&settled["state"], &settled["reference"]), (&json!("refunded"), &json!("t-1")));
}

#[test]
fn void_shows_the_loss_and_needs_confirmation() {
    let cluster = Cluster::running();
    let order = cluster.place(1);
    let not_paid = cluster.stampede(&["order", "void", &order, "--yes"]);
    assert_refused(&not_paid, 1, "ORDER_NOT_ISSUED");
    cluster.pay(&order);
    let void = ["order", "void", &order];
    let unasked = cluster.stampede(&void);
    assert_eq!(unasked.status.code(), Some(5), "{}", stderr_of(&unasked));
    for expected in
        ["Rp7 500 (75 %)", "Rp2 500", "numbers 0 to 0 of series CPN", "--dry-run", "--yes"]
    {
        assert!(stderr_of(&unasked).contains(expected), "{expected}: {}", stderr_of(&unasked));
    }
    let planned = cluster.json(None, &[&void[..], &["--dry-run"]].concat());
    assert_eq!((&planned["refund_idr"], &planned["kept_idr"]), (&json!(7_500), &json!(2_500)));
    assert_eq!(
        cluster.json(None, &["order", "get", &order])["state"],
        "issued",
        "nothing has changed yet"
    );

    let agreed = [&void[..], &["--yes"]].concat();
    assert_eq!(cluster.json(None, &agreed)["refund_idr"], planned["refund_idr"]);
    // An order that is already void needs no confirmation.
    let again = cluster.json(None, &void);
    assert_eq!((&again["refund_idr"], &again["replayed"]), (&planned["refund_idr"], &json!(true)));
}

/// More than fits in a page or a pipe buffer.
const ORDERS: usize = 2_500;

fn place_many(cluster: &Cluster) {
    let place = |_| order_request(&uuid::Uuid::now_v7().to_string(), "load", "CPN", 1);
    let commands: Vec<_> = (0..ORDERS)
        .map(place)
        .map(|order| v1::Command { command: Some(command::Command::PlaceOrder(order)) })
        .collect();
    block_on(async {
        let mut client =
            Client::connect(format!("http://{}", cluster.client_address(1))).await.unwrap();
        for commands in commands.chunks(stampede_domain::limits::BATCH_COMMANDS_MAX) {
            client
                .submit_batch(SubmitBatchRequest { batch_id: 1, commands: commands.to_vec() })
                .await
                .unwrap();
        }
    });
}

#[test]
fn long_list_is_complete_and_tolerates_a_closed_pipe() {
    let cluster = Cluster::running();
    place_many(&cluster);
    assert_eq!(cluster.json(None, &["order", "list"]).as_array().unwrap().len(), ORDERS);
    let listed = cluster.stampede(&["order", "list"]);
    assert_eq!(String::from_utf8_lossy(&listed.stdout).lines().count(), ORDERS + 1, "and a header");
    assert!(
        stderr_of(&listed).contains("2500 orders") && !stderr_of(&listed).contains("more"),
        "{}",
        stderr_of(&listed)
    );
    let limited = cluster.stampede(&["order", "list", "--limit", "1500", "-o", "yaml"]);
    let orders = String::from_utf8_lossy(&limited.stdout)
        .lines()
        .filter(|line| line.starts_with("- "))
        .count();
    assert!(
        orders == 1_500 && stderr_of(&limited).contains("; there are more"),
        "{orders}: {}",
        stderr_of(&limited)
    );

    for format in ["table", "json", "yaml"] {
        let piped = "\"$0\" order list -o \"$1\" --admin \"$2\" | head -n 3; exit ${PIPESTATUS[0]}";
        let program = env!("CARGO_BIN_EXE_stampede");
        let head = Command::new("bash")
            .args(["-c", piped, program, format, &cluster.admin_address(1)])
            .output()
            .unwrap();
        assert_eq!((head.status.code(), stderr_of(&head).as_str()), (Some(0), ""), "{format}");
        assert_eq!(String::from_utf8_lossy(&head.stdout).lines().count(), 3, "{format}");
    }
    let events = cluster.stampede(&["events", "--limit", "700"]);
    let events = String::from_utf8(events.stdout).unwrap();
    let last: Value = serde_json::from_str(events.lines().last().unwrap()).unwrap();
    let behind =
        cluster.stampede(&["events", "--limit", "1801", "--from", last["next"].as_str().unwrap()]);
    let all = events + &String::from_utf8(behind.stdout).unwrap();
    let orders =
        all.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["order_id"].clone());
    let orders: std::collections::BTreeSet<String> =
        orders.map(|order| order.to_string()).collect();
    assert_eq!(
        (all.lines().count(), orders.len()),
        (ORDERS + 1, ORDERS + 1),
        "the series and each order, none twice"
    );
}

#[test]
fn events_resume_only_in_the_same_history() {
    let cluster = Cluster::running();
    cluster.place(1);
    cluster.place(1);
    let next_of = |events: &Output| -> Vec<String> {
        let lines = String::from_utf8_lossy(&events.stdout).into_owned();
        let next = |line| {
            serde_json::from_str::<Value>(line).unwrap()["next"].as_str().unwrap().to_owned()
        };
        lines.lines().map(next).collect()
    };
    let all = next_of(&cluster.stampede(&["events", "--limit", "3"]));
    let from = |next: &str| cluster.stampede(&["events", "--limit", "1", "--from", next]);
    assert_eq!(next_of(&from(&all[1])), all[2..]);
    let (short, record) = all[1].rsplit_once('.').unwrap();
    assert_eq!(next_of(&from(short)), all[2..], "the hash is optional");
    // Use the hash that another cluster, or a restored one, would have at this position.
    let elsewhere = from(&all[1].replace(record, all[0].rsplit_once('.').unwrap().1));
    assert_refused(&elsewhere, 12, "differs from the one that the client resumes");
}
