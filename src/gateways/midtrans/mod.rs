//! Midtrans notifications (docs.midtrans.com, "Handle after payment: HTTP notification").
//!
//! `signature_key` in the body is the hexadecimal SHA-512 of `order_id`, `status_code`, the
//! verbatim `gross_amount` and the merchant's server key, concatenated. It covers neither
//! `transaction_status` nor `transaction_id`. Therefore:
//! - A charge is paid only if `status_code` is 200 *and* its status is settlement, or a capture
//!   with no fraud decision against it. A signed notification of a pending (201) or denied (202)
//!   payment then cannot be turned into a paid one. For cards this is not enough: Midtrans signs
//!   `authorize` and `cancel` with 200, so an attacker who has such a notification can change its
//!   status to settlement. Only GET Status ([`StatusClient`]) detects that. Without it, allow only
//!   Midtrans' own addresses to reach the port.
//! - The payment's id in the ledger is Midtrans' `order_id`, which is signed. Resending a signed
//!   notification with another `transaction_id` does not create a second payment. Only Midtrans can
//!   confirm that an `order_id` was paid by a second transaction.
//! - The fields are concatenated without a separator, so a signed notification can be split
//!   differently, into a longer `order_id` and a shorter `gross_amount`. The result never has the
//!   form of our own charge ids (see `fields`). It may begin with one of our orders, so such an id
//!   needs GET Status if its fields can be split in two ways. Before paying out a refund for a
//!   *foreign* order, check its status with Midtrans.
//!
//! A fee and the amount of a refund are not signed either. GET Status confirms both.
//!
//! Notifications arrive out of order. A captured charge may be cancelled, and a settled one denied
//! (docs.midtrans.com, "Transaction status cycle"). A charge that has ended is therefore looked up
//! in the ledger. For a card, `cancel` and `deny` with code 200 reverse an authorisation or a
//! capture, even if the notification of that is still in flight. GET Status stops such a late
//! notification. Without GET Status it is recorded, and the earlier cancel notification is the only
//! sign of the reversal.

mod client;
pub mod returns;
pub(crate) mod snap;
mod status;

use std::fmt;

pub use client::StatusClient;
use returns::{Listed, Returned};
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest, Sha512};
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::{OrderId, PaymentDetails, PaymentId, PaymentReport, ReversalKind, Rupiah};
use stampede_input::gateway::{UUID_CHARS, midtrans_method, parse_extended_order};
pub(super) use status::{ChargeStatus, Confirmed};
use uuid::Uuid;

use super::fields::{
    Field, charge_of, check_currency, order_of, parse, payment_report, whole_rupiah,
};
use super::{
    ForeignIds, Notification, NotificationIds, Rejected, ReportedStatus, Secret, Source,
    constant_time_eq,
};

/// An `order_id` is unique across all payment methods.
const EVERY_METHOD: &str = "";
/// Prefix of the `order_id` with which the dashboard tests a notification URL. Such a notification
/// is signed and says settlement, but has no charge behind it.
const TEST_PREFIX: &str = "payment_notif_test_";

/// The status codes that Midtrans signs in a notification.
const STATUS_CODES: [&str; 4] = ["200", "201", "202", "407"];

/// Maximum number of digits in a plausible amount. An `order_id` may end in a date, and the `202`
/// of the year looks like a status code. Splitting the signed text there gives an amount with more
/// digits than this, so such an id does not count as ambiguous.
const AMOUNT_DIGITS_MAX: usize = 12;

/// The signed fields. They are parsed first, to authenticate the body before any of it is trusted.
#[derive(Deserialize)]
struct SignedFields {
    #[serde(default)]
    order_id: String,
    #[serde(default)]
    status_code: String,
    #[serde(default)]
    gross_amount: String,
    #[serde(default)]
    signature_key: String,
}

