//! The path and JSON body of each REST call.

use serde_json::{Value, json};
use stampede_chaos_history::{
    Consistency, Digest, DocumentCall, Query, Request, order_text, series_text,
};

use crate::convert;

/// Returns the path with its query, and the body of a POST.
pub(super) fn route(request: &Request) -> (String, Option<Value>) {
    let order_path = |order, rest: &str| format!("/v1/orders/{}{rest}", order_text(order));
    match request {
        Request::PlaceOrder { order, account, series, quantity } => {
            let body = json!({
                "order_id": order_text(*order), "account_id": **account, "series_code": series_text(*series),
                "quantity": quantity,
            });
            ("/v1/orders".to_owned(), Some(body))
        }
        Request::RecordPayment { .. } => {
            let payment = convert::record_payment(request);
            let mut body = json!({
                "gateway": payment.gateway, "payment_id": payment.payment_id, "order_id": payment.order_id,
                "amount_idr": payment.amount_idr, "fee_idr": payment.fee_idr, "other_ids": payment.other_ids,
                "exclusive_id": payment.exclusive_id,
            });
            if !payment.method.is_empty() {
                body["method"] = payment.method.into();
            }
            ("/v1/payments".to_owned(), Some(body))
        }
        Request::CancelOrder { order } => (order_path(*order, "/cancel"), Some(json!({}))),
        Request::VoidOrder { order } => (order_path(*order, "/void"), Some(json!({}))),
        Request::StampDocument { order, document } => {
            (order_path(*order, "/stamps"), Some(json!({ "document_sha256": hex(document) })))
        }
        Request::GetOrder { order, consistency } => (order_path(*order, query(*consistency)), None),
        Request::GetPayment { payment, consistency } => {
            let gateway = escaped(&payment.gateway);
            let payment_id = escaped(&payment.payment_id);
            (format!("/v1/payments/{gateway}/{payment_id}{}", query(*consistency)), None)
        }
        Request::VerifySerial { code, consistency, document } => {
            let document = document
                .map(|digest| format!("&document_sha256={}", hex(&digest)))
                .unwrap_or_default();
            (format!("/v1/stamps/{}{}{document}", escaped(code), query(*consistency)), None)
        }
        Request::Document(call) => {
            let (path, document, reference) = match &**call {
                DocumentCall::StampFromAccount { account, document, reference } => {
                    (format!("/v1/accounts/{}/stamps", escaped(account)), document, reference)
                }
                DocumentCall::StampDocument { order, document, reference } => {
                    (order_path(*order, "/stamps"), document, reference)
                }
                DocumentCall::RecordSeal { .. } => unreachable!("seals go over gRPC"),
            };
            (path, Some(json!({ "document_sha256": hex(document), "document_ref": **reference })))
        }
        Request::Query(read) => match &**read {
            Query::GetBalance { account, consistency } => {
                (format!("/v1/accounts/{}/balance{}", escaped(account), query(*consistency)), None)
            }
            Query::GetStock { consistency } => (format!("/v1/stock{}", query(*consistency)), None),
            other => unreachable!("this read goes over gRPC: {other:?}"),
        },
        other => {
            unreachable!("only calls of the public API go through REST: {other:?}")
        }
    }
}

const fn query(consistency: Consistency) -> &'static str {
    match consistency {
        Consistency::Linearizable => "?consistency=linearizable",
        Consistency::Stale => "?consistency=stale",
    }
}

fn hex(digest: &Digest) -> String {
    digest.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Percent-encodes a path segment (RFC 3986, section 2).
fn escaped(segment: &str) -> String {
    let is_unreserved = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    segment
        .bytes()
        .map(|byte| {
            if is_unreserved(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") }
        })
        .collect()
}
