//! Midtrans notifications in the format of Bank Indonesia's SNAP standard (docs.midtrans.com,
//! "Payment Notification API").
//!
//! `X-SIGNATURE` is an RSA signature of the method, the path, the digest of the minified body and
//! `X-TIMESTAMP`. The signature covers the status and the transaction's id, so a notification needs
//! no status check. A notification may be old, so it undoes a refund only if it lists that refund
//! as failed. The timestamp's age is not checked, because a repeat has no effect.
//!
//! | service | order | transaction | amount | status |
//! |---|---|---|---|---|
//! | debit, QRIS | `originalPartnerReferenceNo` | `originalReferenceNo` | `amount` | `latestTransactionStatus` |
//! | virtual account | `trxId` | `paymentRequestId` | `paidAmount` | `additionalInfo.paymentFlagStatus` |
//!
//! `paymentRequestId` is unique to a payment, and has the form of a `transaction_id` in Midtrans'
//! example of a status. But no document says that the two are the same. So a new `paymentRequestId`
//! proves a second payment of a `trxId` only if GET Status finds that id.

use std::sync::Arc;

use arc_swap::ArcSwap;
use axum::http::{HeaderMap, StatusCode};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use ring::signature::{RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::{PaymentDetails, PaymentId, ReversalKind, Rupiah};
use stampede_input::gateway::{SnapService, midtrans_method, parse_extended_order};
use x509_parser::pem::Pem;
use x509_parser::prelude::{FromDer as _, SubjectPublicKeyInfo};
use x509_parser::public_key::PublicKey;

use super::returns::{Listed, Returned};
use super::{
    Charge, ChargeSource, ChargeStatus, Confirmed, EVERY_METHOD, amount_of, charge_report,
    has_transaction_form, rupiah,
};
use crate::fields::{Field, charge_of, check_currency, order_of, parse};
use crate::limits::{GATEWAY_SECRETS_MAX, SNAP_KEY_BITS};
use crate::{ForeignIds, Notification, NotificationIds, Rejected, ReportedStatus, Source};

pub(crate) const TIMESTAMP_HEADER: &str = "x-timestamp";

/// A public key with which Midtrans' SNAP notifications are verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapKey(Vec<u8>);

/// The active keys, which can be replaced while the port is open. Without one, SNAP is disabled.
pub type SharedSnapKeys = Arc<ArcSwap<Vec<SnapKey>>>;

impl SnapKey {
    /// Reads one key, or two during a rotation.
    ///
    /// # Errors
    /// The error says what the text must contain. It never quotes the text, which may be a private
    /// key.
    pub fn from_pem(text: &str) -> Result<Vec<Self>, String> {
        let blocks: Vec<Pem> = Pem::iter_from_buffer(text.as_bytes())
            .collect::<Result<_, _>>()
            .map_err(|_| "it is not valid PEM".to_owned())?;
        if !(1..=GATEWAY_SECRETS_MAX).contains(&blocks.len()) {
            let count = blocks.len();
            return Err(format!(
                "it must contain 1 to {GATEWAY_SECRETS_MAX} PEM blocks of a PUBLIC KEY, but has \
                 {count}"
            ));
        }
        let (least, most) = SNAP_KEY_BITS.into_inner();
        let keys =
            blocks.iter().map(|block| Self::from_der(&block.contents)).collect::<Option<_>>();
        keys.ok_or_else(|| {
            format!(
                "each block must be Midtrans' RSA key of {least} to {most} bits, as BEGIN PUBLIC \
                 KEY"
            )
        })
    }

    fn from_der(der: &[u8]) -> Option<Self> {
        let (_, info) = SubjectPublicKeyInfo::from_der(der).ok()?;
        let PublicKey::RSA(key) = info.parsed().ok()? else { return None };
        let bits = 8 * key.modulus.iter().skip_while(|byte| **byte == 0).count();
        SNAP_KEY_BITS.contains(&bits).then(|| Self(info.subject_public_key.data.to_vec()))
    }
}

/// Removes the white space outside strings. Everything else keeps its bytes and its order.
fn minify(body: &[u8]) -> Vec<u8> {
    let mut is_in_string = false;
    let mut is_escaped = false;
    let is_kept = |byte: &u8| {
        is_in_string ^= *byte == b'"' && !is_escaped;
        is_escaped = is_in_string && *byte == b'\\' && !is_escaped;
        is_in_string || !b" \t\r\n".contains(byte)
    };
    body.iter().copied().filter(is_kept).collect()
}

/// Verifies the signature, and returns the minified body that it covers.
pub(crate) fn authenticate(
    path: &str,
    headers: &HeaderMap,
    body: &[u8],
    keys: &[SnapKey],
) -> Result<Vec<u8>, Rejected> {
    let header = |name| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let body = minify(body);
    let signature =
        BASE64_STANDARD.decode(header(SnapService::SIGNATURE_HEADER)).unwrap_or_default();
    let signed =
        format!("POST:{path}:{}:{}", hex::encode(Sha256::digest(&body)), header(TIMESTAMP_HEADER));
    let verifies = |key: &SnapKey| {
        UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, &key.0)
            .verify(signed.as_bytes(), &signature)
            .is_ok()
    };
    let forged = Rejected::Forged(
        "X-SIGNATURE is not Midtrans' signature of this path, body and X-TIMESTAMP",
    );
    keys.iter().any(verifies).then_some(body).ok_or(forged)
}

