//! References, placeholders, seals, and the list of an account's used stamps.

use sha2::{Digest as _, Sha256};
use stampede_domain as domain;
use stampede_domain::recovery::{RecoveryCommand, RecoveryTerms};
use stampede_domain::serial_code::{self, SerialKey};
use stampede_domain::{SeriesCode, StampNumber};
use stampede_proto::v1::command::Command;
use stampede_proto::v1::command_result::Result as CommandResponse;
use stampede_proto::v1::document_service_client::DocumentServiceClient;
use stampede_proto::v1::receipt_service_client::ReceiptServiceClient;
use stampede_proto::v1::{self, ListAccountStampsRequest, StampFromAccountRequest};
use stampede_storage::limits::LIST_RECORDS_EXAMINED_MAX;
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::accounts::{balance, buy, from};
use super::{assert_invalid, id, in_drill, place, stamp};
use crate::support::{
    TestNode, assert_refused, batch, channel, info, key, ok, patiently, series, start_with_series,
};

async fn documents(node: &TestNode) -> DocumentServiceClient<Channel> {
    DocumentServiceClient::new(channel(&node.client_address).await)
}

fn named(document: u8, reference: &str) -> StampFromAccountRequest {
    StampFromAccountRequest { document_ref: reference.into(), ..from("ani", document) }
}

async fn stamped(
    node: &mut TestNode,
    document: u8,
    reference: &str,
) -> v1::StampFromAccountResponse {
    ok(node.client.stamp_from_account(patiently(named(document, reference))).await)
}

async fn seal(
    node: &TestNode,
    code: &str,
    document: u8,
    file: u8,
) -> Result<v1::RecordSealResponse, Status> {
    let request = v1::RecordSealRequest {
        code: code.into(),
        document_sha256: vec![document; 32],
        sealed_sha256: vec![file; 32],
    };
    Ok(documents(node).await.record_seal(patiently(request)).await?.into_inner())
}

/// Returns `document_matches`, `seal_matches` and `seal_may_be_lost`.
async fn compare(node: &mut TestNode, code: &str, digest: u8) -> [bool; 3] {
    let verified = node.verify(code, &[digest; 32]).await;
    assert_eq!((verified.status(), verified.face_value_idr), (v1::SerialStatus::Stamped, 10_000));
    [verified.document_matches, verified.seal_matches, verified.seal_may_be_lost]
}

fn list(page_size: u32) -> ListAccountStampsRequest {
    ListAccountStampsRequest { account_id: "ani".into(), page_size, ..Default::default() }
}

async fn page(
    node: &TestNode,
    request: &ListAccountStampsRequest,
) -> Result<v1::ListAccountStampsResponse, Status> {
    Ok(documents(node).await.list_account_stamps(patiently(request.clone())).await?.into_inner())
}

/// Returns the serial numbers on each page.
async fn pages(node: &TestNode, mut request: ListAccountStampsRequest) -> Vec<Vec<u64>> {
    let mut pages = Vec::new();
    while pages.is_empty() || !request.page_token.is_empty() {
        let page = page(node, &request).await.unwrap();
        pages.push(page.stamps.iter().map(|stamp| stamp.number).collect());
        assert!(pages.len() < 10, "{pages:?}");
        request.page_token = page.next_page_token;
    }
    pages
}

