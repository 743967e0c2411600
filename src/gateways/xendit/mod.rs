//! Xendit webhooks: callbacks for invoices, virtual accounts, wallets and QR codes, and payment
//! events (docs.xendit.co, "Webhooks"). Disputes, failed refunds and payouts are in `transfers`.
//!
//! The `x-callback-token` header is a static secret of the account. It authenticates the sender but
//! not the body, so put the port behind TLS and allow only Xendit's addresses to reach it.
//!
//! | format | recognised by | payment | order | amount |
//! |---|---|---|---|---|
//! | invoice | no `event` | `id` | `external_id` | `paid_amount`, else `amount` |
//! | fixed virtual account, paid | `callback_virtual_account_id` | `payment_id` | `external_id` | `amount` |
//! | DANA, LinkAja (2019-02-04) | `ewallet_type`, no `id` | `ewallet_type` and `external_id` | `external_id` | `amount` |
//! | OVO (2019-02-04) | `ewallet.payment` | `id` | `external_id` | `amount` |
//! | QR code of the first API | `qr.payment`, no `data` | `id` | `qr_code.external_id` | `amount` |
//! | `qr.payment` | `data` | `data.id` | `data.reference_id` | `data.amount` |
//! | `ewallet.capture` | `data` | `data.id` | `data.reference_id` | `data.capture_amount` |
//! | `payment.succeeded`, `payment.capture` | `data` | `data.payment_id`, else `data.id` | `data.reference_id` | the sum of `data.captures`, else `data.amount`, else `data.request_amount` |
//! | `payment_session.completed` | `data` | `data.payment_id` | `data.reference_id` | `data.amount` |
//!
//! The amount is what was received, never what was requested. `request_amount` is used only for a
//! payment that is captured automatically and in full, and whose event has no other amount. Any
//! other format is unknown, and Xendit resends it until an operator has investigated.
//!
//! An invoice is reported twice, as PAID and as SETTLED, and its id makes both the same payment.
//! A session and its capture are one payment too. Any other two formats carry different ids, so the
//! second would look like another payment and become a refund due.

mod details;
pub(super) mod transfers;

use serde::Deserialize;
use serde_json::Value;
use stampede_domain::{OrderId, PaymentDetails, PaymentName, PaymentReport};
use stampede_input::gateway::{UUID_CHARS, parse_extended_order, parse_own_order};

use super::fields::{
    Field, charge_of, check_currency, number_as_text, order_of, parse, payment_of, payment_report,
    whole_rupiah,
};
use super::{
    ForeignIds, Notification, NotificationIds, Received, Rejected, ReportedStatus, Secret, Source,
    constant_time_eq, malformed,
};

pub(crate) const TOKEN_HEADER: &str = "x-callback-token";
/// The reference of the reversal that a void makes. A void has no id of its own.
pub(crate) const VOID_REFERENCE: &str = "void";

/// Events that report a completed payment. The status is not enough: a refund also says SUCCEEDED.
const PAID_EVENTS: [&str; 5] =
    ["payment.succeeded", "payment.capture", "ewallet.capture", "qr.payment", SESSION_COMPLETED];
const SESSION_COMPLETED: &str = "payment_session.completed";
/// Prefixes of the events in which no money moves.
const MONEYLESS_EVENTS: [&str; 7] = [
    "payment_request.expir",
    "payment_session.expir",
    "payment_session.cancel",
    "payment_token.",
    "payment_method.",
    "credit_card.authentication",
    "credit_card.tokenization",
];
/// The `id` and the merchant's id of the samples with which the dashboard tests a URL.
const SAMPLES: [(&str, &str); 3] = [
    ("579c8d61f23fa4ca35e52da4", "invoice_123124123"),
    ("58a435201b6ce2a355f46070", "fixed-va-1487156410"),
    ("ewc_95d47d3a-db03-4b4b-9b6c-71077157cbc8", "test-payload"),
];
/// Events that report a failed or pending payment.
const UNPAID_EVENTS: [&str; 7] = [
    "payment.pending",
    "payment.expiry",
    "payment.expired",
    "payment.failed",
    "payment.failure",
    "payment.authorization",
    "payment.awaiting_capture",
];
/// Wallets whose callbacks have no gateway id.
const WALLETS: [&str; 3] = ["DANA", "LINKAJA", "OVO"];

#[derive(Deserialize)]
struct Envelope {
    event: Option<String>,
    data: Option<Fields>,
}

