//! Refunds at the mock of Xendit: `/v3/refunds`, and the older `/refunds` of the SDKs.
//!
//! Assumption: both APIs show the same refunds, and neither shows the void of a wallet charge.

use serde_json::{Value, json};

use super::super::books::{Books, Charge, Refund, Status};
use super::super::http::{Request, Response};
use super::payments::{find, invoice_id, method_type, payment_id, request_id};
use super::{BUSINESS_ID, NOT_FOUND, error, invalid, look_up, status_name};

/// apidocs/create-a-refund and apidocs/refund-payment-request require one of these.
const REASONS: [&str; 5] =
    ["FRAUDULENT", "DUPLICATE", "REQUESTED_BY_CUSTOMER", "CANCELLATION", "OTHERS"];

/// By apidocs/list-refunds-for-a-payment, the response is an array, only `py-` ids are supported,
/// and a channel without refunds may get an error.
///
/// Assumption: every such channel gets it.
pub(super) fn list_v3(books: &mut Books, request: &Request) -> Response {
    let id = request.query("payment_id");
    if !id.starts_with("py-") {
        return invalid();
    }
    let charge = find(books, "py-", id);
    look_up(charge, NOT_FOUND, |shown| {
        if !has_refunds(shown) {
            return error(400, "REFUND_NOT_SUPPORTED");
        }
        Response::ok(shown.refunds.iter().map(|refund| v3_form(shown, refund)).collect())
    })
}

/// The parameters are those of xendit-php's `getAllRefunds`, and the page is xendit-node's
/// `RefundList`.
///
/// Assumption: a filter that matches nothing gives an empty page, and a page may be shorter than
/// its limit. It has one refund here, so that a client which ignores `has_more` misses the rest.
pub(super) fn list(books: &mut Books, request: &Request) -> Response {
    let of_request = request.query("payment_request_id");
    let of_invoice = request.query("invoice_id");
    let charge = books.find(|charge| is_named(charge, of_request, of_invoice));
    if charge.is_none() {
        return Response::ok(json!({"data": [], "has_more": false}));
    }
    look_up(charge, NOT_FOUND, |shown| {
        let after = shown.refunds.iter().position(|refund| refund.id == request.query("after_id"));
        let first = after.map_or(0, |index| index + 1);
        let rest = &shown.refunds[first..];
        let page: Value = rest.iter().take(1).map(|refund| older_form(shown, refund)).collect();
        let has_more = rest.len() > 1;
        Response::ok(json!({"data": page, "has_more": has_more}))
    })
}

/// The fields are those of the sample in the README of Xendivel, a third party's client. A refund
/// has an id of this API, and no `reference_id`.
///
/// Assumption: it lists the refunds that the other APIs made, and the code of the 404.
pub(super) fn list_of_wallet(books: &mut Books, id: &str) -> Response {
    let wallet_form = |refund: &Refund| {
        json!({
            "id": refund.id.replace("rfd-", "ewr_"),
            "charge_id": id,
            "refund_amount": refund.amount,
            "currency": "IDR",
            "status": status_name(refund.status),
            "failure_code": refund.status.failure_code(),
        })
    };
    look_up(find(books, "ewc_", id), NOT_FOUND, |shown| {
        let page: Value = shown.refunds.iter().map(wallet_form).collect();
        Response::ok(json!({"data": page, "has_more": false}))
    })
}

fn is_named(charge: &Charge, of_request: &str, of_invoice: &str) -> bool {
    request_id(charge).as_deref() == Some(of_request) || invoice_id(charge) == Some(of_invoice)
}

/// apidocs/create-a-refund takes the id of a payment, also of an older product's.
pub(super) fn create_v3(books: &mut Books, request: &Request) -> Option<Response> {
    let id = request.field("payment_id");
    let key = request.field("reference_id");
    if id.is_empty() || key.is_empty() {
        return Some(invalid());
    }
    let Some(charge) = books.find(|charge| payment_id(charge).as_deref() == Some(id)) else {
        return Some(error(404, NOT_FOUND));
    };
    charge.receive(key, error, |charge, status| match book(charge, request, status) {
        Ok(refund) => Response::ok(v3_form(charge, &refund)),
        Err(refusal) => refusal,
    })
}

