//! Midtrans notifications in the format of Bank Indonesia's SNAP standard.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use ring::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use stampede_test_support::http::Request;

use super::fixture::{SNAP_IDS, Shop, settled, summary, transaction};
use super::money::merged;
use super::transactions::by_hand;
use super::{ORDER, replay_lines};
use crate::support::start_with_series;

/// Two throw-away keys, as during a rotation.
pub(super) const PUBLIC_KEYS: &str = "# the old one
-----BEGIN PUBLIC KEY-----
MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEA4hcGUBiMMSI7loRpN2Sk
APZTGlw2ZU4FTVWDWc3OzBFIm9IooBb33Lagqw5G1lXXtd90nhGV2EH2GRPcg/GO
YyQI7e+7OcOxIjlyjYkwO8yzeakOdPhGkiVBKNGXqIYAja1QemoKbnp0VPN4R2jc
eW4PdZgknucydQuSsQpb4isOfv5630QsQmRJq0B1DO0yMdrrXa1fIbf3IWSN0nZZ
ZLrzNuu53EwiCFHxvYHzgWtKeIMCwzhC/gyxh4UkSJLsLQ8B1nOCy/1OjMPhMBwp
VA57Xgc/Z4GMR08tfGTJlxvO5ChqZq2af/osu7N6wgrvdCBTiEEMMu1bRZMWqrMg
VwIDAQAB
-----END PUBLIC KEY-----
-----BEGIN PUBLIC KEY-----
MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAupVX2H0IPl4dHYDzqTwo
CuGWv8OxQteZix6helwTRtSWNw8fcgz9TIfBHZ0KpGCZVbWf8cvUMjhTDCk1TLfm
6yN2fWUMNw+GnVERrO3QkFAaML1cWYrllXWWDlDUfbqafrc0n4/7TPO6GQn5lHFw
6ERD/spK6bla2i77gPo1KNSwty3W324LzGdcj/Gj49/oFzd7h9agDzgHtg81WKoQ
TSGZar35fypzU0EZ058bw4XB/24VcpxUNJ0llISSopQnwNK/euKkIQu2AL8U2eZY
EEzi82lT9PcLG3r2ccKfXiDIqXWLEq4ezc8LXJWGxOXUyBQ6s74cWbd6wyNBXhXK
swIDAQAB
-----END PUBLIC KEY-----
";
/// The private half of the second, in PKCS #8.
const SIGNING_KEY: &str = "\
    MIIEvAIBADANBgkqhkiG9w0BAQEFAASCBKYwggSiAgEAAoIBAQC6lVfYfQg+Xh0dgPOpPCgK4Za/w7FC15mLHqF6XBNG1JY3Dx9yDP1Mh8EdnQqk\
    YJlVtZ/xy9QyOFMMKTVMt+brI3Z9ZQw3D4adURGs7dCQUBowvVxZiuWVdZYOUNR9upp+tzSfj/tM87oZCfmUcXDoREP+ykrpuVraLvuA+jUo1LC3\
    LdbfbgvMZ1yP8aPj3+gXN3uH1qAPOAe2DzVYqhBNIZlqvfl/KnNTQRnTnxvDhcH/bhVynFQ0nSWUhJKilCfA0r964qQhC7YAvxTZ5lgQTOLzaVP0\
    9wsbevZxwp9eIMipdYsSrh7NzwtclYbE5dTIFDqzvhxZt3rDI0FeFcqzAgMBAAECggEADijWPU4jyYPf5sTJ+P5hNY4wIAZsVdvBwb6F16DUL6xj\
    Z/NEWiXlNSEaRTKNQ7M2/7ukUze6N0Nx/frEmjlck1yiGdsIxcbuWtLzqfF0QfdqPWepcfwp9yEwzY5RyebW4aXqnu9QzWKzrUHGCH9hZ6cCl/vn\
    GnygCe3F1WBnl10Hi2W6WW4w9pU/ktG4i7MFFREkf5r7K6VoKlWVVDRqINYBZcha8x37G8WAMQ24chB5Egl0ASc7tvyfKEYttOSncFu56oK+/0w6\
    qUM8nG/eP6ABrnm1LWGdfm+ZicMv7FX0AJimKbVQn1uwdyQll3UCPimpi9XgNDI5ibwfcgrTfQKBgQDgOFO19zR7OF/LhTm5pNcFFf0OBRXnPxnS\
    2Hq9vJbqNOn4xoh/tT884JLFUmcLcNJibc/ZFwy6UdIu/dH/Z5uNDQD5Of0RK6lxktfophcWOyZyG2QCZ5S1DtTv5585CssvDgUFH00mwDLmuvk2\
    gkUYQKp3XZh/KKHJ0fSrQaC5zQKBgQDVB2U4mioNGkJ+sDbNbPHw7HkeSAX9eJw4vUSZSKaMvoTgTGi0eBs5puuVqqImNcbzp9PRG8y0xOVCJ/ZX\
    DhF5bLOFINIkhXhnGL8bir+MZC4RmCYSuaK8KzfzyOxqzW8qI+lx/JFcswcJE4o1dpw453dd6NKcsvRMi+ak0uoWfwKBgHijNb74457MhRYedyGA\
    JERTQVUSvWcvFzjPSrLdTiFzGNPGFdkIbp7VgYJzRIfuSvO0e5klAq8YqMqpvBv75cBtV7HAVn2vjTpTNKGzA0btylColhWJH4SPF1iAubVaLloB\
    5AeOgNcxn/Fudfmy+3QCDvWsQQlhljLdKRQfeledAoGAbko344gdQU9ZIdIFbXF8CSnEwyKyxzoMV2vV+i4c3D0++glVJCoSnlSHH6OJ85JgAIHh\
    Lh/gaa6OqyOZbBTCg0T95GzLn1Dity2es5mv9fVfzIgjHgqx8A3IGBTsIZdeeEjDcdo7P+0INXDCW0+fLe7YY+xILgyQYpkDvk3cF+0CgYBo2CdZ\
    Amao/W63xa8KpS+fjL3CR/RAtHyBPTvb6gEfG7I97Qs4AuPMZBYHS0Z3HPXxQdSzWgzyfHDGp4//KFjaHmQfZJAvycv1j22u8vLrEkUee0PrQjDB\
    hG8y0JU09J0IsDcsJgNdqudh2aS60jDsxtOmyNTa1eHGASgAMTXgbA==";