#[derive(Deserialize)]
struct Status {
    #[serde(default)]
    transaction_status: String,
    fraud_status: Option<String>,
    currency: Option<String>,
    transaction_id: Option<Value>,
    payment_type: Option<Value>,
    /// The sum of all refunds so far.
    refund_amount: Option<Value>,
    refunds: Option<Value>,
    /// The merchant's own data, and Midtrans' breakdown of the amount.
    metadata: Option<Value>,
}

/// Reads whole rupiah from a JSON string or number.
fn rupiah(value: &Value) -> Option<Rupiah> {
    amount_of(&value.as_str().map_or_else(|| value.to_string(), str::to_owned))
}

fn amount_of(text: &str) -> Option<Rupiah> {
    Rupiah::payment(whole_rupiah(Field { name: "amount", text }).ok()?).ok()
}

impl Status {
    /// Whether the payment method is a card, or is not stated. Cards are special because an
    /// authorisation is signed like a payment, but can still be cancelled or expire.
    fn may_be_card(&self) -> bool {
        self.payment_type
            .as_ref()
            .and_then(Value::as_str)
            .is_none_or(|method| method == "credit_card")
    }

    /// Whether this is an attempt that was never paid. Several attempts share one `order_id`.
    fn is_abandoned(&self) -> bool {
        ["expire", "failure", "cancel"].contains(&self.transaction_status.as_str())
            && !self.may_be_card()
    }

    /// Unlike an expiry or a failure, a cancellation or a denial can also end a paid transaction.
    fn is_cancelled_or_denied(&self) -> bool {
        ["cancel", "deny"].contains(&self.transaction_status.as_str())
    }

    /// The part of `gross` that Midtrans added to the merchant's amount.
    fn fee(&self, gross: Rupiah) -> Option<Rupiah> {
        let breakdown = self.metadata.as_ref()?.pointer("/extra_info/gross_amount_info")?;
        let by_difference = breakdown
            .get("original_amount")
            .and_then(rupiah)
            .map(|price| gross.minus_or_zero(price));
        by_difference
            .or_else(|| breakdown.get("customer_imposed_payment_fee").and_then(rupiah))
            .filter(|fee| *fee < gross)
    }

    /// Returns the kind and total of a refund or chargeback. Returns `None` for any other status,
    /// and for a partial refund or chargeback that states no amount.
    fn returned(&self, gross: Option<Rupiah>) -> Option<Returned> {
        let part = self.transaction_status.strip_prefix("partial_");
        let kind = [ReversalKind::Refund, ReversalKind::Chargeback]
            .into_iter()
            .find(|kind| kind.name() == part.unwrap_or(&self.transaction_status))?;
        let stated = self.refund_amount.as_ref().and_then(rupiah);
        // A full return normally needs no total. Keep the total if it exceeds the amount paid,
        // which can happen when a chargeback follows a refund.
        let total = if part.is_some() {
            Some(stated?)
        } else {
            stated.filter(|total| gross.is_some_and(|gross| *total > gross))
        };
        let refunds = self
            .refunds
            .as_ref()
            .and_then(Value::as_array)
            .filter(|_| kind == ReversalKind::Refund);
        Some(Returned {
            kind,
            total,
            listed: refunds.into_iter().flatten().filter_map(Listed::read).collect(),
        })
    }

    fn method(&self) -> Option<PaymentMethod> {
        midtrans_method(self.payment_type.as_ref()?.as_str()?)
    }

    fn transaction_id(&self) -> Option<PaymentId> {
        PaymentId::new(self.transaction()?).ok()
    }

    fn transaction(&self) -> Option<&str> {
        self.transaction_id.as_ref().and_then(Value::as_str).filter(|id| !id.is_empty())
    }
}

