//! REST requests as people really send them: each is read as meant, or refused with its cause.

use serde_json::json;
use stampede_net::limits;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::{JSON, get, last_index, order, order_id, payment, post, send, send_in};
use crate::support::{TEST_TIMEOUT, start_with_series};

#[tokio::test]
async fn harmless_variants_are_the_same_request() {
    let node = start_with_series().await;
    post(&node, "/v1/payments", &payment(1)).await.ok();
    let plain = payment(1).to_string();
    let pretty = format!("{:#}\n", payment(1));
    let variants = [
        (JSON.1, format!("\u{feff}{plain}")),
        (JSON.1, pretty.replace('\n', "\r\n")),
        ("Application/JSON; charset=UTF-8", plain.clone()),
        (JSON.1, plain.replace('}', r#","fee_idr":null,"other_ids":[],"exclusive_id":""}"#)),
        (JSON.1, plain.replace(&order_id(1), &order_id(1).to_uppercase())),
    ];
    for (kind, body) in variants {
        let reply = send(&node, "POST /v1/payments", &[("content-type", kind)], body.clone()).await;
        assert_eq!(reply.ok()["receipt"]["replayed"], true, "{body}");
    }
    assert_eq!(
        get(&node, "/v1/payments/manual/%70%2D1?").await.ok()["payment"]["name"]["payment_id"],
        "p-1"
    );
    node.stop().await;
}

#[tokio::test]
async fn empty_array_from_php_is_an_empty_body() {
    let node = start_with_series().await;
    post(&node, "/v1/orders", &order(1)).await.ok();

    let cancelled = post(&node, &format!("/v1/orders/{}/cancel", order_id(1)), &json!([])).await;

    assert_eq!(cancelled.ok()["present"]["order"]["state"], "cancelled");
    node.stop().await;
}

#[tokio::test]
async fn doubtful_bodies_are_refused_and_change_nothing() {
    let mut node = start_with_series().await;
    let before = last_index(&mut node).await;
    let plain = payment(1).to_string();
    let stamps = format!("/v1/orders/{}/stamps", order_id(1));
    let amount = |text: &str| plain.replace("20000", text);
    let batch = |command: serde_json::Value| json!({ "commands": [command] }).to_string();
    let rows = [
        ("/v1/payments", amount("20.000"), "amount_idr", "such as 20000"),
        ("/v1/payments", amount("2e4"), "amount_idr", "whole number"),
        ("/v1/payments", amount("\"Rp20.000\""), "amount_idr", "without quotes"),
        ("/v1/payments", amount("9223372036854775808"), "amount_idr", "out of range"),
        ("/v1/payments", amount("20,000"), "body", "line 1 column"),
        ("/v1/payments", amount("20000,\"amount_idr\":2"), "body", "\"amount_idr\" is given twice"),
        ("/v1/payments", amount("20000,\"feeIdr\":500"), "feeIdr", "fee_idr"),
        ("/v1/payments", amount("20000,\"\\u001b[2J\":1"), "\\u{1b}[2J", "is not a field"),
        ("/v1/payments", amount("20000,\"other_ids\":\"a\""), "other_ids", "array"),
        ("/v1/payments", format!("[{plain}]"), "body", "JSON object"),
        ("/v1/payments", format!("{plain}{plain}"), "body", "trailing"),
        ("/v1/payments", "[".repeat(5_000), "body", "recursion"),
        ("/v1/payments", String::new(), "gateway", "must"),
        ("/v1/payments?fee_idr=500", plain.clone(), "fee_idr", "in the body"),
        (
            &stamps,
            json!({ "document_sha256": "q".repeat(43) + "=" }).to_string(),
            "document_sha256",
            "hexadecimal",
        ),
        (
            &stamps,
            json!({ "document_sha256": "ab".repeat(20) }).to_string(),
            "document_sha256",
            "32",
        ),
        (
            &stamps,
            json!({ "order_id": order_id(2) }).to_string(),
            "order_id",
            "differs from the one in the path",
        ),
        (
            "/v1/batches",
            batch(json!({ "place_order": { "quantity": -1 } })),
            "commands[0].place_order.quantity",
            "out of range",
        ),
        (
            "/v1/batches",
            batch(json!({ "place_order": order(1), "void_order": {} })),
            "commands[0].void_order",
            "together with",
        ),
        (
            "/v1/batches",
            json!({ "commands": vec![json!({}); 1_001] }).to_string(),
            "commands",
            "1000",
        ),
        (
            "/v1/batches",
            format!(r#"{{"commands":[{}0]}}"#, r#"{"":0},"#.repeat(500_000)),
            "body",
            "more than 32000 values",
        ),
    ];
    for (path, body, field, cause) in rows {
        let problem = send(&node, &format!("POST {path}"), &[JSON], body.clone()).await.problem(
            400,
            "INVALID_FIELD",
            "none",
        );
        assert!(
            problem["field"] == field && problem["detail"].as_str().unwrap().contains(cause),
            "{body:.200}: {problem}"
        );
    }
    assert_eq!(last_index(&mut node).await, before);
    node.stop().await;
}

#[tokio::test]
async fn doubtful_queries_and_headers_are_refused() {
    let node = start_with_series().await;
    let route = format!("GET /v1/orders/{}", order_id(1));
    let rows = [
        ("?consistency=fresh", "5000", "must be one of linearizable, stale"),
        ("?consistency=stale&consistency=linearizable", "5000", "given twice"),
        ("?stale=true", "5000", "is not a field"),
        ("", "5s", "Stampede-Timeout-Ms must be a whole number of milliseconds"),
        ("", "0", "Stampede-Timeout-Ms must"),
    ];
    for (query, timeout, cause) in rows {
        let reply =
            send(&node, &format!("{route}{query}"), &[("Stampede-Timeout-Ms", timeout)], "").await;
        let problem = reply.problem(400, "INVALID_FIELD", "none");
        assert!(problem["detail"].as_str().unwrap().contains(cause), "{problem}");
    }
    get(&node, "/v1/order").await.problem(404, "UNSUPPORTED", "none");
    for (route, allowed) in [
        ("GET /v1/orders", "POST"),
        ("DELETE /v1/orders/1", "GET, HEAD"),
        ("POST /v1/openapi.json", "GET, HEAD"),
        ("PUT /v1/accounts/a/stamps", "POST, GET, HEAD"),
    ] {
        let reply = send(&node, route, &[], "").await;
        reply.problem(405, "UNSUPPORTED", "none");
        assert_eq!(reply.headers["allow"], allowed);
    }
    for (path, status) in [
        ("accounts/a/documents?page=1", 404),
        ("orders/1/documents", 404),
        ("accounts/a/stamps", 415),
    ] {
        let reply = send(
            &node,
            &format!("POST /v1/{path}"),
            &[("content-type", "application/pdf")],
            "%PDF-1.7",
        )
        .await;
        assert!(
            reply.problem(status, "UNSUPPORTED", "none")["detail"]
                .as_str()
                .unwrap()
                .contains("`stampede sealer`"),
            "{path}"
        );
    }
    node.stop().await;
}

#[tokio::test]
async fn requests_that_another_site_can_make_a_browser_send_have_no_effect() {
    let mut node = start_with_series().await;
    post(&node, "/v1/orders", &order(1)).await.ok();
    let before = last_index(&mut node).await;
    let origin = ("origin", "https://other.example");
    // A whole gRPC request: the prefix, then field 1 with the id.
    let cancel = [&[0, 0, 0, 0, 38, 0x0a, 36], order_id(1).as_bytes()].concat();
    for is_http2 in [false, true] {
        let from_a_page = async |path: &str, kind: Option<&str>, body: Vec<u8>| {
            let headers: Vec<_> =
                [origin].into_iter().chain(kind.map(|kind| ("content-type", kind))).collect();
            send_in(is_http2, &node.client_address, &format!("POST {path}"), &headers, body).await
        };
        for kind in [None, Some("text/plain"), Some("application/x-www-form-urlencoded")] {
            from_a_page("/v1/payments", kind, payment(1).to_string().into()).await.problem(
                415,
                "UNSUPPORTED",
                "none",
            );
            from_a_page(&format!("/v1/orders/{}/cancel", order_id(1)), kind, Vec::new())
                .await
                .problem(415, "UNSUPPORTED", "none");
            from_a_page("/stampede.v1.IssuanceService/CancelOrder", kind, cancel.clone())
                .await
                .problem(404, "UNSUPPORTED", "none");
        }
    }
    assert_eq!(last_index(&mut node).await, before);
    node.stop().await;
}

/// Sends the start of a request, and returns the response without sending the rest.
async fn response_to_the_start(address: &str, start: &[u8]) -> String {
    let mut connection = TcpStream::connect(address).await.unwrap();
    connection.write_all(start).await.unwrap();
    let mut response = Vec::new();
    while !response.ends_with(b"}\n") {
        assert_ne!(
            timeout(TEST_TIMEOUT, connection.read_buf(&mut response)).await.unwrap().unwrap(),
            0,
            "{response:?}"
        );
    }
    String::from_utf8(response).unwrap()
}

#[tokio::test]
async fn oversized_body_is_refused_before_it_has_arrived() {
    let node = start_with_series().await;
    for (path, bytes_max) in [
        ("/v1/orders", limits::CALL_BYTES_MAX),
        ("/v1/batches", stampede_api::limits::CLIENT_MESSAGE_BYTES_MAX),
    ] {
        let head =
            format!("POST {path} HTTP/1.1\r\nHost: node\r\nContent-Type: application/json\r\n");
        let starts = [
            format!("{head}Content-Length: 1000000000\r\n\r\n"),
            format!("{head}Content-Length: 1000000000\r\nExpect: 100-continue\r\n\r\n"),
            format!(
                "{head}Transfer-Encoding: chunked\r\n\r\n10000000\r\n{}",
                " ".repeat(bytes_max + 100)
            ),
            // A client that sends everything before it reads.
            format!(
                "{head}Content-Length: {0}\r\n\r\n{1}",
                bytes_max + 1_000_000,
                " ".repeat(bytes_max + 1_000_000)
            ),
        ];
        for start in starts {
            let response = response_to_the_start(&node.client_address, start.as_bytes()).await;
            assert!(
                response.starts_with("HTTP/1.1 413")
                    && response.contains(&format!("at most {bytes_max} bytes")),
                "{response}"
            );
        }
    }
    let padded = |bytes: usize| format!("{:<bytes$}", order(1).to_string());
    send(&node, "POST /v1/orders", &[JSON], padded(limits::CALL_BYTES_MAX + 1)).await.problem(
        413,
        "INVALID_FIELD",
        "none",
    );
    send(&node, "POST /v1/orders", &[JSON], padded(limits::CALL_BYTES_MAX)).await.ok();
    node.stop().await;
}