const DEBIT: &str = "/v1.0/debit/notify";
const QRIS: &str = "/v1.0/qr/qr-mpm-notify";
const TIME: &str = "2026-12-27T19:04:11+07:00";

fn sign(path: &str, body: &Value) -> String {
    let key = RsaKeyPair::from_pkcs8(&BASE64_STANDARD.decode(SIGNING_KEY).unwrap()).unwrap();
    let text = format!("POST:{path}:{}:{TIME}", hex::encode(Sha256::digest(body.to_string())));
    let mut signature = vec![0; key.public().modulus_len()];
    key.sign(&RSA_PKCS1_SHA256, &ring::rand::SystemRandom::new(), text.as_bytes(), &mut signature)
        .unwrap();
    BASE64_STANDARD.encode(signature)
}

/// Sends the body with the white space that the signature leaves out.
async fn send_signed(
    address: &str,
    path: &str,
    [signature, time]: [&str; 2],
    body: &Value,
) -> (u16, Value) {
    let headers = [("x-signature", signature), ("x-timestamp", time)];
    let request = Request::post(address, path).headers(&headers).body(format!("{body:#}"));
    let response = request.send_async().await.unwrap();
    assert!(response.headers.contains_key("x-timestamp"));
    (response.status, serde_json::from_slice(&response.body).unwrap())
}

async fn send(shop: &Shop, path: &str, body: &Value) -> (u16, Value) {
    send_signed(&shop.node.webhook_address, path, [&sign(path, body), TIME], body).await
}

async fn notify(shop: &Shop, body: &Value) -> String {
    summary(send(shop, DEBIT, body).await)
}

fn idr(amount: u64) -> Value {
    json!({"value": format!("{amount}.00"), "currency": "IDR"})
}

fn charge(id: &str, status: &str) -> Value {
    json!({"originalPartnerReferenceNo": ORDER, "originalReferenceNo": id, "latestTransactionStatus": status, "amount": idr(20_000)})
}

fn account(status: &str) -> Value {
    json!({
        "partnerServiceId": "    1234", "customerNo": "5678", "virtualAccountNo": "    12345678", "trxId": ORDER,
        "virtualAccountName": "Siti Aminah", "paidAmount": idr(20_000), "additionalInfo": {"paymentFlagStatus": status},
    })
}

