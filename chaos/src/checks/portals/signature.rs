//! A webhook as its receiver sees it: its Standard Webhooks signatures, and its event.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use serde_json::Value;
use stampede_chaos_history::wire::portals::Delivery;
use stampede_chaos_proto::v1::{Event, PaymentName, Position, StampedDocument};

/// The signature that `secret` gives a delivery, as it appears in the header.
pub(super) fn signature(
    secret: &str,
    Delivery { id, timestamp, body, .. }: &Delivery,
) -> Option<String> {
    let key_bytes = STANDARD.decode(secret.strip_prefix("whsec_")?).ok()?;
    let key = hmac::Key::new(hmac::HMAC_SHA256, &key_bytes);
    let content = [id.as_bytes(), timestamp.as_bytes(), body].join(&b'.');
    Some(format!("v1,{}", STANDARD.encode(hmac::sign(&key, &content))))
}

pub(super) fn is_signed_with(secret: &str, delivery: &Delivery) -> bool {
    signature(secret, delivery)
        .is_some_and(|due| delivery.signatures.split(' ').any(|seen| seen == due))
}

/// Returns `None` if the body lacks a field, or its envelope contradicts its event.
pub(super) fn event_in(body: &[u8]) -> Option<Event> {
    let body: Value = serde_json::from_slice(body).ok()?;
    let data = &body["data"];
    let position = &data["position"];
    // Release 0.3.0 sends neither field. Its events then match the model only in a run that
    // recorded such a release.
    let (sequence, stamps_voided) = match (data.get("sequence"), data.get("stamps_voided")) {
        (None, None) => (0, 0),
        (sequence, stamps_voided) => (count(sequence?)?, count(stamps_voided?)?),
    };
    let event = Event {
        id: text(&data["id"])?,
        r#type: text(&data["type"])?,
        time_ms: data["time_ms"].as_i64()?,
        position: Some(Position {
            log_index: position["log_index"].as_u64()?,
            offset: position["offset"].as_u64()?.try_into().ok()?,
        }),
        account_id: text(&data["account_id"])?,
        order_id: text(&data["order_id"])?,
        payment: data.get("payment").and_then(payment),
        amount_idr: data["amount_idr"].as_i64()?,
        document: data.get("document").and_then(document),
        sequence,
        stamps_voided,
    };
    let time = humantime::parse_rfc3339(body["timestamp"].as_str()?)
        .ok()?
        .duration_since(std::time::UNIX_EPOCH)
        .ok()?;
    let has_same_type = body["type"] == event.r#type.as_str();
    let has_same_time = time.as_secs().cast_signed() == event.time_ms / 1_000;
    (has_same_type && has_same_time).then_some(event)
}

fn count(value: &Value) -> Option<u32> {
    value.as_u64()?.try_into().ok()
}

fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

fn payment(json: &Value) -> Option<PaymentName> {
    Some(PaymentName { gateway: text(&json["gateway"])?, payment_id: text(&json["payment_id"])? })
}

fn document(json: &Value) -> Option<StampedDocument> {
    Some(StampedDocument {
        // The digest is SHA-256. The BLAKE3 type serves only to parse 64 hexadecimal digits.
        document_sha256: blake3::Hash::from_hex(json["document_sha256"].as_str()?)
            .ok()?
            .as_bytes()
            .to_vec(),
        document_ref: text(&json["document_ref"])?,
        series_code: text(&json["series_code"])?,
        number: json["number"].as_u64()?,
    })
}
