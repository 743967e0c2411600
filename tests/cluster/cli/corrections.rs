//! `payment correct` on three nodes, with a request that outlives the correction of its entry.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use serde_json::json;
use stampede_test_support::http::Request;

use crate::harness::{Cluster, until};
use crate::support::steps::Steps as _;

#[test]
fn follower_that_wakes_does_not_undo_a_correction() {
    let mut cluster = Cluster::new(3);
    cluster.start_all();
    cluster.form();
    let leader = cluster.until_leader();
    let follower = cluster.others(leader)[0];
    let order = cluster.place(2);
    let wrong =
        json!({"gateway": "bank", "payment_id": "p-1", "order_id": order, "amount_idr": 200_000});

    // The request waits in the frozen follower's socket.
    cluster.signal(follower, "-STOP");
    let body = wrong.to_string();
    let mut waiting = TcpStream::connect(cluster.client_address(follower)).unwrap();
    write!(
        waiting,
        "POST /v1/payments HTTP/1.1\r\nHost: node\r\nConnection: close\r\nContent-Type: \
         application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )
    .unwrap();

    let post = |node| {
        let request = Request::post(&cluster.client_address(node), "/v1/payments");
        request.json(&wrong).send().unwrap()
    };
    post(leader).ok();
    let payment = cluster.json(Some(leader), &["payment", "get", "bank/p-1"]);
    let flags = ["--reason", "mistyped", "--entry", payment["entry"].as_str().unwrap(), "--yes"];
    cluster.json(Some(leader), &[&["payment", "correct", "bank/p-1"], &flags[..]].concat());

    cluster.signal(follower, "-CONT");
    let mut response = String::new();
    waiting.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    waiting.read_to_string(&mut response).unwrap();
    assert!(!response.starts_with("HTTP/1.1 200"), "{response}");

    // The follower may not have known a leader yet, so the sender repeats its request.
    until("the follower passes the request on", || post(follower).status < 500);
    post(follower).assert_problem(409, "PAYMENT_ID_REUSED", "a clerk has corrected this entry");
    assert_eq!(cluster.json(None, &["refund", "list", "--all"]), json!([]));
}