fn refunded(refunds: &[(&str, u64, &str)]) -> Value {
    let listed = |(key, amount, status): &(&str, u64, &str)| json!({"partnerRefundNo": key, "refundAmount": idr(*amount), "refundStatus": status});
    merged(
        charge("T1", "04"),
        json!({"additionalInfo": {"refundHistory": refunds.iter().map(listed).collect::<Value>()}}),
    )
}

#[tokio::test]
async fn each_service_records_its_payment_and_answers_with_its_code() {
    for (path, [pending, paid], code, method) in [
        (DEBIT, ["03", "00"].map(|status| charge("T1", status)), "2005600", ""),
        (QRIS, ["03", "00"].map(|status| charge("T1", status)), "2005200", "qris"),
        ("/v1.0/transfer-va/payment", ["03", "00"].map(account), "2002500", "virtual_account"),
        ("/v1.0/transfer-va/notify", ["01", "00"].map(account), "2002500", "virtual_account"),
    ] {
        let mut shop = Shop::start(true).await;
        for (body, outcome) in [(&pending, "ignored"), (&paid, "recorded"), (&paid, "replayed")] {
            let (status, response) = send(&shop, path, body).await;
            assert_eq!(
                (status, &response["responseCode"], &response["outcome"]),
                (200, &json!(code), &json!(outcome))
            );
            assert_eq!(response["responseMessage"], "Successful");
            assert_eq!(
                response["virtualAccountData"]["virtualAccountNo"],
                body["virtualAccountNo"]
            );
        }
        assert_eq!(shop.payment("midtrans", ORDER).await.method, method);
        assert_eq!(shop.books().await, [20_000, 0, 0, 0]);
        shop.stop().await;
    }
}

#[tokio::test]
async fn signature_covers_the_path_the_time_and_every_value() {
    let mut shop = Shop::start(false).await;
    let paid = charge("T1", "00");
    let address = shop.node.webhook_address.clone();
    let genuine = sign(DEBIT, &paid);
    for [signature, time] in [
        [&sign(QRIS, &paid), TIME],
        [&sign(DEBIT, &charge("T1", "03")), TIME],
        [&sign(DEBIT, &charge("T 1", "00")), TIME],
        [&genuine, "2026-12-27T19:04:12+07:00"],
        [&genuine[4..], TIME],
        ["", TIME],
    ] {
        let (status, response) = send_signed(&address, DEBIT, [signature, time], &paid).await;
        assert_eq!(
            (status, &response["responseCode"], &response["outcome"]),
            (401, &json!("4015600"), &json!("forged"))
        );
    }
    for (more, expected) in [
        (json!({"amount": {"value": "20000.00", "currency": "USD"}}), "400 unusable"),
        (json!({"amount": null}), "400 unusable"),
        (json!({"originalPartnerReferenceNo": null}), "400 unusable"),
        (json!({"latestTransactionStatus": "17"}), "422 unknown"),
        (json!({"latestTransactionStatus": null}), "422 unknown"),
    ] {
        assert_eq!(notify(&shop, &merged(paid.clone(), more)).await, expected);
    }
    assert_eq!(shop.books().await, [0; 4]);
    shop.stop().await;

    let without_key = start_with_series().await;
    let (status, response) =
        send_signed(&without_key.webhook_address, DEBIT, [&genuine, TIME], &paid).await;
    assert!(
        status == 404 && response["message"].as_str().unwrap().contains("midtrans_snap_key_file"),
        "{response}"
    );
    without_key.stop().await;
}

#[tokio::test]
async fn classic_notification_of_the_charge_is_the_same_payment() {
    for (has_status_check, is_snap_first) in
        [(true, true), (true, false), (false, true), (false, false)]
    {
        let mut shop = Shop::start(has_status_check).await;
        for (is_snap, expected) in
            [(is_snap_first, "200 recorded"), (!is_snap_first, "200 replayed")]
        {
            let classic = settled("T1");
            let answer = if is_snap {
                notify(&shop, &charge("T1", "00")).await
            } else {
                shop.change(&classic).await
            };
            assert_eq!(answer, expected);
        }
        assert_eq!(shop.books().await, [20_000, 0, 0, 0]);
        shop.stop().await;
    }
}