/// Union of the fields of all formats, either of a callback or of an event's `data`.
#[derive(Deserialize, Default)]
struct Fields {
    #[serde(default, deserialize_with = "number_as_text")]
    id: Option<String>,
    #[serde(default, deserialize_with = "number_as_text")]
    payment_id: Option<String>,
    payment_request_id: Option<String>,
    invoice_id: Option<String>,
    charge_id: Option<String>,
    qrpy_id: Option<String>,
    refund_id: Option<String>,
    payment_session_id: Option<serde::de::IgnoredAny>,
    session_type: Option<String>,
    account_number: Option<serde::de::IgnoredAny>,
    external_id: Option<String>,
    reference_id: Option<String>,
    qr_code: Option<QrCode>,
    callback_virtual_account_id: Option<String>,
    ewallet_type: Option<String>,
    status: Option<String>,
    payment_status: Option<String>,
    #[serde(default, deserialize_with = "number_as_text")]
    amount: Option<String>,
    #[serde(default, deserialize_with = "number_as_text")]
    paid_amount: Option<String>,
    #[serde(default, deserialize_with = "number_as_text")]
    capture_amount: Option<String>,
    #[serde(default, deserialize_with = "number_as_text")]
    request_amount: Option<String>,
    captures: Option<Vec<Capture>>,
    capture_method: Option<String>,
    currency: Option<String>,
    /// The items of an invoice that the merchant added to the price.
    fees: Option<Value>,
    /// A session lists its fees among these.
    items: Option<Value>,
    #[serde(rename = "type")]
    request_type: Option<Value>,
    payment_method: Option<Value>,
    refund_amount: Option<Value>,
    void_status: Option<Value>,
}

#[derive(Deserialize)]
struct QrCode {
    external_id: Option<String>,
}

#[derive(Deserialize)]
struct Capture {
    #[serde(default, deserialize_with = "number_as_text")]
    capture_amount: Option<String>,
}

/// Authenticates and parses a notification.
///
/// # Errors
/// See [`Rejected`].
pub fn read(
    token: Option<&[u8]>,
    body: &[u8],
    tokens: &[Secret],
    foreign: &ForeignIds,
) -> Result<Notification, Rejected> {
    receive(token, body, tokens, foreign).map(|received| received.notification)
}

pub(crate) fn receive(
    token: Option<&[u8]>,
    body: &[u8],
    tokens: &[Secret],
    foreign: &ForeignIds,
) -> Result<Received, Rejected> {
    let given = token.unwrap_or_default();
    if !tokens
        .iter()
        .fold(false, |proved, secret| proved | constant_time_eq(given, secret.as_str().as_bytes()))
    {
        return Err(Rejected::Forged("x-callback-token does not match any token of this account"));
    }
    // Ignore a syntax error here. `read_payment` parses the body again, and reports the error.
    let json: Value = serde_json::from_slice(body).unwrap_or_default();
    // The example of a refund in Xendit's reference has one event inside another.
    let inner = json
        .get("data")
        .filter(|inner| inner["event"] == json["event"] && inner["data"].is_object());
    match (transfers::read(inner.unwrap_or(&json), foreign), inner) {
        (Some(transfer), _) => Ok(transfer),
        (None, Some(inner)) => read_payment(inner.to_string().as_bytes(), inner, foreign),
        (None, None) => read_payment(body, &json, foreign),
    }
}