/// Authenticates and parses a notification.
///
/// # Errors
/// See [`Rejected`].
pub fn read(
    body: &[u8],
    server_keys: &[Secret],
    foreign: &ForeignIds,
) -> Result<Notification, Rejected> {
    let signed: SignedFields = parse(body)?;
    if !server_keys.iter().fold(false, |proved, key| proved | is_signed_with(&signed, key)) {
        return Err(Rejected::Forged(
            "signature_key does not match any server key of this merchant",
        ));
    }
    let order_id = Field { name: "order_id", text: &signed.order_id };
    let mut about = NotificationIds {
        payment: charge_of(Source::Midtrans, foreign, EVERY_METHOD, order_id).ok(),
        order: order_of(Source::Midtrans, foreign, order_id).ok(),
        transaction: None,
    };
    let status: Status = parse(body).map_err(|why| why.authenticated(about.clone()))?;
    about.transaction = status.transaction().and_then(|id| Uuid::try_parse(id).ok());
    let amount = amount_of(&signed.gross_amount)
        .filter(|_| check_currency(status.currency.as_deref()).is_ok());
    let mut charge = Charge {
        order_id: signed.order_id.clone(),
        amount,
        transaction: status.transaction_id(),
        is_transaction_presumed: false,
        is_cancelled_or_denied: status.is_cancelled_or_denied(),
        returned: None,
        failed_refunds: Vec::new(),
        is_ambiguous: has_another_split(&signed),
        origin: ChargeSource::Classic,
    };
    let moves_no_money = signed.order_id.starts_with(TEST_PREFIX) || status.is_abandoned();
    let reported = match interpret(&signed.status_code, &status) {
        _ if moves_no_money => ReportedStatus::NotYet,
        Meaning::Paid => {
            let gross = Field { name: "gross_amount", text: &signed.gross_amount };
            let report = charge_report(order_id, gross, status.currency.as_deref(), foreign);
            ReportedStatus::Paid(report.map_err(|why| charge.unusable(why, &about))?)
        }
        Meaning::Other(reported) => reported,
    };
    // Believe a refund or chargeback only if the signed status code is 200. Any other code does not
    // show that the charge was paid.
    if matches!(reported, ReportedStatus::Reversed(_)) && signed.status_code == "200" {
        charge.returned = status.returned(amount);
    }
    let reversal =
        charge.returned.as_ref().map(|returned| returned.as_reversal(about.payment.clone()));
    let fee = amount.and_then(|gross| status.fee(gross)).unwrap_or_default();
    let details = PaymentDetails { fee, method: status.method(), ..PaymentDetails::default() };
    let extends = parse_extended_order(&signed.order_id);
    Ok(Notification { about, told: reported, charge: Some(charge), extends, details, reversal })
}

/// Returns the report of a paid charge under the merchant's id.
fn charge_report(
    order_id: Field<'_>,
    gross: Field<'_>,
    currency: Option<&str>,
    foreign: &ForeignIds,
) -> Result<PaymentReport, Rejected> {
    check_currency(currency)?;
    let payment = charge_of(Source::Midtrans, foreign, EVERY_METHOD, order_id)?;
    let order = order_of(Source::Midtrans, foreign, order_id)?;
    payment_report(payment, order, gross)
}

/// Whether `id` has the form of a transaction's id: a UUID, or `A…ID` for DANA and BI-SNAP.
pub(super) fn has_transaction_form(id: &str) -> bool {
    Uuid::try_parse(id).is_ok() || (id.starts_with('A') && id.ends_with("ID"))
}

/// Whether the signed text can also be split into a different `order_id` suffix, status code and
/// amount. The signature would then be valid for both readings.
fn has_another_split(signed: &SignedFields) -> bool {
    let appended = signed.order_id.get(UUID_CHARS..).unwrap_or_default();
    let text = [appended, &signed.status_code, &signed.gross_amount].concat();
    let is_amount = |rest: &str| {
        let (whole, cents) = rest.split_once('.').unwrap_or((rest, ""));
        whole.len() <= AMOUNT_DIGITS_MAX
            && whole.starts_with(|first| first != '0')
            && whole.bytes().chain(cents.bytes()).all(|byte| byte.is_ascii_digit())
    };
    let mut tails =
        (0..text.len()).filter(|at| *at != appended.len()).filter_map(|at| text.get(at..));
    tails.any(|tail| STATUS_CODES.iter().any(|code| tail.strip_prefix(code).is_some_and(is_amount)))
}

