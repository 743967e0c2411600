//! Fuzz target for both gateways' notifications, with and without valid authentication.

use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha512};
use stampede_domain::serial_code::SerialKey;
use stampede_input::gateway::SnapService;

use crate::limits::WEBHOOK_BODY_BYTES_MAX;
use crate::midtrans::snap;
use crate::{
    ForeignIds, Notification, Rejected, ReportedStatus, Secret, SnapKey, midtrans, xendit,
};

const SECRET: &str = "secret-of-the-merchant";
const CUSTOMER: &str = "siti@example.com";
const ORDER: &str = "0192f8c0-0000-7000-8000-000000000001";

/// A throw-away key, and OpenSSL's signature with it of `SNAP_BODY`.
const SNAP_KEY: &str = "-----BEGIN PUBLIC KEY-----
MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAupVX2H0IPl4dHYDzqTwo
CuGWv8OxQteZix6helwTRtSWNw8fcgz9TIfBHZ0KpGCZVbWf8cvUMjhTDCk1TLfm
6yN2fWUMNw+GnVERrO3QkFAaML1cWYrllXWWDlDUfbqafrc0n4/7TPO6GQn5lHFw
6ERD/spK6bla2i77gPo1KNSwty3W324LzGdcj/Gj49/oFzd7h9agDzgHtg81WKoQ
TSGZar35fypzU0EZ058bw4XB/24VcpxUNJ0llISSopQnwNK/euKkIQu2AL8U2eZY
EEzi82lT9PcLG3r2ccKfXiDIqXWLEq4ezc8LXJWGxOXUyBQ6s74cWbd6wyNBXhXK
swIDAQAB
-----END PUBLIC KEY-----
";
const SNAP_SIGNATURE: &str = "W0Bgxn41Gf7Y955S+6FyYa1Ejtj3Z7BF1J9Os7uMT9QG30i0fHI/rXwYqITTIzSeB8o2tI39+yO6BWL1FCSnERck\
    llEyhIRCzZMNtu3MdfGjJqGSlejxCh4naZ1/bkGO9w2CDM29UzQe94a7+0DPT8ONjB5hcedYyH+2mHPQpFjs2l7I\
    rgSriNlerjAaqW3dpRJUUTWXDKSJMGTGZiEpJE1vrKr7Np3iY1E0GPSyW3N3h5CFw8FXhHXlvh3OiqTVy7CDj5NG\
    BbvqNTxTh8UnIeeQ5k9H3YgtnIfcPXIvuI/6WMBGmLLBCq6I+hjzriU8zNiAbCImS9uB1mbKcagJJQ==";
const SNAP_BODY: &str = r#"{"z":"a b","amount":{"value":"1.00"}}"#;

type Read = Result<Notification, Rejected>;

fn foreign() -> ForeignIds {
    ForeignIds::of(&SerialKey::from_bytes([7; 32]))
}

fn from_midtrans(body: &[u8]) -> Read {
    midtrans::read(body, &[Secret::new(SECRET)], &foreign())
}

fn from_xendit(token: &str, body: &[u8]) -> Read {
    xendit::read(Some(token.as_bytes()), body, &[Secret::new(SECRET)], &foreign())
}

fn signed(mut body: Value, key: &str) -> Value {
    let fields = ["order_id", "status_code", "gross_amount"]
        .map(|name| body[name].as_str().unwrap_or_default());
    body["signature_key"] = json!(hex::encode(Sha512::digest(fields.concat() + key)));
    body
}

/// Checks that adding a customer's data and reformatting the JSON do not change the parsed
/// notification. Also checks that the result reveals neither the secret nor the customer's data.
fn check_authentic(body: &Value, read: impl Fn(&[u8]) -> Read) -> Option<Notification> {
    let mut personal = body.clone();
    personal["customer_details"] = json!({"email": CUSTOMER});
    let [plain, personal] =
        [body.to_string(), format!("{personal:#}")].map(|body| read(body.as_bytes()));
    assert!(!matches!(plain, Err(Rejected::Forged(_))));
    stampede_testkit::fuzz::assert_discreet(
        &format!("{plain:?} {personal:?}"),
        &[SECRET, CUSTOMER],
    );
    assert_eq!(format!("{:?}", plain.as_ref().ok()), format!("{:?}", personal.ok()));
    plain.ok()
}