/// Parses the notification of a payment, or of its refund.
fn read_payment(body: &[u8], json: &Value, foreign: &ForeignIds) -> Result<Received, Rejected> {
    let unread = |why: Rejected| why.authenticated(NotificationIds::default());
    let envelope: Envelope = parse(body).map_err(unread)?;
    let callback: Fields = parse(body).map_err(unread)?;
    let form = parse_format(envelope.event.as_deref(), envelope.data.as_ref(), &callback)
        .map_err(unread)?;
    let about = form.about(foreign);
    let extends = parse_extended_order(form.order.text);
    let event = envelope.event.as_deref();
    let fields = envelope.data.as_ref().unwrap_or(&callback);
    let order = form.order;
    let is_sample = fields.id.as_deref().is_some_and(|id| SAMPLES.contains(&(id, order.text)));
    let reported = match form.stage {
        _ if is_sample => ReportedStatus::NotYet,
        Stage::Paid => ReportedStatus::Paid(
            form.report(foreign).map_err(|why| why.authenticated(about.clone()))?,
        ),
        Stage::Other(reported) => reported,
    };
    let details = if let ReportedStatus::Paid(report) = &reported {
        let method =
            details::method(event, if envelope.data.is_some() { &json["data"] } else { json });
        PaymentDetails {
            method,
            ..details::payment_details(fields, &report.name, report.amount, order, foreign)
        }
    } else {
        PaymentDetails::default()
    };
    let reversal = if let ReportedStatus::Reversed(_) = reported {
        event.and_then(|event| details::reversal(event, fields, order, foreign))
    } else {
        None
    };
    // A session appends an underscore and letters to the reference of each of its payments.
    let is_of_session = fields.payment_session_id.is_some()
        || order.text.get(UUID_CHARS..).is_some_and(|it| it.contains('_'));
    let may_hide_fee = is_of_session
        && matches!(event, Some("payment.capture" | "payment.succeeded"))
        && details.fee.as_idr() == 0;
    let shared_request = details::shared_request(fields, order, foreign);
    let notification =
        Notification { about, told: reported, charge: None, extends, details, reversal };
    Ok(Received { notification, transfer: None, may_hide_fee, shared_request })
}

/// Notification whose format has been recognised.
struct Parsed<'a> {
    payment: Payment<'a>,
    order: Field<'a>,
    /// Name of the amount field, and the amount received.
    amount: (&'static str, Result<String, Rejected>),
    currency: Option<&'a str>,
    stage: Stage,
}

/// Source of a payment's name.
enum Payment<'a> {
    Id(Field<'a>),
    /// The wallet and the merchant's id, which is unique within that wallet.
    Charge(&'static str, Field<'a>),
}

enum Stage {
    Paid,
    Other(ReportedStatus),
}

impl Parsed<'_> {
    fn payment(&self, foreign: &ForeignIds) -> Result<PaymentName, Rejected> {
        match self.payment {
            Payment::Id(id) => payment_of(Source::Xendit, foreign, id, self.order),
            Payment::Charge(wallet, id) => charge_of(Source::Xendit, foreign, wallet, id),
        }
    }

    fn order(&self, foreign: &ForeignIds) -> Result<OrderId, Rejected> {
        order_of(Source::Xendit, foreign, self.order)
    }

    fn about(&self, foreign: &ForeignIds) -> NotificationIds {
        let order = match self.stage {
            // A refund's reference identifies the refund, not the order.
            Stage::Other(ReportedStatus::Reversed(_)) => parse_own_order(self.order.text),
            _ => self.order(foreign).ok(),
        };
        NotificationIds { payment: self.payment(foreign).ok(), order, transaction: None }
    }

    fn report(self, foreign: &ForeignIds) -> Result<PaymentReport, Rejected> {
        check_currency(self.currency)?;
        let payment = self.payment(foreign)?;
        let order = self.order(foreign)?;
        let (name, amount) = self.amount;
        payment_report(payment, order, Field { name, text: &amount? })
    }
}

fn parse_format<'a>(
    event: Option<&'a str>,
    data: Option<&'a Fields>,
    callback: &'a Fields,
) -> Result<Parsed<'a>, Rejected> {
    let status = callback.status.as_deref();
    let form = |payment, order, stage| {
        let amount = ("amount", Ok(callback.amount.clone().unwrap_or_default()));
        Parsed { payment, order, amount, currency: callback.currency.as_deref(), stage }
    };
    let id = Payment::Id(Field::new("id", callback.id.as_ref()));
    let external_id = Field::new("external_id", callback.external_id.as_ref());
    Ok(match (event, data, wallet_of(callback)) {
        (Some("ewallet.payment"), None, Some(_)) => form(id, external_id, wallet_stage(status)),
        (Some("qr.payment"), None, _) => {
            let external_id = callback.qr_code.as_ref().and_then(|code| code.external_id.as_ref());
            form(
                id,
                Field::new("qr_code.external_id", external_id),
                event_stage("qr.payment", status),
            )
        }
        (Some(event), Some(data), _) => parse_event(event, data),
        (Some(event), None, _) if PAID_EVENTS.contains(&event) => {
            return Err(malformed("data", "is missing"));
        }
        (Some(event), None, _) => form(
            id,
            external_id,
            Stage::Other(ReportedStatus::Unknown(format!("{event} without data"))),
        ),
        (None, _, Some(wallet)) if callback.id.is_none() => {
            let status = callback.payment_status.as_deref().or(status);
            form(Payment::Charge(wallet, external_id), external_id, wallet_stage(status))
        }
        (None, ..) if callback.callback_virtual_account_id.is_some() && status.is_none() => form(
            Payment::Id(Field::new("payment_id", callback.payment_id.as_ref())),
            external_id,
            Stage::Paid,
        ),
        // A virtual account was created or updated.
        (None, ..)
            if callback.account_number.is_some()
                && matches!(status, Some("ACTIVE" | "INACTIVE")) =>
        {
            form(id, external_id, Stage::Other(ReportedStatus::NotYet))
        }
        (None, ..) => {
            let amount = callback.paid_amount.as_ref().or(callback.amount.as_ref());
            let amount = ("amount", Ok(amount.cloned().unwrap_or_default()));
            Parsed { amount, ..form(id, external_id, invoice_stage(status)) }
        }
    })
}