/// Identifies a charge at Midtrans. It holds the raw merchant id, so it is never displayed.
#[derive(Clone)]
pub struct Charge {
    pub order_id: String,
    /// The signed amount, if it is in whole rupiah.
    pub amount: Option<Rupiah>,
    /// The transaction's id. Only a SNAP notification signs it. Otherwise it is trusted only if GET
    /// Status confirms it.
    pub(super) transaction: Option<PaymentId>,
    /// `transaction` is a virtual account's `paymentRequestId`. The classic API may know the same
    /// payment by another id.
    pub(super) is_transaction_presumed: bool,
    /// The notification reports a cancellation or a denial, which can happen after a payment.
    pub(super) is_cancelled_or_denied: bool,
    /// The returned money that a classic notification states. The signature does not cover it.
    pub returned: Option<Returned>,
    /// The keys of the refunds that a SNAP notification lists as failed. One may be empty.
    pub(super) failed_refunds: Vec<String>,
    pub(super) origin: ChargeSource,
    /// The signature does not show where the `order_id` ends.
    pub(super) is_ambiguous: bool,
}

#[derive(Clone)]
pub(super) enum ChargeSource {
    Classic,
    /// A SNAP notification, with the status that its signature proves.
    Snap(Box<ChargeStatus>),
    Poll,
}

impl Charge {
    pub(super) const fn is_snap(&self) -> bool {
        matches!(self.origin, ChargeSource::Snap(_))
    }

    /// Returns the transaction's id, unless it is built from the merchant's id, which may be
    /// personal data.
    pub(super) fn loggable_transaction(&self) -> Option<&PaymentId> {
        let id = self.transaction.as_ref()?;
        let is_safe = has_transaction_form(id.as_str()) || !id.as_str().contains(&self.order_id);
        is_safe.then_some(id)
    }

    /// Reclassifies an error in this charge's authenticated notification. If `about` cannot hold
    /// the transaction's id, which need not be a UUID, the message names the id instead.
    fn unusable(&self, mut why: Rejected, about: &NotificationIds) -> Rejected {
        if let Rejected::Malformed(failure) = &mut why
            && about.transaction.is_none()
            && let Some(id) = self.loggable_transaction()
        {
            failure.message = format!("{} (transaction {id})", failure.message);
        }
        why.authenticated(about.clone())
    }

    /// Returns the charge to poll for `order`. This is the order's first charge, whose `order_id`
    /// has no suffix.
    pub(super) fn for_order(order: OrderId) -> Self {
        let order_id = order.to_string();
        Self {
            order_id,
            amount: None,
            transaction: None,
            is_transaction_presumed: false,
            is_cancelled_or_denied: false,
            returned: None,
            failed_refunds: Vec::new(),
            is_ambiguous: false,
            origin: ChargeSource::Poll,
        }
    }
}

impl fmt::Debug for Charge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Charge(…)")
    }
}

enum Meaning {
    Paid,
    Other(ReportedStatus),
}

/// Interprets a transaction status together with the signed status code.
fn interpret(status_code: &str, status: &Status) -> Meaning {
    let transaction_status = status.transaction_status.as_str();
    let fraud = status.fraud_status.as_deref();
    let words = || match fraud {
        Some(fraud) => {
            format!("{transaction_status} with status_code {status_code} and fraud_status {fraud}")
        }
        None => format!("{transaction_status} with status_code {status_code}"),
    };
    Meaning::Other(match (transaction_status, status_code, fraud) {
        ("settlement" | "capture", "200", None | Some("accept")) => return Meaning::Paid,
        // A decision is still pending.
        ("capture", "200" | "201", Some("challenge")) | ("pending" | "authorize", ..) => {
            ReportedStatus::NotYet
        }
        ("cancel" | "deny", "200", _) if status.may_be_card() => ReportedStatus::Reversed(words()),
        ("refund" | "partial_refund" | "chargeback" | "partial_chargeback", ..) => {
            ReportedStatus::Reversed(words())
        }
        ("cancel" | "deny" | "expire" | "failure", ..) | ("capture", "202", Some("deny")) => {
            ReportedStatus::Ended(words())
        }
        _ => ReportedStatus::Unknown(words()),
    })
}