#[tokio::test]
async fn only_the_transaction_that_ends_is_reversed() {
    let mut shop = Shop::start(true).await;
    shop.set(&settled("T1"));
    assert_eq!(notify(&shop, &charge("T0", "08")).await, "200 ignored");
    assert_eq!(notify(&shop, &charge("T1", "00")).await, "200 recorded");
    for status in ["05", "06", "08", "09"] {
        assert_eq!(notify(&shop, &charge("T0", status)).await, "200 ignored", "{status}");
    }
    assert_eq!(notify(&shop, &charge("T1", "08")).await, "200 reversed");
    assert_eq!(notify(&shop, &charge("T2", "00")).await, "200 refund_due");
    assert_eq!(notify(&shop, &charge("T1", "05")).await, "200 reversal");
    assert_eq!(notify(&shop, &charge("T1", "00")).await, "200 replayed");
    assert_eq!(shop.books().await, [0, 20_000, 0, 20_000]);
    shop.stop().await;
}

#[tokio::test]
async fn refunds_count_once_in_any_order() {
    let first = ("k1", 10_000, "00");
    let failed = ("k2", 5_000, "06");
    let mut bodies = [
        charge("T1", "00"),
        refunded(&[first, failed]),
        refunded(&[first, failed, ("k3", 10_000, "00")]),
    ];
    for _ in 0..bodies.len() {
        let mut shop = Shop::start(false).await;
        for body in bodies.iter().chain(&bodies) {
            assert_eq!(send(&shop, DEBIT, body).await.0, 200, "{body}");
        }
        assert_eq!((shop.books().await, shop.alerts()), ([0, 0, 0, 20_000], 0));
        shop.stop().await;
        bodies.rotate_left(1);
    }
    let mut shop = Shop::start(false).await;
    assert_eq!(notify(&shop, &charge("T1", "00")).await, "200 recorded");
    assert_eq!(notify(&shop, &charge("T1", "04")).await, "200 reversed", "it may be a partial one");
    let total = json!({"additionalInfo": {"totalRefundAmount": idr(10_000)}});
    assert_eq!(notify(&shop, &merged(charge("T1", "04"), total)).await, "200 reversal");
    assert_eq!(shop.books().await, [10_000, 0, 0, 10_000]);
    shop.stop().await;
}

#[tokio::test]
async fn alias_that_midtrans_does_not_confirm_proves_no_second_payment() {
    for has_status_check in [true, false] {
        let mut shop = Shop::start(has_status_check).await;
        shop.enter(by_hand(&["invoice-7"])).await;
        for body in [charge("T1", "00"), refunded(&[("k1", 20_000, "00")])] {
            assert_eq!(notify(&shop, &body).await, "200 reversed");
        }
        assert_eq!(shop.books().await, [20_000, 0, 0, 0]);
        shop.stop().await;
    }
}

#[tokio::test]
async fn status_check_stops_a_payment_that_arrives_after_its_cancellation() {
    let mut shop = Shop::start(true).await;
    shop.set(&transaction("T1", "cancel", json!({})));
    assert_eq!(notify(&shop, &charge("T1", "05")).await, "200 ignored");
    assert_eq!(notify(&shop, &charge("T1", "00")).await, "200 reversed");
    assert_eq!(shop.books().await, [0; 4]);
    assert_eq!(notify(&shop, &charge("T2", "00")).await, "200 recorded");
    shop.stop().await;
}

#[tokio::test]
async fn refund_that_fails_is_undone_or_no_longer_held() {
    let pending = refunded(&[("k1", 20_000, "03")]);
    let failed = refunded(&[("k1", 20_000, "06")]);
    for (is_cancelled, status) in [(false, "00"), (false, "04"), (true, "00")] {
        let mut shop = Shop::start(false).await;
        if is_cancelled {
            shop.cancel_order().await;
        }
        for body in [
            &charge("T1", "00"),
            &pending,
            &merged(failed.clone(), json!({"latestTransactionStatus": status})),
            &pending,
        ] {
            assert_eq!(send(&shop, DEBIT, body).await.0, 200);
        }
        assert!(shop.payment("midtrans", ORDER).await.open_disputes.is_empty());
        assert_eq!((shop.books().await, shop.alerts()), ([0, 20_000, 0, 0], 0));
        shop.stop().await;
    }
}