fn wallet_of(callback: &Fields) -> Option<&'static str> {
    WALLETS.into_iter().find(|wallet| callback.ewallet_type.as_deref() == Some(*wallet))
}

fn parse_event<'a>(event: &'a str, data: &'a Fields) -> Parsed<'a> {
    let is_session = event == SESSION_COMPLETED;
    // Some sessions only save a payment method or authorise payments. Their money arrives later, in
    // captures that have their own notifications.
    let session_type = data.session_type.as_deref().unwrap_or("missing");
    let has_no_money = ["SAVE", "AUTHORIZATION", "SUBSCRIPTION"].contains(&session_type)
        || data.capture_method.as_deref() == Some("MANUAL");
    let is_open_void = event == "ewallet.void"
        && data.void_status.as_ref().is_some_and(|void| void == "PENDING" || void == "FAILED");
    let is_open_refund = event.contains("refund") && data.status.as_deref() == Some("PENDING");
    let stage = if (is_session && has_no_money) || is_open_void || is_open_refund {
        Stage::Other(ReportedStatus::NotYet)
    } else if is_session && session_type != "PAY" {
        Stage::Other(ReportedStatus::Unknown(format!("{event} with session_type {session_type}")))
    } else {
        event_stage(event, data.status.as_deref())
    };
    // A refund has its own id, and refers to the payment by one of these fields.
    let refunded = match stage {
        Stage::Other(ReportedStatus::Reversed(_)) => data
            .invoice_id
            .as_ref()
            .or(data.charge_id.as_ref())
            .or(data.qrpy_id.as_ref())
            .or(data.payment_request_id.as_ref()),
        _ => None,
    };
    // Never use a session's own id. The session and its capture would then be recorded as two
    // payments.
    let id = data.payment_id.as_ref().or(refunded).or(data.id.as_ref().filter(|_| !is_session));
    Parsed {
        payment: Payment::Id(Field::new(
            if is_session { "data.payment_id" } else { "data.id" },
            id,
        )),
        order: Field::new("data.reference_id", data.reference_id.as_ref()),
        amount: event_amount(event, data),
        currency: data.currency.as_deref(),
        stage,
    }
}

fn event_amount(event: &str, data: &Fields) -> (&'static str, Result<String, Rejected>) {
    let text = |amount: Option<&String>| Ok(amount.cloned().unwrap_or_default());
    if event == "ewallet.capture" {
        return ("data.capture_amount", text(data.capture_amount.as_ref()));
    }
    match data.captures.as_deref() {
        Some(captures @ [_, ..]) => ("data.captures", sum_of(captures)),
        _ if data.amount.is_some() => ("data.amount", text(data.amount.as_ref())),
        _ if data.capture_method.as_deref() == Some("MANUAL") => ("data.captures", text(None)),
        _ => ("data.request_amount", text(data.request_amount.as_ref())),
    }
}

fn sum_of(captures: &[Capture]) -> Result<String, Rejected> {
    const NAME: &str = "data.captures";
    let add = |sum: i64, capture: &Capture| {
        let amount = whole_rupiah(Field::new(NAME, capture.capture_amount.as_ref()))?;
        sum.checked_add(amount).ok_or_else(|| malformed(NAME, "have a sum that is too large"))
    };
    captures.iter().try_fold(0, add).map(|sum| sum.to_string())
}