#[tokio::test]
async fn reference_names_one_stamp_and_every_repeat_gets_the_first_response() {
    let mut node = start_with_series().await;
    node.submit_all([buy(1, "ani", "AAA", 3), buy(2, "ani", "AAA", 1)].into_iter().flatten()).await;
    let first = stamped(&mut node, 1, "2024/09/000123").await;
    let verified = node.verify(&first.code, &[]).await;
    assert_eq!((first.stamped_at_ms, first.face_value_idr), (verified.stamped_at_ms, 10_000));
    let receipt = first.receipt.map(|receipt| v1::Receipt { replayed: true, ..receipt });
    let repeat = v1::StampFromAccountResponse { receipt, ..first };
    for reference in ["2024/09/000123", ""] {
        assert_eq!(
            v1::StampFromAccountResponse {
                present: repeat.present,
                ..stamped(&mut node, 1, reference).await
            },
            repeat
        );
        let request = v1::StampDocumentRequest { document_ref: reference.into(), ..stamp(1, 1) };
        let it = ok(node.client.stamp_document(request).await);
        assert_eq!(
            (it.receipt, &it.code, &it.recovery_receipt),
            (receipt, &repeat.code, &repeat.recovery_receipt)
        );
        assert_eq!((it.stamped_at_ms, it.face_value_idr), (repeat.stamped_at_ms, 10_000));
    }
    let rendered_again =
        node.client.stamp_from_account(named(2, "2024/09/000123")).await.unwrap_err();
    assert_refused(&rendered_again, Code::AlreadyExists, "DOCUMENT_REF_REUSED");
    assert_eq!(info(&rendered_again).metadata["field"], "document_sha256");

    let of_other_order = Command::StampDocument(v1::StampDocumentRequest {
        document_ref: "copy".into(),
        ..stamp(2, 1)
    });
    let [copy, personal] =
        ["copy", "0812-3456-7890"].map(|reference| Command::StampFromAccount(named(1, reference)));
    let batches = tokio_stream::iter([batch(1, [copy.clone(), copy, of_other_order, personal])]);
    let response = ok(node.client.submit_stream(batches).await).message().await.unwrap().unwrap();
    let summarise = |result: v1::CommandResult| match result.result.unwrap() {
        CommandResponse::StampFromAccount(it) => {
            format!("{} {} {}", it.number, it.receipt.unwrap().replayed, it.face_value_idr)
        }
        CommandResponse::Error(error) => format!("{} {}", error.reason, error.field),
        other => panic!("{other:?}"),
    };
    let refusals = [
        "DOCUMENT_REF_REUSED order_id",
        "INVALID_FIELD commands[3].stamp_from_account.document_ref",
    ];
    assert_eq!(
        response.results.into_iter().map(summarise).collect::<Vec<_>>(),
        [["2 false 10000", "2 true 10000"], refusals].concat()
    );
    assert_eq!(balance(&mut node, "ani").await.0, 2);
    node.stop().await;
}

#[tokio::test]
async fn placeholder_or_bad_reference_uses_no_stamp() {
    let mut node = start_with_series().await;
    node.submit_all(buy(1, "ani", "AAA", 2)).await;
    let of = |document_sha256: &[u8], allow_placeholder| StampFromAccountRequest {
        document_sha256: document_sha256.into(),
        allow_placeholder,
        ..from("ani", 1)
    };
    let contents = ["", "\n", "\r\n", "\u{feff}", "\u{feff}\r\n", "undefined", "null", "None"];
    let contents =
        contents.into_iter().chain(["[object Object]", "[object File]", "[object Blob]"]);
    for digest in contents.map(|text| Sha256::digest(text).to_vec()).chain([vec![0; 32]]) {
        assert_invalid(
            &node.client.stamp_from_account(of(&digest, false)).await.unwrap_err(),
            "document_sha256 stands for no",
        );
    }
    assert_invalid(
        &node.client.stamp_document(stamp(1, 0)).await.unwrap_err(),
        "document_sha256 stands for no",
    );
    for (request, start) in [
        (of(&b"stampref".repeat(4), true), "document_sha256 is a value that the ledger reserves"),
        (named(1, "letter 17"), "document_ref may contain only"),
        (named(1, &"r".repeat(65)), "document_ref must have 1 to 64 characters"),
        (named(1, "3171234567890123"), "document_ref must not look like a phone"),
    ] {
        assert_invalid(&node.client.stamp_from_account(request).await.unwrap_err(), start);
    }
    assert_eq!(ok(node.client.stamp_from_account(of(&Sha256::digest(""), true)).await).number, 1);
    let allowed = v1::StampDocumentRequest { allow_placeholder: true, ..stamp(1, 0) };
    assert_eq!(ok(node.client.stamp_document(allowed).await).number, 2);
    node.stop().await;
}

#[tokio::test]
async fn sealed_file_verifies_only_with_its_own_genuine_stamp() {
    let mut node = start_with_series().await;
    node.submit_all(buy(1, "ani", "AAA", 3)).await;
    let [code, twin] =
        [stamped(&mut node, 1, "").await.code, stamped(&mut node, 1, "copy").await.code];
    let code_of = |key: &SerialKey, series, number| {
        serial_code::encode(
            key,
            SeriesCode::new(series).unwrap(),
            StampNumber::new(number).unwrap(),
        )
        .to_string()
    };
    for (code, file, start) in [
        (&code[1..], 11, "code is mistyped"),
        (&code_of(&SerialKey::from_bytes([8; 32]), "AAA", 1), 11, "code is forged"),
        (&code_of(&key(), "ZZZ", 1), 11, "code is forged"),
        (&code_of(&domain::drill::SERIAL_KEY, "AAA", 1), 11, "code is that of a drill's"),
        (&code, 1, "sealed_sha256 must be the digest of the file with the label"),
        (&code, 0, "sealed_sha256 must be the digest of the file with the label"),
    ] {
        assert_invalid(&seal(&node, code, 1, file).await.unwrap_err(), start);
    }
    for (code, document) in [(&code, 2), (&code_of(&key(), "AAA", 3), 1)] {
        let refusal = seal(&node, code, document, 11).await.unwrap_err();
        assert_refused(&refusal, Code::FailedPrecondition, "STAMP_NOT_ON_DOCUMENT");
    }
    assert_eq!(compare(&mut node, &code, 11).await, [false; 3]);

    let first = seal(&node, &code, 1, 11).await.unwrap();
    for file in 12..19 {
        assert_eq!(seal(&node, &code, 1, file).await.unwrap().seals_left, u32::from(18 - file));
    }
    assert_refused(
        &seal(&node, &code, 1, 19).await.unwrap_err(),
        Code::FailedPrecondition,
        "SEALS_FULL",
    );
    let receipt = first.receipt.map(|receipt| v1::Receipt { replayed: true, ..receipt });
    let again = seal(&node, &code, 1, 11).await.unwrap();
    assert_eq!(
        again,
        v1::RecordSealResponse { receipt, seals_left: 7, present: again.present, ..first }
    );
    assert_eq!(compare(&mut node, &code, 1).await, [true, false, false]);
    assert_eq!(compare(&mut node, &code, 18).await, [true, true, false]);
    assert_eq!(
        [compare(&mut node, &code, 19).await, compare(&mut node, &twin, 11).await],
        [[false; 3]; 2]
    );
    node.stop().await;
}

