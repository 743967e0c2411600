//! Fuzz target of both gateways' notifications, as a stranger and as the gateway sends them.

use serde_json::{Value, json};
use sha2::{Digest as _, Sha512};

use crate::domain::serial_code::SerialKey;
use crate::limits::WEBHOOK_BODY_BYTES_MAX;
use crate::transport::gateways::{ForeignIds, Notification, Rejected, ReportedStatus, Secret, midtrans, xendit};

const SECRET: &str = "secret-of-the-merchant";
const CUSTOMER: &str = "siti@example.com";
const ORDER: &str = "0192f8c0-0000-7000-8000-000000000001";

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
    let fields = ["order_id", "status_code", "gross_amount"].map(|name| body[name].as_str().unwrap_or_default());
    body["signature_key"] = json!(hex::encode(Sha512::digest(fields.concat() + key)));
    body
}

/// Checks that a customer's data and the layout change nothing, and that nothing private is shown.
fn check_authentic(body: &Value, read: impl Fn(&[u8]) -> Read) -> Option<Notification> {
    let mut personal = body.clone();
    personal["customer_details"] = json!({"email": CUSTOMER});
    let [plain, personal] = [body.to_string(), format!("{personal:#}")].map(|body| read(body.as_bytes()));
    assert!(!matches!(plain, Err(Rejected::Forged(_))));
    super::assert_discreet(&format!("{plain:?} {personal:?}"), &[SECRET, CUSTOMER]);
    assert_eq!(format!("{:?}", plain.as_ref().ok()), format!("{:?}", personal.ok()));
    plain.ok()
}

fn check(input: &[u8]) {
    assert!(matches!(from_midtrans(input), Err(Rejected::Forged(_) | Rejected::Malformed(_))));
    assert!(matches!(from_xendit("guess", input), Err(Rejected::Forged(_))));
    assert!(!matches!(from_xendit(SECRET, input), Err(Rejected::Forged(_) | Rejected::Malformed(_))), "money may have arrived");
    let Some(body) = serde_json::from_slice(input).ok().filter(Value::is_object) else { return };
    check_authentic(&body, |body| from_xendit(SECRET, body));
    assert!(from_midtrans(signed(body.clone(), "guess").to_string().as_bytes()).is_err());
    let notification = check_authentic(&signed(body.clone(), SECRET), from_midtrans);
    if notification.is_some_and(|notification| matches!(notification.told, ReportedStatus::Paid { .. })) {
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
        json!({"id": "66d5aa", "external_id": ORDER, "status": "PAID", "amount": 20_000, "paid_amount": "20000"}),
        json!({"payment_id": 7, "external_id": "shop-1", "callback_virtual_account_id": "va-1", "amount": 20_000}),
        json!({"external_id": ORDER, "ewallet_type": "DANA", "payment_status": "PAID", "amount": 20_000}),
        json!({"event": "qr.payment", "id": "qrpy_1", "qr_code": {"external_id": ORDER}, "status": "COMPLETED", "amount": 1}),
    ];
    super::run(&seeds.map(|seed| seed.to_string().into_bytes()), check);
}

/// The webhook port refuses a longer body.
#[test]
fn deepest_notification_is_refused() {
    let nested = "[".repeat(WEBHOOK_BODY_BYTES_MAX / 2 - 200) + &"]".repeat(WEBHOOK_BODY_BYTES_MAX / 2 - 200);
    let body = signed(json!({"order_id": ORDER, "transaction_id": "NESTED", "amount": "NESTED"}), SECRET).to_string();
    assert!(from_midtrans(body.replace(r#""amount":"NESTED","#, "").replace(r#""NESTED""#, &nested).as_bytes()).is_err());
    assert!(from_xendit(SECRET, body.replacen(r#""NESTED""#, &nested, 1).as_bytes()).is_err());
}