fn is_signed_with(signed: &SignedFields, server_key: &Secret) -> bool {
    let digest = Sha512::new()
        .chain_update(&signed.order_id)
        .chain_update(&signed.status_code)
        .chain_update(&signed.gross_amount)
        .chain_update(server_key.as_str())
        .finalize();
    constant_time_eq(
        signed.signature_key.to_ascii_lowercase().as_bytes(),
        hex::encode(digest).as_bytes(),
    )
}

#[cfg(test)]
mod tests {
    use stampede_domain::serial_code::SerialKey;

    use super::*;

    const KEY: &str = "SB-Mid-server-abc123";
    const ORDER: &str = "0192f8c0-0000-7000-8000-000000000001";
    /// Made with Python: `hashlib.sha512((ORDER + "200" + "20000.00" + KEY).encode()).hexdigest()`.
    const SIGNATURE: &str = "d5f59bd4486b847c3dbc1b8ef3ca97488b31b13ed6bf42d9aa3369826341642482f828bfcd63db840d20bed64982f4478c5e4638bb99f76f59a46046ea8718e9";
    /// Made like `SIGNATURE`, but with the status code "201" of a pending payment.
    const SIGNATURE_PENDING: &str = "eb294054010eff0723b57b7faac488921d603377c0a55d183b2d20fd28b1173ca3f6c57475324b29f47418293f1c654a4cd46e66bca5981ba369a4a16b5f9d2e";