fn check(input: &[u8]) {
    assert!(matches!(from_midtrans(input), Err(Rejected::Forged(_) | Rejected::Malformed(_))));
    assert!(matches!(from_xendit("guess", input), Err(Rejected::Forged(_))));
    assert!(
        !matches!(from_xendit(SECRET, input), Err(Rejected::Forged(_) | Rejected::Malformed(_))),
        "money may have arrived"
    );
    let Some(body) = serde_json::from_slice(input).ok().filter(Value::is_object) else { return };
    check_authentic(&body, |body| from_xendit(SECRET, body));
    assert!(from_midtrans(signed(body.clone(), "guess").to_string().as_bytes()).is_err());
    let notification = check_authentic(&signed(body.clone(), SECRET), from_midtrans);
    if notification
        .is_some_and(|notification| matches!(notification.told, ReportedStatus::Paid { .. }))
    {
        assert_eq!(body["status_code"], "200", "only a signed field can say that a charge is paid");
    }
}

#[test]
fn fuzz_notifications() {
    let midtrans = |suffix: &str, code: &str, status: &str, fraud: &str| {
        json!({
            "order_id": format!("{ORDER}{suffix}"), "status_code": code, "gross_amount": "20000.00", "currency": "IDR",
            "transaction_status": status, "fraud_status": fraud, "transaction_id": ORDER, "payment_type": "credit_card",
        })
    };
    let event = |event: &str, status: &str| {
        let data = json!({
            "id": "ewc_1", "payment_id": "py-1", "reference_id": format!("{ORDER}_a1"), "status": status, "currency": "IDR",
            "amount": 20_000, "capture_amount": 20_000, "captures": [{"capture_amount": 5_000}, {"capture_amount": 15_000.0}],
        });
        json!({"event": event, "data": data})
    };
    let seeds = [
        midtrans("", "200", "settlement", "accept"),
        midtrans("-2", "201", "capture", "challenge"),
        midtrans("-20261005", "200", "partial_refund", "accept"),
        midtrans("", "407", "expire", "deny"),
        event("payment.capture", "SUCCEEDED"),
        event("ewallet.capture", "VOIDED"),
        event("payment_session.completed", "COMPLETED"),
        event("refund.succeeded", "SUCCEEDED"),
        event("refund.failed", "FAILED"),
        event("v3_payout.reversed", "REVERSED"),
        json!({"event": "qr.refund", "data": event("qr.refund", "SUCCEEDED")}),
        json!({"event": "dispute.lost", "id": "d-1", "payment_id": "py-1", "amount": {"initial": "20000.00", "terminal": null}}),
        json!({"id": "link-1", "external_id": "stampede-refund-1-midtrans_p-1", "status": "COMPLETED", "amount": 20_000}),
        json!({"event": "payment_session.completed", "data": {
            "payment_id": "py-1", "reference_id": ORDER, "status": "COMPLETED", "session_type": "PAY", "amount": 22_500,
            "items": [{"type": "FEE", "net_unit_amount": 2_500, "quantity": 1}], "payment_method": {"type": "EWALLET"},
        }}),
        json!({
            "order_id": ORDER, "status_code": "200", "gross_amount": "20000.00", "transaction_status": "refund",
            "refunds": [{"refund_key": "k-1", "refund_amount": "20000.00", "bank_confirmed_at": "2026-12-27 19:04:11"}],
        }),
        json!({"id": "66d5aa", "external_id": ORDER, "status": "PAID", "amount": 20_000, "paid_amount": "20000"}),
        json!({"payment_id": 7, "external_id": "shop-1", "callback_virtual_account_id": "va-1", "amount": 20_000}),
        json!({"external_id": ORDER, "ewallet_type": "DANA", "payment_status": "PAID", "amount": 20_000}),
        json!({"event": "qr.payment", "id": "qrpy_1", "qr_code": {"external_id": ORDER}, "status": "COMPLETED", "amount": 1}),
    ];
    stampede_testkit::fuzz::run(&seeds.map(|seed| seed.to_string().into_bytes()), check);
}

