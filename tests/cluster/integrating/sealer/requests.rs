//! Requests as portals send them, rightly and wrongly.

use std::collections::BTreeSet;
use std::io::Write as _;

use base64::Engine as _;
use stampede_test_support::http::Request;

use super::upload::{self, read_reply};
use super::{
    PRIVATE_TEXT, Sealer, cluster_with_stamps, document, document_with, seals, sha256, stream,
    unused,
};
use crate::harness::until;

const FORM: &str = "Content-Type: application/x-www-form-urlencoded";

#[test]
fn document_gets_one_stamp_unless_the_request_asks_for_another() {
    let (cluster, order) = cluster_with_stamps(5);
    let sealer = Sealer::start(&cluster, &[]);
    let letter = document("letter");
    let preview = sealer.post("preview=true", &letter).pdf();
    assert!(preview.body.starts_with(&letter) && preview.header("stampede-code").is_empty());
    let bound: usize = preview.header("stampede-sealed-bytes-max").parse().unwrap();
    sealer.post(&format!("max_bytes={}", bound - 1), &letter).assert_problem(
        413,
        "RESULT_TOO_LARGE",
        "before stamping",
    );
    sealer.post("", &preview.body).assert_problem(422, "PDF_IS_PREVIEW", "");
    assert_eq!(unused(&cluster), 5);

    let first = sealer.post(&format!("max_bytes={bound}"), &letter).pdf();
    assert!(first.body.starts_with(&letter) && first.body.len() <= bound);
    let headers = ["stampede-order-id", "stampede-replayed", "stampede-seals-left"]
        .map(|name| first.header(name));
    assert_eq!(headers, [order.as_str(), "false", "7"]);
    assert!(!first.header("stampede-recovery-receipt").is_empty());
    for reply in [&preview, &first] {
        assert_eq!(reply.header("stampede-notice"), "");
    }
    let code = first.header("stampede-code");
    let check = format!("GET /verify/api/{code}?document_sha256={}", sha256(&first.body));
    let checked = Request::new(&cluster.client_address(1), &check).send().unwrap().json();
    assert_eq!(checked["seal_matches"], true, "{checked}");
    assert_eq!(checked["stamped_at_ms"].to_string(), first.header("stampede-stamped-at-ms"));

    // The order's route, curl's default content type, chunks and `Expect` give the same file.
    let headers = [FORM, "Transfer-Encoding: chunked", "Expect: 100-continue"];
    let mut client = upload::open(
        &sealer.address,
        &format!("POST /v1/orders/{order}/documents?max_bytes=1MB"),
        &headers,
    )
    .unwrap();
    assert_eq!(read_reply(&mut client).unwrap().status, 100);
    for chunk in letter.chunks(50).chain([&[][..]]) {
        client
            .write_all(&[format!("{:x}\r\n", chunk.len()).as_bytes(), chunk, b"\r\n"].concat())
            .unwrap();
    }
    assert!(read_reply(&mut client).unwrap().pdf().body == first.body);

    for moves in 1..=7 {
        let moved =
            sealer.post(&format!("page=1&x={moves}0mm&y=2,5+cm&width=20%25"), &letter).pdf();
        assert_eq!(
            [moved.header("stampede-code"), moved.header("stampede-seals-left")],
            [code, &(7 - moves).to_string()]
        );
    }
    sealer.post("x=1in&y=1in", &letter).assert_problem(409, "SEALS_FULL", "earlier files");
    assert!(sealer.post("", &letter).pdf().body == first.body);
    assert!(
        sealer.post("page=&x=&y=&width=&additional=&max_bytes=&document_ref=", &letter).pdf().body
            == first.body
    );
    let compressed = sealer.post_with("", &["Content-Encoding: gzip"], &letter);
    assert_eq!(compressed.json()["request_id"], compressed.header("x-request-id"));
    assert!(
        compressed.header("accept-encoding") == "identity"
            && first.header("x-request-id").starts_with("req_")
    );
    sealer.post("", &first.body).assert_problem(422, "ALREADY_STAMPED", "additional");
    let changed = [&first.body[..], b"\n"].concat();
    sealer.post("", &changed).assert_problem(422, "EARLIER_STAMP_BROKEN", "as it was downloaded");
    assert_eq!((unused(&cluster), seals(&cluster, &letter).concat().len()), (4, 8));

    // Both ledgers have the same serial key, so only the seal tells whose stamp this is.
    let (other_cluster, _) = cluster_with_stamps(1);
    let foreign = Sealer::start(&other_cluster, &[]).post("", &document("foreign")).pdf();
    for query in ["additional=true", "additional=true&preview"] {
        sealer.post(query, &foreign.body).assert_problem(
            422,
            "EARLIER_STAMP_BROKEN",
            "did not make",
        );
    }
    let twice = sealer.post("additional=true", &first.body).pdf();
    assert!(twice.body.starts_with(&first.body) && twice.header("stampede-code") != code);
    let by_reference = |document: &[u8]| {
        sealer.post_with("document_ref=contract/7", &["Idempotency-Key: any"], document)
    };
    let referenced = by_reference(&letter).pdf();
    assert!(
        referenced.header("stampede-code") != code
            && by_reference(&letter).pdf().body == referenced.body
    );
    by_reference(&document("rendered again")).assert_problem(409, "DOCUMENT_REF_REUSED", "");
    assert_eq!(unused(&cluster), 2);

    assert_eq!(sealer.metric(r#"requests_total{kind="preview",reason="OK"}"#), 1);
    assert_eq!(sealer.metric(r#"requests_total{kind="stamp",reason="SEALS_FULL"}"#), 1);
    let log = sealer.log();
    assert!(
        log.lines()
            .all(|line| serde_json::from_str::<serde_json::Value>(line).unwrap()["event"]
                .is_string()),
        "{log}"
    );
    assert!(
        [PRIVATE_TEXT, "contract/7", code, &sha256(&letter)]
            .iter()
            .all(|secret| !log.contains(secret)),
        "{log}"
    );
    assert_metrics_are_documented(&sealer.probe("/metrics").text());
}

fn assert_metrics_are_documented(page: &str) {
    let served = page.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' '));
    let served = served.map(|(name, kind)| {
        (format!("{name}{}", if kind == "counter" { "_total" } else { "" }), kind)
    });
    let reference = include_str!("../../../../cluster-config/monitoring/sealer-metrics.md");
    let documented =
        reference.lines().filter_map(|line| line.strip_prefix("| `")?.split_once("` | "));
    let documented =
        documented.map(|(name, rest)| (name.to_owned(), rest.split(' ').next().unwrap()));
    let is_own = |(name, _): &(String, &str)| name.starts_with("stampede_");
    assert_eq!(served.filter(is_own).collect::<BTreeSet<_>>(), documented.filter(is_own).collect());
}

#[test]
fn refusal_names_its_remedy_and_uses_no_stamp() {
    let (cluster, order) = cluster_with_stamps(1);
    let sealer = Sealer::start(&cluster, &["--max-file-size", "64KiB"]);
    let letter = document("letter");
    for query in [
        "pgae=1",
        "page=0",
        "page=1&page=1",
        "x=left",
        "additional",
        "max_bytes=-1",
        "document_ref=a+b",
        "preview=2",
    ] {
        let reply = sealer.post(query, &letter);
        reply.assert_problem(400, "INVALID_FIELD", "");
        assert!(query.starts_with(reply.json()["field"].as_str().unwrap()), "{query}");
    }
    sealer.post("page=2", &letter).assert_problem(422, "PLACEMENT_INVALID", "page");

    let base64 = base64::engine::general_purpose::STANDARD.encode(&letter);
    let one_line: Vec<u8> = letter.iter().copied().filter(|byte| *byte != b'\n').collect();
    // More than the sockets' buffers hold, so the client is still sending when it is refused.
    let huge = vec![0; 32 << 20];
    let table: [(&str, &[u8], u16, &str, &str); 12] = [
        ("Accept: */*", b"", 422, "NOT_A_PDF", "--data-binary"),
        ("Accept: */*", base64.as_bytes(), 422, "NOT_A_PDF", "base64"),
        ("Accept: */*", b"\x1f\x8b\x08", 422, "NOT_A_PDF", "gzip"),
        ("Accept: */*", &letter[..letter.len() / 2], 422, "PDF_DAMAGED", ""),
        ("Accept: */*", &huge, 413, "FILE_TOO_LARGE", "64KiB"),
        ("Accept: */*", &huge[..64 << 10], 422, "NOT_A_PDF", ""),
        (FORM, &one_line, 422, "NOT_A_PDF", "--data-binary"),
        (
            "Content-Type: multipart/form-data; boundary=a",
            &letter,
            415,
            "UNSUPPORTED",
            "--data-binary",
        ),
        ("Content-Encoding: gzip", &letter, 415, "UNSUPPORTED", "Content-Encoding"),
        ("Origin: https://other.example", &letter, 415, "UNSUPPORTED", "application/pdf"),
        ("Idempotency-Key: 7", &letter, 400, "INVALID_FIELD", "document_ref"),
        ("Stampede-Drill: 7", &letter, 400, "INVALID_FIELD", "real stamps"),
    ];
    for (header, body, status, reason, detail) in table {
        sealer.post_with("", &[header], body).assert_problem(status, reason, detail);
    }
    let mut waiting = sealer.open("", &["Content-Length: 65537", "Expect: 100-continue"]);
    read_reply(&mut waiting).unwrap().assert_problem(413, "FILE_TOO_LARGE", "");
    let mut chunked = sealer.open("", &["Transfer-Encoding: chunked"]);
    chunked
        .write_all(&[format!("{:x}\r\n", huge.len()).as_bytes(), &huge, b"\r\n0\r\n\r\n"].concat())
        .unwrap();
    read_reply(&mut chunked).unwrap().assert_problem(413, "FILE_TOO_LARGE", "");
    let mut cut = sealer.open("", &[&format!("Content-Length: {}", letter.len() + 1)]);
    cut.write_all(&letter).unwrap();
    cut.shutdown(std::net::Shutdown::Write).unwrap();
    read_reply(&mut cut).unwrap().assert_problem(400, "MALFORMED_REQUEST", "broke off");

    for (line, status, reason) in [
        ("POST /v1/accounts/shop.other/documents", 409, "BALANCE_EXHAUSTED"),
        ("POST /v1/accounts/a%20b/documents", 400, "INVALID_FIELD"),
        ("POST /v1/orders/0191b1c2-7a00-7000-8000-000000000001/documents", 404, "ORDER_UNKNOWN"),
        ("POST /v1/orders/7/documents", 400, "INVALID_FIELD"),
        (&format!("PUT /v1/orders/{order}/documents"), 405, "UNSUPPORTED"),
        (&format!("POST /v1/orders/{order}/stamps"), 404, "UNSUPPORTED"),
    ] {
        upload::send(&sealer.address, line, &[], &letter)
            .unwrap()
            .assert_problem(status, reason, "");
    }
    assert_eq!(unused(&cluster), 1);
    assert!(!sealer.log().contains(PRIVATE_TEXT));

    let docs = Request::get(&sealer.address, "/docs").send().unwrap();
    assert!(docs.status == 200 && docs.text().contains("/documents"));

    // Every documented parameter is accepted, on each documented route.
    let large = document_with(&stream("", &huge[..60 << 10]));
    let openapi = Request::get(&sealer.address, "/v1/openapi.json").send().unwrap().json();
    let query = "page=1&x=1cm&y=1cm&width=3cm&document_ref=a&additional=false&max_bytes=99999&\
                 preview=false";
    for (route, methods) in openapi["paths"].as_object().unwrap() {
        let names = methods["post"]["parameters"].as_array().unwrap()[1..]
            .iter()
            .map(|it| it["name"].as_str().unwrap());
        assert!(names.eq(query.split('&').map(|pair| pair.split_once('=').unwrap().0)));
        let route = route.replace("{account_id}", super::ACCOUNT).replace("{order_id}", &order);
        let reply = upload::send(&sealer.address, &format!("POST {route}?{query}"), &[], &large)
            .unwrap()
            .pdf();
        let headers = methods["post"]["responses"]["200"]["headers"].as_object().unwrap().keys();
        assert!(
            headers
                .filter(|name| reply.header(&name.to_lowercase()).is_empty())
                .eq(["Stampede-Notice", "Stampede-Sealed-Bytes-Max"])
        );
    }
    assert_eq!(unused(&cluster), 0);
}

#[test]
fn removed_variable_is_logged_and_does_not_move_the_label() {
    let (cluster, _) = cluster_with_stamps(1);
    let mut program = cluster.client();
    program.env("STAMPEDE_SEALER_LEGACY_STAMPING", "true");
    let sealer = Sealer::spawn(&cluster, program, &[]);
    sealer.until_ready();
    until("the sealer has warned", || sealer.log().contains("STAMPEDE_SEALER_LEGACY_STAMPING"));

    let stamped = sealer.post("y=100mm", &document("letter")).pdf();
    let text = String::from_utf8_lossy(&stamped.body);
    let (_, edges) = text.split_once("/Rect[").unwrap();
    let (left, _) = edges.split_once(' ').unwrap();
    let left_mm = left.parse::<f64>().unwrap() * 25.4 / 72.0;
    assert_eq!(format!("{left_mm:.0}"), "90");
}