#[tokio::test]
async fn stamps_are_listed_in_stable_pages_and_found_by_digest_or_reference() {
    let mut node = start_with_series().await;
    let bought = [buy(9, "ani", "AAA", 3), buy(2, "ani.b", "AAA", 1), buy(5, "ani", "AAA", 3)]
        .into_iter()
        .flatten();
    let used =
        [from("ani.b", 7), named(7, ""), named(3, "a"), named(7, "b"), named(1, ""), named(7, "c")];
    let orders = bought.chain([place(1, "ani", "AAA", 1)]);
    node.submit_all(orders.chain(used.map(Command::StampFromAccount))).await;
    assert_eq!(pages(&node, list(2)).await, [&[6, 5][..], &[3, 2], &[1]]);
    assert_eq!(pages(&node, list(5)).await, [[6, 5, 3, 2, 1]]);
    let filtered = |document: &[u8], reference: &str| ListAccountStampsRequest {
        document_sha256: document.repeat(32),
        document_ref: reference.into(),
        ..list(2)
    };
    assert_eq!(pages(&node, filtered(&[7], "")).await, [&[1, 3][..], &[6]]);
    for (document, reference, numbers) in
        [(&[7][..], "b", &[3][..]), (&[3], "b", &[]), (&[], "d", &[]), (&[8], "", &[])]
    {
        assert_eq!(pages(&node, filtered(document, reference)).await, [numbers]);
    }

    let page_token = page(&node, &list(1)).await.unwrap().next_page_token;
    stamped(&mut node, 9, "").await;
    assert_eq!(
        pages(&node, ListAccountStampsRequest { page_token: page_token.clone(), ..list(0) }).await,
        [[5, 3, 2, 1]]
    );
    for (request, start) in [
        (ListAccountStampsRequest { page_token, ..filtered(&[7], "") }, "page_token must be empty"),
        (
            ListAccountStampsRequest { page_token: "7.0".into(), ..list(0) },
            "page_token must be empty",
        ),
        (filtered(&[7, 7], ""), "document_sha256 must have 32 bytes"),
        (filtered(&[], "a b"), "document_ref may contain only"),
        (list(1_001), "page_size must be 0 to 1000"),
    ] {
        assert_invalid(&page(&node, &request).await.unwrap_err(), start);
    }

    let v1::StampFromAccountResponse { order_id, series_code, number, code, stamped_at_ms, .. } =
        stamped(&mut node, 3, "a").await;
    for file in [12, 11] {
        seal(&node, &code, 3, file).await.unwrap();
    }
    let document_sha256 = vec![3; 32];
    let document_ref = "a".into();
    let sealed_sha256 = vec![vec![12; 32], vec![11; 32]];
    let expected = v1::UsedStamp {
        order_id,
        series_code,
        number,
        code,
        document_sha256,
        document_ref,
        stamped_at_ms,
        sealed_sha256,
    };
    assert_eq!(page(&node, &filtered(&[], "a")).await.unwrap().stamps, [expected]);
    node.stop().await;
}

#[tokio::test]
async fn first_page_has_the_stamps_behind_many_orders_without_any() {
    let mut node = start_with_series().await;
    node.open_series("BBB", 1_000_000).await;
    let unpaid = (1..=LIST_RECORDS_EXAMINED_MAX as u32).map(|order| place(order, "ani", "BBB", 1));
    let used = buy(0, "ani", "AAA", 1).into_iter().chain([Command::StampDocument(stamp(0, 1))]);
    node.submit_all(used.chain(unpaid)).await;
    assert_eq!(pages(&node, list(0)).await, [[1]]);
    assert_eq!(
        pages(&node, ListAccountStampsRequest { document_sha256: vec![1; 32], ..list(0) }).await,
        [[1]]
    );
    node.stop().await;
}