fn event_stage(event: &str, status: Option<&str>) -> Stage {
    let words = || format!("{event} with status {}", status.unwrap_or("missing"));
    let is_paid_event = PAID_EVENTS.contains(&event);
    let reported = if is_reversal(event) && status != Some("FAILED") {
        ReportedStatus::Reversed(words())
    } else if MONEYLESS_EVENTS.iter().any(|kind| event.starts_with(kind)) {
        ReportedStatus::NotYet
    } else if !is_paid_event && !UNPAID_EVENTS.contains(&event) {
        ReportedStatus::Unknown(words())
    } else {
        match status {
            Some("SUCCEEDED") if is_paid_event => return Stage::Paid,
            Some("COMPLETED") if ["qr.payment", SESSION_COMPLETED].contains(&event) => {
                return Stage::Paid;
            }
            Some("PENDING" | "AUTHORIZED" | "AWAITING_CAPTURE" | "REQUIRES_ACTION") => {
                ReportedStatus::NotYet
            }
            Some("FAILED" | "EXPIRED" | "CANCELED") => ReportedStatus::Ended(words()),
            Some("VOIDED") => ReportedStatus::Reversed(words()),
            _ => ReportedStatus::Unknown(words()),
        }
    };
    Stage::Other(reported)
}

fn is_refund(event: &str) -> bool {
    ["refund.", "ewallet.refund", "qr.refund"].iter().any(|kind| event.starts_with(kind))
}

/// Matches refunds, chargebacks and wallet voids. A failed one reversed nothing.
fn is_reversal(event: &str) -> bool {
    (is_refund(event) || ["chargeback.", "ewallet.void"].iter().any(|kind| event.starts_with(kind)))
        && !event.ends_with(".failed")
}

fn invoice_stage(status: Option<&str>) -> Stage {
    callback_stage("an invoice", status, &["PAID", "SETTLED"])
}

fn wallet_stage(status: Option<&str>) -> Stage {
    callback_stage("a wallet", status, &["PAID", "SUCCESS_COMPLETED", "COMPLETED"])
}