/// apidocs/refund-payment-request always answers that the refund is pending. It requires
/// `payment_request_id`, whereas xendit-node's `CreateRefund` also has `invoice_id`.
/// [`Charge::refuses_invoice_id`] chooses between the two.
pub(super) fn create(books: &mut Books, request: &Request) -> Option<Response> {
    let of_request = request.field("payment_request_id");
    let of_invoice = request.field("invoice_id");
    let key = request.field("reference_id");
    let Some(charge) = books.find(|charge| is_named(charge, of_request, of_invoice)) else {
        return Some(error(404, NOT_FOUND));
    };
    if of_request.is_empty() && charge.refuses_invoice_id {
        return Some(invalid());
    }
    charge.receive(key, error, |charge, status| match book(charge, request, status) {
        Ok(refund) => {
            let pending = Refund { status: Status::Pending, ..refund };
            Response::ok(older_form(charge, &pending))
        }
        Err(refusal) => refusal,
    })
}

/// Makes a refund. Each code is in both apidocs/create-a-refund and xendit-node's `refund/models`.
///
/// Assumption: the order of the checks, and that a repeated `reference_id` is a duplicate.
/// [`Charge::forgets_keys`] gives the other reading.
fn book(charge: &mut Charge, request: &Request, status: Status) -> Result<Refund, Response> {
    let key = request.field("reference_id");
    let amount = request.body["amount"].as_u64().unwrap_or(charge.amount);
    if !REASONS.contains(&request.field("reason")) {
        return Err(invalid());
    }
    if charge.has_refund(key) && !charge.forgets_keys {
        return Err(error(409, "DUPLICATE_ERROR"));
    }
    if !has_refunds(charge) {
        return Err(error(400, "REFUND_NOT_SUPPORTED"));
    }
    if charge.status.is_some() {
        return Err(error(403, "INELIGIBLE_TRANSACTION"));
    }
    if charge.refunds.iter().any(|refund| refund.status == Status::Pending) {
        return Err(error(400, "REFUND_IN_PROGRESS"));
    }
    if amount > charge.refundable() {
        return Err(error(400, "MAXIMUM_REFUND_AMOUNT_REACHED"));
    }
    Ok(charge.add_refund(key, amount, status))
}

/// apidocs/create-a-refund names the types. The help centre's article on wallets excepts OVO.
fn has_refunds(charge: &Charge) -> bool {
    ["EWALLET", "DIRECT_DEBIT", "QR_CODE"].contains(&method_type(charge)) && charge.method != "OVO"
}

/// Returns the event of apidocs/refund-webhook-notification for a refund that has ended.
pub fn notification(charge: &Charge, refund: &Refund) -> Value {
    let event = format!("refund.{}", status_name(refund.status).to_lowercase());
    json!({"event": event, "business_id": BUSINESS_ID, "data": older_form(charge, refund)})
}

/// The fields are those of apidocs/create-a-refund.
fn v3_form(charge: &Charge, refund: &Refund) -> Value {
    let mut body = shared_fields(charge, refund);
    body["refund_id"] = json!(refund.id);
    body
}

/// The fields are those of apidocs/refund-webhook-notification.
fn older_form(charge: &Charge, refund: &Refund) -> Value {
    let mut body = shared_fields(charge, refund);
    body["id"] = json!(refund.id);
    body["payment_request_id"] = json!(request_id(charge));
    body["invoice_id"] = json!(invoice_id(charge));
    body
}

fn shared_fields(charge: &Charge, refund: &Refund) -> Value {
    json!({
        "payment_id": payment_id(charge),
        "reference_id": refund.key,
        "amount": refund.amount,
        "currency": "IDR",
        "channel_code": charge.method,
        "status": status_name(refund.status),
        "failure_code": refund.status.failure_code(),
    })
}