fn text<'a>(body: &'a Value, pointer: &str) -> Option<&'a str> {
    body.pointer(pointer).and_then(Value::as_str).filter(|text| !text.is_empty())
}

/// The fields that the services name differently.
struct Form<'a> {
    order: Field<'a>,
    transaction: Option<&'a str>,
    amount: Field<'a>,
    currency: Option<&'a str>,
    status: Option<&'a str>,
    method: Option<PaymentMethod>,
}

impl<'a> Form<'a> {
    fn read(service: SnapService, body: &'a Value) -> Self {
        let field = |name, pointer| Field { name, text: text(body, pointer).unwrap_or_default() };
        let charge = |method| Self {
            order: field("originalPartnerReferenceNo", "/originalPartnerReferenceNo"),
            transaction: text(body, "/originalReferenceNo"),
            amount: field("amount.value", "/amount/value"),
            currency: text(body, "/amount/currency"),
            status: text(body, "/latestTransactionStatus"),
            method,
        };
        match service {
            SnapService::Debit => charge(wallet(body)),
            SnapService::Qris => charge(Some(PaymentMethod::Qris)),
            SnapService::VirtualAccount => Self {
                order: field("trxId", "/trxId"),
                transaction: text(body, "/paymentRequestId").filter(|id| has_transaction_form(id)),
                amount: field("paidAmount.value", "/paidAmount/value"),
                currency: text(body, "/paidAmount/currency"),
                status: text(body, "/additionalInfo/paymentFlagStatus")
                    .or_else(|| text(body, "/paymentFlagStatus")),
                method: Some(PaymentMethod::VirtualAccount),
            },
        }
    }
}

/// Reads which wallet paid. GoPay, ShopeePay and DANA all use the debit service, so the service
/// does not identify the wallet.
fn wallet(body: &Value) -> Option<PaymentMethod> {
    midtrans_method(text(body, "/additionalInfo/userPaymentDetails/0/payMethod")?)
}

fn history(body: &Value) -> Option<&Vec<Value>> {
    body.pointer("/additionalInfo/refundHistory")
        .or(body.get("refundHistory"))
        .and_then(Value::as_array)
}

fn refund_key(refund: &Value) -> &str {
    text(refund, "/partnerRefundNo")
        .or_else(|| text(refund, "/partnerReferenceNo"))
        .unwrap_or_default()
}

/// Returns the keys of the refunds that failed and were not tried again, and whether every listed
/// refund failed.
fn failed_refunds(body: &Value) -> (Vec<String>, bool) {
    let (failed, others): (Vec<_>, Vec<_>) =
        history(body).into_iter().flatten().partition(|it| text(it, "/refundStatus") == Some("06"));
    let is_final =
        |key: &&str| key.is_empty() || others.iter().all(|other| refund_key(other) != *key);
    let keys: Vec<_> =
        failed.into_iter().map(refund_key).filter(is_final).map(str::to_owned).collect();
    let have_all_failed = others.is_empty() && !keys.is_empty();
    (keys, have_all_failed)
}

/// Reads the refunds that have not failed. Returns `None` unless their sum is certain, because a
/// partial refund has the same status as a whole one.
fn returned(body: &Value, gross: Rupiah) -> Option<Returned> {
    let history = history(body);
    let mut listed = Vec::new();
    for refund in history.into_iter().flatten() {
        let is_confirmed = match text(refund, "/refundStatus") {
            // QRIS lists its refunds without a status.
            Some("00") | None => true,
            Some("03") => false,
            Some("06") => continue,
            _ => return None,
        };
        let key = refund_key(refund);
        listed.push(Listed {
            key: key.to_owned(),
            amount: rupiah(refund.pointer("/refundAmount/value")?)?,
            is_confirmed,
        });
    }
    let total = match history {
        Some(_) => listed.iter().fold(Rupiah::ZERO, |sum, it| sum.plus(it.amount)),
        None => rupiah(body.pointer("/additionalInfo/totalRefundAmount/value")?)?,
    };
    let returned = Returned {
        kind: ReversalKind::Refund,
        total: Some(total).filter(|total| *total != gross),
        listed,
    };
    (total > Rupiah::ZERO).then_some(returned)
}