#[tokio::test]
async fn drill_has_its_own_references_and_list_but_no_seals() {
    let mut node = start_with_series().await;
    let stamping = Command::StampFromAccount(named(1, "a"));
    node.submit_all(buy(1, "ani", "AAA", 1).into_iter().chain([stamping])).await;
    node.admin.open_series(in_drill(series("AAA"))).await.unwrap();
    node.client.submit_batch(in_drill(batch(1, buy(2, "ani", "AAA", 1)))).await.unwrap();
    let it = ok(node.client.stamp_from_account(in_drill(named(2, "a"))).await);
    assert_eq!((&it.order_id, it.face_value_idr, &*it.recovery_receipt), (&id(2), 10_000, ""));
    let listed = ok(documents(&node).await.list_account_stamps(in_drill(list(0))).await).stamps;
    assert_eq!(
        listed.iter().map(|stamp| (&stamp.code, stamp.stamped_at_ms)).collect::<Vec<_>>(),
        [(&it.code, it.stamped_at_ms)]
    );
    let request = v1::RecordSealRequest {
        code: it.code,
        document_sha256: vec![2; 32],
        sealed_sha256: vec![12; 32],
    };
    let refusal = documents(&node).await.record_seal(in_drill(request)).await.unwrap_err();
    assert_refused(&refusal, Code::PermissionDenied, "NOT_PERMITTED");
    node.stop().await;
}

async fn redeem(node: &TestNode, recovery_receipt: &str) -> (String, bool) {
    let request = v1::RedeemReceiptRequest {
        recovery_receipt: recovery_receipt.into(),
        ..Default::default()
    };
    let mut client = ReceiptServiceClient::new(channel(&node.client_address).await);
    let redeemed = ok(client.redeem_receipt(patiently(request)).await);
    (redeemed.code, redeemed.receipt.unwrap().replayed)
}

#[tokio::test]
async fn only_the_receipt_of_a_seal_puts_that_seal_back() {
    let [mut lost, mut node] = [start_with_series().await, start_with_series().await];
    for node in [&mut lost, &mut node] {
        let stamping = Command::StampFromAccount(named(1, ""));
        node.submit_all(buy(1, "ani", "AAA", 4).into_iter().chain([stamping])).await;
    }
    let mut seals = Vec::new();
    for (document, reference) in [(1, ""), (2, "b"), (3, "")] {
        let code = stamped(&mut lost, document, reference).await.code;
        seals.push((
            seal(&lost, &code, document, 10 + document).await.unwrap().recovery_receipt,
            code,
        ));
    }
    let sealed_already = stamped(&mut lost, 2, "").await;
    let restore =
        domain::Command::new(domain::Action::RecordRestore { old_cluster: [1; 16], at_ms: 1 });
    node.execute(vec![restore, RecoveryCommand::Begin(RecoveryTerms::default()).into()]).await;

    let replacement = stamped(&mut node, 3, "").await.code;
    assert_eq!(compare(&mut node, &replacement, 13).await, [false; 3]);
    assert_eq!(
        redeem(&node, &sealed_already.recovery_receipt).await,
        (sealed_already.code.clone(), false)
    );
    assert_eq!(stamped(&mut node, 2, "b").await.code, sealed_already.code);
    assert_eq!(compare(&mut node, &seals[0].1, 11).await, [false, false, true]);
    assert_eq!(compare(&mut node, &seals[1].1, 12).await, [false, false, true]);
    for ((receipt, code), file) in seals.iter().zip(11..) {
        assert_eq!(
            [redeem(&node, receipt).await, redeem(&node, receipt).await],
            [false, true].map(|it| (code.clone(), it))
        );
        assert_eq!(
            [compare(&mut node, code, file).await, compare(&mut node, code, 99).await],
            [[true, true, false], [false, false, true]]
        );
    }

    // The third document now has the replacement, number 5, and its lost serial.
    assert_eq!(pages(&node, list(2)).await, [[2, 5], [3, 1]]);
    assert_eq!(
        pages(&node, ListAccountStampsRequest { document_sha256: vec![3; 32], ..list(1) }).await,
        [[5], [3]]
    );
    let moved = seal(&node, &seals[2].1, 3, 23).await.unwrap();
    assert_eq!(redeem(&node, &moved.recovery_receipt).await, (seals[2].1.clone(), true));
    lost.stop().await;
    node.stop().await;
}