#[tokio::test]
async fn saved_notification_can_be_replayed() {
    let shop = Shop::start(false).await;
    let paid = charge("T1", "00");
    let headers = json!({"X-SIGNATURE": sign(QRIS, &paid), "X-TIMESTAMP": TIME});
    let saved =
        json!({"gateway": "midtrans", "path": QRIS, "headers": headers, "body": paid.to_string()})
            .to_string();
    let (code, rows) = replay_lines(&shop.node, &[saved.clone(), saved]).await;
    assert_eq!(
        (code, &rows[0]["outcome"], &rows[1]["outcome"]),
        (0, &json!("recorded"), &json!("replayed")),
        "{rows}"
    );
    shop.stop().await;
}

#[tokio::test]
async fn debit_is_recorded_with_its_wallet() {
    let mut shop = Shop::start(false).await;
    for (nth, wallet) in ["gopay", "SHOPEEPAY", "dana"].into_iter().enumerate() {
        let id = format!("{ORDER}-{nth}");
        let mut body = charge(&format!("T{nth}"), "00");
        body["originalPartnerReferenceNo"] = json!(id);
        body["additionalInfo"] = json!({"userPaymentDetails": [{"payMethod": wallet}]});
        assert_eq!(send(&shop, DEBIT, &body).await.0, 200);
        assert_eq!(shop.payment("midtrans", &id).await.method, wallet.to_lowercase());
    }
    shop.stop().await;
}

#[tokio::test]
async fn qris_refund_needs_no_status() {
    let mut shop = Shop::start(false).await;
    assert_eq!(summary(send(&shop, QRIS, &charge("T1", "00")).await), "200 recorded");
    let refund = json!({"refundNo": "R1", "partnerReferenceNo": "k1", "refundAmount": idr(10_000)});
    let body = merged(charge("T1", "04"), json!({"additionalInfo": {"refundHistory": [refund]}}));
    for _ in 0..2 {
        assert_eq!(summary(send(&shop, QRIS, &body).await), "200 reversal");
    }
    assert_eq!(shop.books().await, [10_000, 0, 0, 10_000]);
    shop.stop().await;
}

async fn pay_account(shop: &Shop, trx_id: &str, request_id: Option<&str>) -> String {
    let body = merged(account("00"), json!({"trxId": trx_id, "paymentRequestId": request_id}));
    summary(send(shop, "/v1.0/transfer-va/payment", &body).await)
}

#[tokio::test]
async fn each_payment_of_an_account_is_found_by_its_own_id() {
    let mut shop = Shop::start(false).await;
    let suffixed = format!("{ORDER}-140326093000");
    for (trx_id, id, expected) in
        [(ORDER, SNAP_IDS[0], "200 recorded"), (suffixed.as_str(), SNAP_IDS[1], "200 refund_due")]
    {
        assert_eq!(pay_account(&shop, trx_id, Some(id)).await, expected);
        assert_eq!(pay_account(&shop, trx_id, Some(id)).await, "200 replayed");
        assert_eq!(shop.payment("midtrans", id).await.aliases, [id]);
    }
    shop.stop().await;
}

/// Earlier releases did not store the id.
#[tokio::test]
async fn account_payment_that_is_recorded_without_its_id_keeps_its_name() {
    for trx_id in [ORDER.to_owned(), format!("{ORDER}-140326093000")] {
        let shop = Shop::start(true).await;
        shop.set_snap(&transaction(SNAP_IDS[0], "settlement", json!({"order_id": trx_id})));
        assert_eq!(pay_account(&shop, &trx_id, None).await, "200 recorded");
        assert_eq!(pay_account(&shop, &trx_id, Some(SNAP_IDS[0])).await, "200 replayed");
        shop.stop().await;
    }
}

#[tokio::test]
async fn second_payment_of_one_trx_id_needs_the_status() {
    let shop = Shop::start(true).await;
    assert_eq!(shop.change(&settled("T1")).await, "200 recorded");
    assert_eq!(pay_account(&shop, ORDER, Some(SNAP_IDS[0])).await, "422 unknown");
    shop.set_snap(&settled(SNAP_IDS[0]));
    assert_eq!(pay_account(&shop, ORDER, Some(SNAP_IDS[0])).await, "200 refund_due");
    shop.stop().await;
}