    fn body(status_code: &str, signature: &str, rest: &str) -> Vec<u8> {
        format!(
            r#"{{"order_id":"{ORDER}","status_code":"{status_code}","gross_amount":"20000.00","signature_key":"{signature}",
                "transaction_id":"9aed5972-5b6a-401e-894b-a32c91ed1a3a","va_numbers":[{{"bank":"bca"}}]{rest}}}"#
        )
        .into_bytes()
    }

    fn read(body: &[u8], keys: &[Secret]) -> Result<Notification, Rejected> {
        super::read(body, keys, &ForeignIds::of(&SerialKey::from_bytes([7; 32])))
    }

    fn keys() -> [Secret; 2] {
        [Secret::new("SB-Mid-server-older"), Secret::new(KEY)]
    }

    #[test]
    fn settled_payment_is_recorded_under_signed_fields() {
        for rest in [
            r#","transaction_status":"settlement""#,
            r#","transaction_status":"settlement","fraud_status":"accept","currency":"IDR""#,
            r#","transaction_status":"capture","fraud_status":"accept""#,
        ] {
            let notice = read(&body("200", SIGNATURE, rest), &keys()).unwrap();
            let ReportedStatus::Paid(PaymentReport { name: payment, order, amount, .. }) =
                notice.told
            else {
                panic!("{rest} is paid: {notice:?}");
            };
            assert_eq!(
                (payment.to_string(), order.to_string()),
                (format!("midtrans/{ORDER}"), ORDER.to_owned())
            );
            assert_eq!(amount.as_idr(), 20_000);
            assert_eq!((notice.about.payment, notice.about.order), (Some(payment), Some(order)));
            assert_eq!(
                notice.about.transaction.unwrap().to_string(),
                "9aed5972-5b6a-401e-894b-a32c91ed1a3a"
            );
        }
    }

    fn reported(status_code: &str, rest: &str) -> ReportedStatus {
        let signature = hex::encode(Sha512::digest(format!("{ORDER}{status_code}20000.00{KEY}")));
        read(&body(status_code, &signature, rest), &keys()).expect("it is genuine").told
    }

    #[test]
    fn statuses_are_interpreted_with_the_signed_code() {
        let meant = |reported: ReportedStatus| match reported {
            ReportedStatus::Paid(_) => "paid",
            ReportedStatus::NotYet => "not yet",
            ReportedStatus::Ended(_) => "ended",
            ReportedStatus::Reversed(_) => "reversed",
            ReportedStatus::Unknown(_) => "unknown",
        };
        for (status, status_code, fraud, expected) in [
            ("settlement", "200", None, "paid"),
            ("capture", "200", Some("accept"), "paid"),
            ("capture", "200", None, "paid"),
            ("pending", "201", None, "not yet"),
            ("authorize", "200", Some("accept"), "not yet"),
            ("capture", "200", Some("challenge"), "not yet"),
            ("capture", "201", Some("challenge"), "not yet"),
            ("capture", "202", Some("deny"), "ended"),
            ("deny", "202", Some("deny"), "ended"),
            ("cancel", "202", Some("accept"), "ended"),
            ("expire", "407", None, "ended"),
            ("expire", "202", None, "ended"),
            ("failure", "202", None, "ended"),
            ("cancel", "200", Some("accept"), "reversed"),
            ("deny", "200", None, "reversed"),
            ("refund", "200", None, "reversed"),
            ("partial_refund", "200", None, "reversed"),
            ("chargeback", "200", None, "reversed"),
            ("partial_chargeback", "200", None, "reversed"),
            // The status says paid, but the signed code or the fraud check contradicts it.
            ("settlement", "201", Some("accept"), "unknown"),
            ("settlement", "202", None, "unknown"),
            ("settlement", "200", Some("deny"), "unknown"),
            ("capture", "201", Some("accept"), "unknown"),
            ("capture", "201", None, "unknown"),
            ("renamed", "200", None, "unknown"),
            ("", "200", None, "unknown"),
        ] {
            let fraud =
                fraud.map_or(String::new(), |fraud| format!(r#","fraud_status":"{fraud}""#));
            let reported =
                reported(status_code, &format!(r#","transaction_status":"{status}"{fraud}"#));
            assert_eq!(meant(reported), expected, "{status} {status_code} {fraud}");
        }
        assert_eq!(
            reported("407", r#","transaction_status":"expire""#),
            ReportedStatus::Ended("expire with status_code 407".to_owned())
        );
    }

    #[test]
    fn pending_signature_cannot_pay() {
        let altered = body(
            "201",
            SIGNATURE_PENDING,
            r#","transaction_status":"settlement","fraud_status":"accept""#,
        );
        assert!(matches!(read(&altered, &keys()).unwrap().told, ReportedStatus::Unknown(_)));
    }

    #[test]
    fn foreign_phone_number_is_not_exposed() {
        let phone = "081234567890";
        let signature = hex::encode(Sha512::digest(format!("{phone}20020000.00{KEY}")));
        let notice = serde_json::json!({
            "order_id": phone, "status_code": "200", "gross_amount": "20000.00", "signature_key": signature,
            "transaction_status": "settlement", "transaction_id": phone,
        });
        let notice = read(notice.to_string().as_bytes(), &keys()).unwrap();
        assert!(
            matches!(notice.told, ReportedStatus::Paid(_))
                && !format!("{notice:?}").contains(phone),
            "{notice:?}"
        );
    }

    #[test]
    fn altered_field_or_wrong_key_is_forged() {
        let paid = r#","transaction_status":"settlement""#;
        let genuine = String::from_utf8(body("200", SIGNATURE, paid)).unwrap();
        let altered = [
            genuine.replace("20000.00", "20000"),
            genuine.replace("20000.00", "10000.00"),
            genuine.replace(ORDER, "0192f8c0-0000-7000-8000-000000000002"),
            genuine.replace(&SIGNATURE[..8], "00000000"),
            genuine.replace(SIGNATURE, ""),
            genuine.replace("signature_key", "signature"),
            genuine.replace(SIGNATURE, SIGNATURE_PENDING),
        ];
        for forged in altered {
            assert!(
                matches!(read(forged.as_bytes(), &keys()), Err(Rejected::Forged(_))),
                "{forged}"
            );
        }
        assert!(
            matches!(read(genuine.as_bytes(), &keys()[..1]), Err(Rejected::Forged(_))),
            "its key is not active any more"
        );
        assert!(matches!(read(genuine.as_bytes(), &[]), Err(Rejected::Forged(_))));
        let loud = genuine.replace(SIGNATURE, &SIGNATURE.to_uppercase());
        assert!(
            matches!(read(loud.as_bytes(), &keys()).unwrap().told, ReportedStatus::Paid(_)),
            "digits may be of either case"
        );
    }

    #[test]
    fn truncated_body_or_duplicate_field_is_malformed() {
        let genuine = body("200", SIGNATURE, r#","transaction_status":"settlement""#);
        for length in [0, 1, genuine.len() / 2, genuine.len() - 1] {
            assert!(
                matches!(read(&genuine[..length], &keys()), Err(Rejected::Malformed(_))),
                "{length} bytes"
            );
        }
        let twice =
            body("200", SIGNATURE, r#","order_id":"other","transaction_status":"settlement""#);
        assert!(matches!(read(&twice, &keys()), Err(Rejected::Malformed(_))));
        let dollars =
            body("200", SIGNATURE, r#","transaction_status":"settlement","currency":"USD""#);
        assert!(
            matches!(read(&dollars, &keys()), Err(Rejected::Unusable(failure, about)) if failure.message.contains("currency") && about.payment.is_some())
        );
    }

    #[test]
    fn resplit_signed_fields_do_not_pay_our_order() {
        let cut = |order_id: &str, status_code: &str, gross_amount: &str| {
            let digest = Sha512::digest(format!("{order_id}{status_code}{gross_amount}{KEY}"));
            let signature = hex::encode(digest);
            let notice = serde_json::json!({
                "order_id": order_id, "status_code": status_code, "gross_amount": gross_amount, "signature_key": signature,
                "transaction_status": "settlement",
            });
            (signature, notice.to_string())
        };
        let (pending, _) = cut(&format!("{ORDER}-2"), "201", "20010000.00");
        let (signature, notice) = cut(&format!("{ORDER}-2201"), "200", "10000.00");
        assert_eq!(signature, pending, "the same signature fits both");
        let notice = read(notice.as_bytes(), &keys()).expect("it is signed");
        assert!(matches!(notice.told, ReportedStatus::Paid(_)));
        assert_ne!(notice.about.order.unwrap().to_string(), ORDER);
        assert!(notice.charge.unwrap().is_ambiguous);
    }

    #[test]
    fn every_split_of_a_signed_text_is_known_to_have_another() {
        let fields = |appended: &str, status_code: &str, gross_amount: &str| SignedFields {
            order_id: format!("{ORDER}{appended}"),
            status_code: status_code.to_owned(),
            gross_amount: gross_amount.to_owned(),
            signature_key: String::new(),
        };
        for (appended, amount) in [
            ("", "20010000.00"),
            ("_a200", "20000.00"),
            ("-17272001", "1200200100"),
            ("/é2", "2001.00"),
        ] {
            for code in STATUS_CODES {
                let text = [appended, code, amount].concat();
                for (at, _) in text.match_indices("200").filter(|(at, _)| *at != appended.len()) {
                    assert!(
                        has_another_split(&fields(&text[..at], "200", &text[at + 3..])),
                        "{text} at {at}"
                    );
                }
            }
        }
        for (appended, amount) in [
            ("_Qm4-x_7TbK", "20000.00"),
            ("-1727384951", "200000.00"),
            ("-200-a", "2010000.00"),
            ("-20261229", "10000.00"),
        ] {
            assert!(!has_another_split(&fields(appended, "200", amount)), "{appended} {amount}");
        }
    }
}