/// Parses a body that [`authenticate`] has returned.
pub(crate) fn read(
    service: SnapService,
    body: &[u8],
    foreign: &ForeignIds,
) -> Result<Notification, Rejected> {
    let body: Value = parse(body).map_err(|why| why.authenticated(NotificationIds::default()))?;
    let form = Form::read(service, &body);
    let about = NotificationIds {
        payment: charge_of(Source::Midtrans, foreign, EVERY_METHOD, form.order).ok(),
        order: order_of(Source::Midtrans, foreign, form.order).ok(),
        transaction: form.transaction.and_then(|id| uuid::Uuid::try_parse(id).ok()),
    };
    let (failed_refunds, have_all_failed) = failed_refunds(&body);
    let code = match form.status {
        Some("04") if have_all_failed => "00",
        code => code.unwrap_or("missing"),
    };
    let mut charge = Charge {
        order_id: form.order.text.to_owned(),
        amount: amount_of(form.amount.text).filter(|_| check_currency(form.currency).is_ok()),
        transaction: form.transaction.and_then(|id| PaymentId::new(id).ok()),
        is_transaction_presumed: service == SnapService::VirtualAccount,
        is_cancelled_or_denied: ["05", "09"].contains(&code),
        returned: None,
        failed_refunds,
        is_ambiguous: false,
        origin: ChargeSource::Snap(Box::new(ChargeStatus::NotFound)),
    };
    let words = |name: &str| format!("{name} with the SNAP status {code}");
    let reported = match code {
        "00" => {
            let report = charge_report(form.order, form.amount, form.currency, foreign);
            ReportedStatus::Paid(report.map_err(|why| charge.unusable(why, &about))?)
        }
        "01" | "02" | "03" => ReportedStatus::NotYet,
        "04" => ReportedStatus::Reversed(words("a refund")),
        "05" | "06" | "08" | "09" => ReportedStatus::Ended(words("a charge")),
        _ => ReportedStatus::Unknown(words("a charge")),
    };
    if let Some(status) = signed_status(&reported, &charge, form.method, &body) {
        charge.origin = ChargeSource::Snap(Box::new(status));
    }
    let details = PaymentDetails { method: form.method, ..PaymentDetails::default() };
    let extends = parse_extended_order(form.order.text);
    Ok(Notification {
        about,
        told: reported,
        charge: Some(charge),
        extends,
        details,
        reversal: None,
    })
}

/// Returns the status that a notification proves, in the terms of GET Status.
fn signed_status(
    reported: &ReportedStatus,
    charge: &Charge,
    method: Option<PaymentMethod>,
    body: &Value,
) -> Option<ChargeStatus> {
    let transaction = charge.transaction.clone();
    let returned = match reported {
        ReportedStatus::Paid(_) => returned(body, charge.amount?),
        ReportedStatus::Reversed(_) => Some(returned(body, charge.amount?)?),
        ReportedStatus::Ended(words) => {
            let reversed = transaction.filter(|_| charge.is_cancelled_or_denied);
            return Some(ChargeStatus::Ended(words.clone(), reversed));
        }
        ReportedStatus::NotYet | ReportedStatus::Unknown(_) => return None,
    };
    Some(ChargeStatus::Paid(Confirmed {
        amount: charge.amount?,
        fee: None,
        returned,
        transaction,
        method,
        is_sole_link: false,
        has_twin: false,
    }))
}

/// Returns the members that SNAP requires of a response. Its response code joins the HTTP status,
/// the service code and a case code.
pub(crate) fn response_members(service: SnapService, status: StatusCode, request: &[u8]) -> Value {
    let number = match service {
        SnapService::Debit => 56,
        SnapService::Qris => 52,
        SnapService::VirtualAccount => 25,
    };
    let message = if status.is_success() { Some("Successful") } else { status.canonical_reason() };
    let mut members = json!({ "responseCode": format!("{}{number}00", status.as_u16()), "responseMessage": message });
    if service == SnapService::VirtualAccount && status.is_success() {
        let request: Value = serde_json::from_slice(request).unwrap_or_default();
        let echoed = ["partnerServiceId", "customerNo", "virtualAccountNo", "trxId"].into_iter();
        members["virtualAccountData"] =
            echoed.filter_map(|name| Some((name, request.get(name)?.clone()))).collect();
    }
    members
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minifying_changes_nothing_inside_strings() {
        let body = "{ \"z\" : \"  8 \\\" \\\\\" ,\r\n\t\"a\": [ 1.50 , \"\\u0026 é\" ] }\n";
        assert_eq!(
            minify(body.as_bytes()),
            "{\"z\":\"  8 \\\" \\\\\",\"a\":[1.50,\"\\u0026 é\"]}".as_bytes()
        );
    }

    #[test]
    fn only_public_rsa_keys_are_accepted() {
        let pair = rcgen::KeyPair::generate().unwrap();
        for (text, cause) in [
            (String::new(), "has 0"),
            ("server-key".to_owned(), "has 0"),
            (pair.public_key_pem().repeat(3), "has 3"),
            (pair.public_key_pem(), "RSA key"),
            (pair.serialize_pem(), "BEGIN PUBLIC KEY"),
            (
                "-----BEGIN PUBLIC KEY-----\n!\n-----END PUBLIC KEY-----\n".to_owned(),
                "not valid PEM",
            ),
        ] {
            let error = SnapKey::from_pem(&text).unwrap_err();
            assert!(error.contains(cause), "{error}");
        }
    }
}