fn callback_stage(form: &str, status: Option<&str>, paid: &[&str]) -> Stage {
    let words = || format!("{form} with status {}", status.unwrap_or("missing"));
    Stage::Other(match status {
        Some(status) if paid.contains(&status) => return Stage::Paid,
        Some("PENDING") => ReportedStatus::NotYet,
        Some("EXPIRED" | "FAILED") => ReportedStatus::Ended(words()),
        _ => ReportedStatus::Unknown(words()),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use stampede_domain::serial_code::SerialKey;

    use super::*;

    const ORDER: &str = "0192f8c0-0000-7000-8000-000000000001";

    fn read(
        token: Option<&[u8]>,
        body: &[u8],
        tokens: &[Secret],
    ) -> Result<Notification, Rejected> {
        super::read(token, body, tokens, &ForeignIds::of(&SerialKey::from_bytes([7; 32])))
    }

    fn read_with(token: &str, body: &str) -> Result<Notification, Rejected> {
        read(Some(token.as_bytes()), body.as_bytes(), &[Secret::new("older"), Secret::new("token")])
    }

    fn reported(body: &Value) -> ReportedStatus {
        read_with("token", &body.to_string()).unwrap_or_else(|why| panic!("{body}: {why:?}")).told
    }

    fn paid(body: &Value) -> (String, String, u64) {
        match reported(body) {
            ReportedStatus::Paid(PaymentReport { name, order, amount, .. }) => {
                (name.to_string(), order.to_string(), amount.as_idr())
            }
            other => panic!("{body}: {other:?}"),
        }
    }

    /// Returns the error message for an authentic but unusable notification.
    fn unusable(body: &str) -> String {
        match read_with("token", body) {
            Err(Rejected::Unusable(failure, _)) => failure.message,
            other => panic!("{body}: {other:?}"),
        }
    }

    fn with(mut object: Value, key: &str, value: Value) -> Value {
        object[key] = value;
        object
    }

    fn invoice(status: &str) -> Value {
        json!({"id": "579c8d61f23fa4ca35e52da4", "external_id": ORDER, "status": status, "amount": 20_000})
    }

    fn event(event: &str, data: &Value) -> Value {
        json!({"event": event, "business_id": "b", "created": "2026-11-27T00:00:00Z", "data": data})
    }

    fn payment(status: &str) -> Value {
        json!({"payment_id": "py-1", "reference_id": ORDER, "status": status, "request_amount": 20_000, "currency": "IDR"})
    }

    #[test]
    fn paid_and_settled_invoice_is_one_payment() {
        let invoice_payment =
            ("xendit/579c8d61f23fa4ca35e52da4".to_owned(), ORDER.to_owned(), 20_000);
        for status in ["PAID", "SETTLED"] {
            let invoice =
                with(with(invoice(status), "paid_amount", json!(20_000)), "currency", json!("IDR"));
            assert_eq!(
                paid(&with(invoice, "ewallet_type", json!("OVO"))),
                invoice_payment,
                "whatever it was paid with"
            );
        }
        assert_eq!(
            paid(&with(invoice("PAID"), "paid_amount", json!(15_000))).2,
            15_000,
            "the amount received counts"
        );
    }

    #[test]
    fn parses_every_documented_paid_format() {
        let ours = |payment: &str| (format!("xendit/{payment}"), ORDER.to_owned(), 20_000);
        let dana = json!({"external_id": ORDER, "amount": 20_000, "payment_status": "PAID", "ewallet_type": "DANA"});
        assert_eq!(paid(&dana), ours(&format!("DANA-{ORDER}")));
        let linkaja = json!({"external_id": ORDER, "amount": 20_000, "status": "SUCCESS_COMPLETED", "ewallet_type": "LINKAJA"});
        assert_eq!(
            paid(&linkaja),
            ours(&format!("LINKAJA-{ORDER}")),
            "two wallets' charges of one order are two payments"
        );
        let ovo = json!({
            "event": "ewallet.payment", "id": "ovo-1", "external_id": ORDER, "phone": "081234567890", "ewallet_type": "OVO",
            "amount": 20_000, "status": "COMPLETED",
        });
        assert_eq!(paid(&ovo), ours("ovo-1"));
        let account = json!({
            "id": "57fb4e076fa3fa296b7f5a97", "payment_id": "1476087303080", "callback_virtual_account_id": "57fb4df9",
            "external_id": ORDER, "account_number": "8808", "bank_code": "BNI", "amount": 20_000, "sender_name": "JOHN DOE",
        });
        assert_eq!(paid(&account), ours("1476087303080"));
        let qr = json!({
            "event": "qr.payment", "id": "qrpy_1", "amount": 20_000, "status": "COMPLETED",
            "qr_code": {"id": "qr_1", "external_id": ORDER, "type": "DYNAMIC"},
        });
        assert_eq!(paid(&qr), ours("qrpy_1"));
        let data = json!({"id": "qrpy_1", "reference_id": ORDER, "amount": 20_000, "currency": "IDR", "status": "SUCCEEDED"});
        assert_eq!(paid(&event("qr.payment", &data)), ours("qrpy_1"));
        let data = json!({
            "id": "ewc_1", "reference_id": ORDER, "status": "SUCCEEDED", "charge_amount": 30_000, "capture_amount": 20_000,
            "refunded_amount": null,
        });
        assert_eq!(paid(&event("ewallet.capture", &data)), ours("ewc_1"));
        let data = json!({"id": "pymt-1", "reference_id": ORDER, "status": "SUCCEEDED", "amount": 20_000, "currency": "IDR"});
        assert_eq!(paid(&event("payment.succeeded", &data)), ours("pymt-1"));
        assert_eq!(paid(&event("payment.capture", &payment("SUCCEEDED"))), ours("py-1"));
    }

    #[test]
    fn amount_is_received_amount_not_requested_amount() {
        let amount = |data: &Value| paid(&event("payment.capture", data)).2;
        let captures = |amounts: &[u64]| {
            let captures: Vec<Value> =
                amounts.iter().map(|amount| json!({"capture_amount": amount})).collect();
            with(payment("SUCCEEDED"), "captures", json!(captures))
        };
        assert_eq!(amount(&captures(&[15_000])), 15_000);
        assert_eq!(amount(&captures(&[15_000, 2_000])), 17_000);
        assert_eq!(amount(&captures(&[])), 20_000);
        assert_eq!(amount(&with(payment("SUCCEEDED"), "amount", json!(15_000))), 15_000);
        let manual = with(payment("SUCCEEDED"), "capture_method", json!("MANUAL"));
        let empty = with(payment("SUCCEEDED"), "captures", json!([{}]));
        let asked = json!({"id": "ewc_1", "reference_id": ORDER, "status": "SUCCEEDED", "charge_amount": 20_000});
        for (name, data, field) in [
            ("payment.capture", manual, "data.captures"),
            ("payment.capture", empty, "data.captures"),
            ("ewallet.capture", asked, "data.capture_amount"),
        ] {
            assert!(unusable(&event(name, &data).to_string()).starts_with(field), "{data}");
        }
    }

    #[test]
    fn statuses_are_classified() {
        let meant = |body: &Value| match reported(body) {
            ReportedStatus::Paid(_) => "paid",
            ReportedStatus::NotYet => "not yet",
            ReportedStatus::Ended(_) => "ended",
            ReportedStatus::Reversed(_) => "reversed",
            ReportedStatus::Unknown(_) => "unknown",
        };
        for (status, expected) in [
            ("PAID", "paid"),
            ("SETTLED", "paid"),
            ("PENDING", "not yet"),
            ("EXPIRED", "ended"),
            ("SPLIT", "unknown"),
        ] {
            assert_eq!(meant(&invoice(status)), expected, "{status}");
        }
        for (name, status, expected) in [
            ("payment.capture", "SUCCEEDED", "paid"),
            ("payment.capture", "PENDING", "not yet"),
            ("payment.authorization", "AUTHORIZED", "not yet"),
            ("payment.failure", "FAILED", "ended"),
            ("payment.failed", "EXPIRED", "ended"),
            ("ewallet.capture", "VOIDED", "reversed"),
            ("ewallet.void", "VOIDED", "reversed"),
            ("refund.succeeded", "SUCCEEDED", "reversed"),
            ("dispute.created", "NEEDS_RESPONSE", "reversed"),
            ("payment.capture", "CAPTURED_BY_A_WORD_OF_NEXT_YEAR", "unknown"),
            ("payment.pending", "SUCCEEDED", "unknown"),
            ("payment.a_word_of_next_year", "SUCCEEDED", "unknown"),
            ("qr.refund", "SUCCEEDED", "reversed"),
            ("qr.refund", "PENDING", "not yet"),
            ("ewallet.refund", "SUCCEEDED", "reversed"),
            ("payment_request.expiry", "EXPIRED", "not yet"),
            ("payment_session.expired", "EXPIRED", "not yet"),
            ("payment_method.activated", "ACTIVE", "not yet"),
            ("payment_token.activation", "ACTIVE", "not yet"),
            ("payment.expiry", "EXPIRED", "ended"),
            ("capture.succeeded", "SUCCEEDED", "unknown"),
            ("payout.succeeded", "SUCCEEDED", "not yet"),
            ("", "SUCCEEDED", "unknown"),
        ] {
            assert_eq!(meant(&event(name, &payment(status))), expected, "{name} {status}");
        }
        let dana = json!({"external_id": ORDER, "amount": 20_000, "payment_status": "EXPIRED", "ewallet_type": "DANA"});
        assert_eq!(meant(&dana), "ended");
        let created = json!({"id": "57fb4df9", "external_id": ORDER, "account_number": "8808", "status": "ACTIVE"});
        assert_eq!(meant(&created), "not yet", "creating a virtual account is not a payment");
        assert_eq!(meant(&json!({})), "unknown");
    }

    #[test]
    fn unpaid_notification_carries_its_ids() {
        let about = |body: &Value| read_with("token", &body.to_string()).unwrap().about;
        let shown = |about: &NotificationIds| {
            (
                about.payment.as_ref().map(ToString::to_string),
                about.order.map(|order| order.to_string()),
            )
        };
        let ours = (Some("xendit/py-1".to_owned()), Some(ORDER.to_owned()));
        for name in ["payment.failure", "payment.a_word_of_next_year"] {
            assert_eq!(shown(&about(&event(name, &payment("FAILED")))), ours, "{name}");
        }
        let refund = json!({"id": "rfd-1", "invoice_id": "inv-1", "reference_id": "refund-17", "status": "SUCCEEDED"});
        assert_eq!(
            shown(&about(&event("refund.succeeded", &refund))),
            (Some("xendit/inv-1".to_owned()), None)
        );
        let foreign = json!({"external_id": "081234567890", "amount": 1, "payment_status": "PAID", "ewallet_type": "DANA"});
        assert!(
            !format!("{:?}", about(&foreign)).contains("0812"),
            "no id contains a personal number"
        );
    }

    #[test]
    fn session_is_the_payment_of_its_capture_and_only_if_money_moved() {
        let session = json!({"id": "ps-1", "reference_id": ORDER, "status": "COMPLETED", "session_type": "PAY", "amount": 20_000});
        let completed = |data: &Value| event(SESSION_COMPLETED, data);
        let named = with(session.clone(), "payment_id", json!("py-1"));
        assert_eq!(
            paid(&completed(&named)),
            paid(&event("payment.capture", &payment("SUCCEEDED")))
        );
        assert!(unusable(&completed(&session).to_string()).starts_with("data.payment_id"));
        for unknown in [json!("LEASE"), Value::Null] {
            assert!(matches!(
                reported(&completed(&with(named.clone(), "session_type", unknown))),
                ReportedStatus::Unknown(_)
            ));
        }
        let types = ["SAVE", "AUTHORIZATION", "SUBSCRIPTION"].map(|kind| ("session_type", kind));
        for (key, value) in types.into_iter().chain([("capture_method", "MANUAL")]) {
            assert_eq!(
                reported(&completed(&with(named.clone(), key, json!(value)))),
                ReportedStatus::NotYet,
                "{value}"
            );
        }
    }

    #[test]
    fn dashboard_samples_are_no_payments() {
        let sample = with(invoice("PAID"), "external_id", json!("invoice_123124123"));
        assert_eq!(reported(&sample), ReportedStatus::NotYet);
        assert_eq!(paid(&with(sample, "id", json!("real"))).0, "xendit/real");
        let account = json!({
            "id": "58a435201b6ce2a355f46070", "payment_id": "1", "callback_virtual_account_id": "2",
            "external_id": "fixed-va-1487156410", "amount": 80_000,
        });
        assert_eq!(reported(&account), ReportedStatus::NotYet);
        let wallet = json!({"id": SAMPLES[2].0, "reference_id": "test-payload", "status": "SUCCEEDED", "capture_amount": 1});
        assert_eq!(reported(&event("ewallet.capture", &wallet)), ReportedStatus::NotYet);
        assert_eq!(
            paid(&event("ewallet.capture", &with(wallet, "id", json!("ewc_1")))).0,
            "xendit/ewc_1"
        );
    }

    #[test]
    fn wallet_refund_names_its_charge() {
        let refund = event(
            "ewallet.refund",
            &json!({"id": "ewr_1", "charge_id": "ewc_1", "status": "SUCCEEDED"}),
        );
        assert_eq!(
            read_with("token", &refund.to_string()).unwrap().about.payment.unwrap().to_string(),
            "xendit/ewc_1"
        );
    }

    #[test]
    fn inactive_token_is_forged() {
        for token in ["", "tok", "tokens", "TOKEN"] {
            assert!(matches!(read_with(token, "no JSON"), Err(Rejected::Forged(_))), "{token}");
        }
        assert!(matches!(read(None, b"{}", &[Secret::new("token")]), Err(Rejected::Forged(_))));
        assert!(matches!(read(None, b"{}", &[]), Err(Rejected::Forged(_))));
        let notice = read_with("older", &invoice("PAID").to_string()).unwrap();
        assert!(matches!(notice.told, ReportedStatus::Paid(_)), "two tokens are active");
    }

    #[test]
    fn missing_or_invalid_field_is_named() {
        let invoice = |rest: &str| format!(r#"{{"status":"PAID",{rest}}}"#);
        for (body, field) in [
            (invoice(&format!(r#""external_id":"{ORDER}","amount":1"#)), "id"),
            (invoice(r#""id":"a","amount":1"#), "external_id"),
            (invoice(&format!(r#""id":"a","external_id":"{ORDER}""#)), "amount"),
            (invoice(&format!(r#""id":"a","external_id":"{ORDER}","amount":-5"#)), "amount"),
            (invoice(&format!(r#""id":"a","external_id":"{ORDER}","amount":0"#)), "amount"),
            (invoice(&format!(r#""id":"a","external_id":"{ORDER}","amount":10.5"#)), "amount"),
            (
                invoice(&format!(
                    r#""id":"a","external_id":"{ORDER}","amount":1,"currency":"USD""#
                )),
                "currency",
            ),
            (r#"{"event":"payment.capture"}"#.to_owned(), "data"),
            (
                r#"{"event":"payment.capture","data":{"id":"a","status":"SUCCEEDED"}}"#.to_owned(),
                "data.reference_id",
            ),
            (r#"{"id":"a""#.to_owned(), "body"),
        ] {
            let message = unusable(&body);
            assert!(message.starts_with(field), "{body}: {message}");
        }
    }
}