fn check_snap(input: &[u8]) {
    let headers = [("x-signature", SNAP_SIGNATURE), ("x-timestamp", "2026-12-27T19:04:11+07:00")];
    let headers = HeaderMap::from_iter(
        headers
            .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value))),
    );
    let keys = SnapKey::from_pem(SNAP_KEY).unwrap();
    assert!(
        snap::authenticate("/v1.0/debit/notify", &headers, SNAP_BODY.as_bytes(), &keys).is_ok()
    );
    match snap::authenticate("/v1.0/debit/notify", &headers, input, &keys) {
        Ok(signed) => assert_eq!(signed, SNAP_BODY.as_bytes()),
        Err(rejected) => assert!(matches!(rejected, Rejected::Forged(_))),
    }
    if let Err(why) = SnapKey::from_pem(&String::from_utf8_lossy(input)) {
        stampede_testkit::fuzz::assert_discreet(&why, &["MII"]);
    }
    for (_, service) in SnapService::PATHS {
        let read = |body: &[u8]| snap::read(service, body, &foreign());
        assert!(
            !matches!(read(input), Err(Rejected::Forged(_) | Rejected::Malformed(_))),
            "money may have arrived"
        );
        let Some(body) = serde_json::from_slice(input).ok().filter(Value::is_object) else {
            continue;
        };
        if check_authentic(&body, read)
            .is_some_and(|notification| matches!(notification.told, ReportedStatus::Paid(_)))
        {
            let statuses = [
                &body["latestTransactionStatus"],
                &body["paymentFlagStatus"],
                &body["additionalInfo"]["paymentFlagStatus"],
            ];
            assert!(statuses.iter().any(|status| *status == "00"));
        }
    }
}

#[test]
fn fuzz_snap_notifications() {
    let amount = json!({"value": "20000.00", "currency": "IDR"});
    let charge = |status: &str| {
        let refund =
            json!({"partnerRefundNo": "k-1", "refundStatus": "00", "refundAmount": amount});
        json!({
            "originalPartnerReferenceNo": ORDER, "originalReferenceNo": "T1", "latestTransactionStatus": status,
            "amount": amount, "additionalInfo": {"refundHistory": [refund], "totalRefundAmount": amount},
        })
    };
    let account = json!({"trxId": ORDER, "paidAmount": amount, "additionalInfo": {"paymentFlagStatus": "00"}});
    let bodies = [charge("00"), charge("04"), charge("05"), account].map(|body| body.to_string());
    let others = [SNAP_BODY.replace(':', " : "), SNAP_BODY.replace(' ', ""), SNAP_KEY.to_owned()];
    stampede_testkit::fuzz::run(
        &bodies.into_iter().chain(others).map(String::into_bytes).collect::<Vec<_>>(),
        check_snap,
    );
}

/// The webhook port refuses a longer body.
#[test]
fn deepest_notification_is_refused() {
    let nested = "[".repeat(WEBHOOK_BODY_BYTES_MAX / 2 - 200)
        + &"]".repeat(WEBHOOK_BODY_BYTES_MAX / 2 - 200);
    let body =
        signed(json!({"order_id": ORDER, "transaction_id": "NESTED", "amount": "NESTED"}), SECRET)
            .to_string();
    assert!(
        from_midtrans(
            body.replace(r#""amount":"NESTED","#, "").replace(r#""NESTED""#, &nested).as_bytes()
        )
        .is_err()
    );
    assert!(from_xendit(SECRET, body.replacen(r#""NESTED""#, &nested, 1).as_bytes()).is_err());
}
