//! Each REST route against the same ledger as gRPC, and the problems that refusals become.

use serde_json::{Value, json};
use stampede_domain::{SeriesCode, StampNumber, serial_code};
use stampede_proto::v1;
use stampede_test_support::sales::order_request;

use super::{JSON, buy, get, order, order_id, payment, post, send, send_in};
use crate::support::{key, ok, start_with_series};

#[tokio::test]
async fn purchase_in_rest_is_the_same_purchase_in_grpc() {
    let mut node = start_with_series().await;
    let id = order_id(1);
    let document = "AB".repeat(32);
    let placed = post(&node, "/v1/orders", &order(1)).await.ok();
    assert_eq!(
        (&placed["amount_idr"], &placed["receipt"]["replayed"]),
        (&json!(20_000), &json!(false))
    );
    let same = order_request(&id, "shop.buyer", "AAA", 2);
    let receipt = ok(node.client.place_order(same).await).receipt.unwrap();
    assert_eq!(
        json!([receipt.replayed, receipt.position.unwrap().log_index]),
        json!([true, placed["receipt"]["position"]["log_index"]])
    );

    let paid = post(&node, "/v1/payments", &payment(1)).await.ok();
    let in_grpc = node
        .client
        .get_order(v1::GetOrderRequest { order_id: id.clone(), consistency: 0 })
        .await
        .unwrap();
    let codes = in_grpc.into_inner().order.unwrap().serials.unwrap().codes;
    assert_eq!((&paid["outcome"], &paid["serials"]["codes"]), (&json!("applied"), &json!(codes)));

    let stamped =
        post(&node, &format!("/v1/orders/{id}/stamps"), &json!({ "document_sha256": document }))
            .await
            .ok();
    assert_eq!(stamped["code"], codes[0]);
    let request = v1::VerifySerialRequest {
        code: codes[0].clone(),
        consistency: 0,
        document_sha256: vec![0xab; 32],
    };
    assert!(ok(node.client.verify_serial(request).await).document_matches);
    let verified =
        get(&node, &format!("/v1/stamps/{}?document_sha256={document}", codes[0])).await.ok();
    assert_eq!(
        json!([verified["status"], verified["document_matches"], verified["order_id"]]),
        json!(["stamped", true, id])
    );

    let read = get(&node, &format!("/v1/orders/{id}?consistency=stale")).await.ok();
    assert_eq!(
        json!([read["order"]["state"], read["order"]["stamped"], read["order"]["revoked"]]),
        json!(["issued", 1, 0])
    );
    let found = get(&node, "/v1/payments/manual/p-1").await.ok();
    assert_eq!(
        (&found["payment"]["amount_idr"], found["payment"].get("refund")),
        (&json!(20_000), None)
    );
    let orders = node.calls.find("/stampede.v1.IssuanceService/PlaceOrder").unwrap();
    assert_eq!(orders.started(), 2, "both count as calls of the one method");
    node.stop().await;
}

#[tokio::test]
async fn portal_reads_and_uses_an_account() {
    let node = start_with_series().await;
    let oldest = buy(&node, 1).await;
    buy(&node, 2).await;
    post(&node, "/v1/orders", &order(3)).await.ok();
    let document = json!({ "document_sha256": "cd".repeat(32) });
    for is_replayed in [false, true] {
        let stamped = post(&node, "/v1/accounts/shop.buyer/stamps", &document).await.ok();
        assert_eq!(
            json!([stamped["code"], stamped["receipt"]["replayed"]]),
            json!([oldest, is_replayed])
        );
    }
    let listed = get(
        &node,
        &format!(
            "/v1/accounts/shop.buyer/stamps?document_ref=&document_sha256={}",
            "CD".repeat(32)
        ),
    )
    .await
    .ok();
    assert_eq!(
        json!([listed["stamps"][0]["code"], listed["next_page_token"]]),
        json!([oldest, ""])
    );
    post(&node, "/v1/accounts/shop.other/stamps", &document).await.problem(
        409,
        "BALANCE_EXHAUSTED",
        "none",
    );
    assert_eq!(get(&node, "/v1/accounts/shop.buyer/balance").await.ok()["unused"], 3);
    assert_eq!(get(&node, "/v1/stock").await.ok()["series"][0]["free"], 94);
    let list = async |query: &str| {
        get(&node, &format!("/v1/accounts/shop.buyer/orders?{query}")).await.ok()
    };
    for states in ["states=issued,expired", "states=issued&states=expired"] {
        let first = list(&format!("{states}&page_size=1")).await;
        let second =
            list(&format!("{states}&page_token={}", first["next_page_token"].as_str().unwrap()))
                .await;
        let found = json!([
            first["orders"][0]["order_id"],
            second["orders"][0]["order_id"],
            second["next_page_token"]
        ]);
        assert_eq!(found, json!([order_id(2), order_id(1), ""]));
    }
    node.stop().await;
}

#[tokio::test]
async fn cancel_and_void_need_no_body() {
    let node = start_with_series().await;
    post(&node, "/v1/orders", &order(1)).await.ok();
    send(&node, &format!("POST /v1/orders/{}/cancel", order_id(1)), &[], "").await.ok();
    buy(&node, 2).await;
    assert_eq!(
        post(&node, &format!("/v1/orders/{}/void", order_id(2)), &json!({})).await.ok()["refund_idr"],
        15_000
    );
    for (number, state) in [(1, "cancelled"), (2, "voided")] {
        assert_eq!(
            get(&node, &format!("/v1/orders/{}", order_id(number))).await.ok()["order"]["state"],
            state
        );
    }
    node.stop().await;
}

