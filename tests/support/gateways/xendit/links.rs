//! Payout links at the mock of Xendit, and the disbursements that their claims start.
//!
//! "The guide" is docs/integration-payout-links. The paths of disbursements are those of
//! xendit-go's `disbursement/client.go`.

use serde_json::{Value, json};

use super::super::books::{Books, Charge, Link, LinkState, Status};
use super::super::http::{Request, Response};
use super::{BUSINESS_ID, NOT_FOUND, error, invalid, look_up, status_name};

/// Other integrators have recorded this 404 for an unknown `external_id`, and no empty list.
///
/// Assumption: an unknown id gets it too.
const DISBURSEMENT_NOT_FOUND: &str = "DIRECT_DISBURSEMENT_NOT_FOUND_ERROR";

/// By the guide, an `external_id` can be used once. No payment limits what links pay.
///
/// Assumption: the HTTP status of the error, and that its message may quote the address.
pub(super) fn create(books: &mut Books, request: &Request) -> Option<Response> {
    let key = request.field("external_id");
    let email = request.field("email");
    let amount = request.body["amount"].as_u64().unwrap_or(0);
    if amount == 0 || !email.contains('@') {
        return Some(invalid());
    }
    let charge = refunded_by(books, key).expect("the key names a payment");
    charge.receive(key, error, |charge, _| {
        if charge.links.iter().any(|link| link.key == key) {
            let mut duplicate = error(400, "DUPLICATE_PAYOUT_ERROR");
            duplicate.body["message"] = json!(email);
            return duplicate;
        }
        // In the samples, a link's id is a UUID, and a disbursement's has 24 hexadecimal digits.
        let link = Link {
            id: uuid::Uuid::now_v7().to_string(),
            disbursement_id: hex::encode(&uuid::Uuid::now_v7().as_bytes()[4..]),
            key: key.to_owned(),
            amount,
            email: email.to_owned(),
            state: LinkState::Unclaimed,
        };
        let body = payout(&link);
        charge.links.push(link);
        Response::ok(body)
    })
}

/// The books file a link under the payment that ends its key, so that a test can add them up.
fn refunded_by<'a>(books: &'a mut Books, key: &str) -> Option<&'a mut Charge> {
    let (_, id) = key.split_once('_')?;
    books.charges.get_mut(id)
}

/// Assumption: the code of the 404, and that a disbursement's id gets it.
pub(super) fn get(books: &mut Books, id: &str) -> Response {
    let charge = books.find(|charge| charge.links.iter().any(|link| link.id == id));
    look_up(charge, NOT_FOUND, |shown| match shown.links.iter().find(|link| link.id == id) {
        Some(link) => Response::ok(payout(link)),
        None => error(404, NOT_FOUND),
    })
}

/// By the guide, only an unclaimed link can be voided.
///
/// Assumption: the error that any other link gets.
pub(super) fn void(books: &mut Books, id: &str) -> Response {
    let mut links = books.charges.values_mut().flat_map(|charge| &mut charge.links);
    let Some(link) = links.find(|link| link.id == id) else {
        return error(404, NOT_FOUND);
    };
    if link.state != LinkState::Unclaimed {
        return invalid();
    }
    link.state = LinkState::Voided;
    Response::ok(payout(link))
}

/// The fields and statuses are the guide's. Its samples have no `email` and no `disbursement_id`,
/// which are optional in xendit-go's `Payout`, and a voided link has no URL.
///
/// Assumption: the status of an expired link, and that a claimed one has the payout's status, which
/// the guide calls `SUCCEEDED` when the disbursement is `COMPLETED`.
fn payout(link: &Link) -> Value {
    let status = match link.state {
        LinkState::Unclaimed => "PENDING",
        LinkState::Voided => "VOIDED",
        LinkState::Expired => "EXPIRED",
        LinkState::Claimed(Status::Pending) => "REQUESTED",
        LinkState::Claimed(status) => status_name(status),
    };
    let mut body = json!({
        "id": link.id,
        "external_id": link.key,
        "amount": link.amount,
        "merchant_name": "Toko Meterai",
        "status": status,
        "expiration_timestamp": "2100-01-01T00:00:00.500Z",
    });
    if link.state != LinkState::Voided {
        body["payout_url"] = json!(link.url());
    }
    body
}

pub(super) fn get_disbursement(books: &mut Books, id: &str) -> Response {
    let charge = books.find(|charge| charge.links.iter().any(|link| link.disbursement_id == id));
    look_up(charge, DISBURSEMENT_NOT_FOUND, |shown| {
        let link = shown.links.iter().find(|link| link.disbursement_id == id);
        match link.and_then(disbursement) {
            Some(body) => Response::ok(body),
            None => error(404, DISBURSEMENT_NOT_FOUND),
        }
    })
}

pub(super) fn list_disbursements(books: &mut Books, request: &Request) -> Response {
    let key = request.query("external_id");
    look_up(refunded_by(books, key), DISBURSEMENT_NOT_FOUND, |shown| {
        let link = shown.links.iter().find(|link| link.key == key);
        match link.and_then(disbursement) {
            Some(body) => Response::ok(json!([body])),
            None => error(404, DISBURSEMENT_NOT_FOUND),
        }
    })
}

/// Returns the disbursement of a claimed link. By the guide, it is also the link's only
/// notification. The fields are those of xendit-go's `DisbursementCallback`.
///
/// Assumption: it has the link's `external_id`.
pub fn disbursement(link: &Link) -> Option<Value> {
    let LinkState::Claimed(status) = link.state else { return None };
    let name = if status == Status::Succeeded { "COMPLETED" } else { status_name(status) };
    let mut body = json!({
        "id": link.disbursement_id,
        "external_id": link.key,
        "user_id": BUSINESS_ID,
        "amount": link.amount,
        "bank_code": "BCA",
        "account_holder_name": "SRI WULANDARI",
        "disbursement_description": "Toko Meterai",
        "status": name,
    });
    if let Some(code) = status.failure_code() {
        body["failure_code"] = json!(code);
    }
    Some(body)
}