#[tokio::test]
async fn batch_has_a_result_for_each_command() {
    let node = start_with_series().await;
    let mut invalid = order(2);
    invalid["quantity"] = 0.into();
    let commands = json!([{ "place_order": order(1) }, { "place_order": invalid }, { "record_payment": payment(1) }]);
    let batch = post(&node, "/v1/batches", &json!({ "batch_id": u64::MAX, "commands": commands }))
        .await
        .ok();
    let [placed, refused, paid] = batch["results"].as_array().unwrap().as_slice() else {
        panic!("{batch}")
    };
    assert_eq!(
        json!([batch["batch_id"], placed["place_order"]["amount_idr"]]),
        json!([u64::MAX, 20_000])
    );
    assert_eq!(
        json!([refused["error"]["effect"], refused["error"]["field"]]),
        json!(["none", "commands[1].place_order.quantity"])
    );
    assert_eq!(paid["record_payment"]["outcome"], "applied");
    node.stop().await;
}

#[tokio::test]
async fn refusals_are_problem_details() {
    let node = start_with_series().await;
    post(&node, "/v1/orders", &order(1)).await.ok();
    let with = |number, field: &str, value: Value| {
        let mut changed = order(number);
        changed[field] = value;
        changed
    };
    let reused = post(&node, "/v1/orders", &with(1, "quantity", 3.into())).await.problem(
        409,
        "ORDER_ID_REUSED",
        "none",
    );
    assert_eq!(
        json!([reused["type"], reused["title"], reused["field"]]),
        json!(["urn:stampede:reason:ORDER_ID_REUSED", "Order id reused", "quantity"])
    );
    let sold_out = post(&node, "/v1/orders", &with(2, "quantity", 99.into())).await;
    sold_out.problem(409, "STOCK_EXHAUSTED", "none");
    assert!(!sold_out.headers.contains_key("retry-after"));
    let personal = post(&node, "/v1/orders", &with(3, "account_id", "081234567890".into())).await;
    assert_eq!(personal.problem(400, "INVALID_FIELD", "none")["field"], "account_id");
    let missing = get(&node, &format!("/v1/orders/{}", order_id(2))).await.problem(
        404,
        "ORDER_UNKNOWN",
        "none",
    );
    assert!(missing["metadata"]["read_index"].as_str().unwrap().parse::<u64>().unwrap() > 0);
    node.stop().await;
}

#[tokio::test]
async fn node_without_a_leader_asks_for_a_retry_within_the_deadline() {
    let node = crate::support::start().await;
    let reply = send(
        &node,
        "POST /v1/orders",
        &[JSON, ("Stampede-Timeout-Ms", "200")],
        order(1).to_string(),
    )
    .await;
    assert_eq!(reply.problem(503, "NO_LEADER", "retry")["retry_after_ms"], 50);
    assert_eq!(reply.headers["retry-after"], "1");
    node.stop().await;
}

#[tokio::test]
async fn both_http_versions_serve_rest() {
    let node = start_with_series().await;
    for (number, is_http2) in [(1, false), (2, true)] {
        let address = &node.client_address;
        let path = format!("/v1/orders/{}", order_id(number));
        send_in(is_http2, address, "POST /v1/orders", &[JSON], order(number).to_string())
            .await
            .ok();
        send_in(is_http2, address, &format!("GET {path}"), &[], "").await.ok();
        let head = send_in(is_http2, address, &format!("HEAD {path}"), &[], "").await;
        assert_eq!((head.status, head.body.len()), (200, 0));
        send_in(is_http2, &node.admin_address, &format!("GET {path}"), &[], "").await.problem(
            404,
            "UNSUPPORTED",
            "none",
        );
    }
    node.stop().await;
}

#[tokio::test]
async fn public_check_shows_nothing_about_the_buyer() {
    let node = start_with_series().await;
    let code = buy(&node, 1).await;
    let reply = get(&node, &format!("/verify/api/{code}")).await;
    assert_eq!(json!([reply.ok()["status"], reply.ok()["mark"]]), json!(["issued", null]));
    let text = String::from_utf8_lossy(&reply.body);
    assert!(
        [&order_id(1), "shop.buyer", "p-1"].iter().all(|private| !text.contains(private)),
        "{text}"
    );
    node.stop().await;
}

#[tokio::test]
async fn failed_public_check_shows_nothing_about_the_cluster() {
    let node = crate::support::start().await;
    let series = SeriesCode::new("AAA").unwrap();
    let route = format!(
        "GET /verify/api/{}",
        serial_code::encode(&key(), series, StampNumber::new(1).unwrap())
    );
    let problem = send(&node, &route, &[("Stampede-Timeout-Ms", "200")], "").await.problem(
        503,
        "NO_LEADER",
        "retry",
    );
    assert_eq!(
        json!([problem["detail"], problem["metadata"]]),
        json!(["the stamp could not be checked: try again", {}])
    );
    node.stop().await;
}

#[tokio::test]
async fn qr_image_is_only_for_issued_stamps() {
    let node = start_with_series().await;
    let code = buy(&node, 1).await;
    for (query, kind, start) in
        [("", "image/png", &b"\x89PNG"[..]), ("?format=svg", "image/svg+xml", b"<?xml")]
    {
        let image = get(&node, &format!("/v1/stamps/{code}/qr{query}")).await;
        assert_eq!((image.status, image.headers["content-type"].to_str().unwrap()), (200, kind));
        assert!(image.body.starts_with(start));
    }
    let series = SeriesCode::new("AAA").unwrap();
    let unsold = serial_code::encode(&key(), series, StampNumber::new(50).unwrap());
    for wrong in [unsold.as_str(), &code.replacen("AAA", "AAB", 1), "nonsense"] {
        get(&node, &format!("/v1/stamps/{wrong}/qr")).await.problem(404, "STAMP_UNKNOWN", "none");
    }
    node.stop().await;
}
