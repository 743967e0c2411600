//! Bounds and examples of fields, which protobuf cannot express.
//!
//! These hints are only documentation, and `wire::validate` enforces the bounds. The schemathesis
//! test fails if a node accepts a request that the hints rule out.

use prost_reflect::FieldDescriptor;
use serde_json::{Value, json};
use stampede_domain::payment::method::PaymentMethod;
use strum::IntoEnumIterator;

use crate::limits;

/// Names of the fields that are required in every request body that defines them. [`OPTIONAL`]
/// lists the exceptions.
const REQUIRED: [&str; 12] = [
    "recovery_receipt",
    "order_id",
    "account_id",
    "series_code",
    "quantity",
    "gateway",
    "payment_id",
    "amount_idr",
    "document_sha256",
    "sealed_sha256",
    "commands",
    "email",
];

/// The exceptions to `REQUIRED`: each is a request, and a field that it may omit.
const OPTIONAL: [(&str, &str); 6] = [
    ("CheckStampRequest", "document_sha256"),
    ("ListAccountStampsRequest", "document_sha256"),
    ("RedeemReceiptRequest", "account_id"),
    ("VerifySerialRequest", "document_sha256"),
    ("VoidOrderRequest", "gateway"),
    ("VoidOrderRequest", "payment_id"),
];

pub(super) const ACCOUNT: &str = "shop.buyer-1";
pub(super) const ORDER: &str = "0191b1c2-7a00-7000-8000-000000000001";
const DIGEST: &str = "5891b5b522d5df086d0ff0b110fbd9d21bb4fc7163af34d08286a2e846f6be03";

pub(super) fn is_required(field: &FieldDescriptor) -> bool {
    let message = field.parent_message();
    REQUIRED.contains(&field.name()) && !OPTIONAL.contains(&(message.name(), field.name()))
}

/// Returns whether this message-typed field is set in every response.
pub(super) fn is_always_set(field: &FieldDescriptor) -> bool {
    match (field.parent_message().name(), field.name()) {
        ("CommandError" | "VerifySerialResponse" | "PresentState" | "Event", name) => {
            name == "position"
        }
        ("RequestPayoutLinkResponse", "refund") => true,
        (_, name) => [
            "receipt",
            "present",
            "mark",
            "order",
            "payment",
            "name",
            "position",
            "placed",
            "recorded",
            "due",
            "settlement",
        ]
        .contains(&name),
    }
}

/// Returns the keywords to add to the schema of a field's type.
pub(super) fn keywords(field: &FieldDescriptor) -> Value {
    let id =
        |chars_min: usize, chars_max: usize| format!("^[A-Za-z0-9._-]{{{chars_min},{chars_max}}}$");
    let is_optional = !is_required(field);
    let or_empty = |pattern: &str| {
        if is_optional { format!("^({pattern})?$") } else { format!("^{pattern}$") }
    };
    match field.name() {
        "order_id" => json!({ "format": "uuid", "examples": [ORDER] }),
        "account_id" => {
            let chars_min = usize::from(!is_optional);
            let pattern = id(chars_min, stampede_domain::limits::ACCOUNT_ID_CHARS_MAX);
            json!({ "pattern": pattern, "examples": [ACCOUNT] })
        }
        "series_code" => {
            json!({ "pattern": or_empty("[0-9A-HJKMNP-TV-Z]{3}"), "examples": ["CPN"] })
        }
        "quantity" => {
            json!({ "minimum": 1, "maximum": stampede_domain::limits::ORDER_QUANTITY_MAX, "examples": [2] })
        }
        "gateway" => {
            let chars_min = usize::from(!is_optional);
            let chars_max = stampede_domain::limits::GATEWAY_CHARS_MAX;
            let pattern = format!("^[a-z0-9-]{{{chars_min},{chars_max}}}$");
            json!({ "pattern": pattern, "examples": ["manual"] })
        }
        "payment_id" => {
            let chars_min = usize::from(!is_optional);
            let pattern = id(chars_min, stampede_domain::limits::PAYMENT_ID_CHARS_MAX);
            json!({ "pattern": pattern, "examples": ["p-1"] })
        }
        "exclusive_id" => {
            json!({ "pattern": id(0, stampede_domain::limits::PAYMENT_ID_CHARS_MAX) })
        }
        "other_ids" => {
            json!({ "items": { "type": "string", "pattern": id(1, stampede_domain::limits::PAYMENT_ID_CHARS_MAX) } })
        }
        "amount_idr" => {
            json!({ "minimum": 1, "maximum": stampede_domain::limits::PAYMENT_AMOUNT_IDR_MAX, "examples": [20_000] })
        }
        "fee_idr" => {
            json!({ "minimum": 0, "maximum": stampede_domain::limits::PAYMENT_AMOUNT_IDR_MAX })
        }
        "document_sha256" | "sealed_sha256" => {
            json!({ "pattern": or_empty("[0-9a-fA-F]{64}"), "examples": [DIGEST] })
        }
        "document_ref" => {
            json!({ "pattern": format!("^[A-Za-z0-9._:/-]{{0,{}}}$", stampede_domain::limits::DOCUMENT_REF_CHARS_MAX) })
        }
        "method" => {
            let names: Vec<_> = PaymentMethod::iter().map(PaymentMethod::name).collect();
            json!({ "pattern": or_empty(&names.join("|")) })
        }
        "email" => json!({ "format": "email", "examples": ["buyer@example.com"] }),
        "commands" => {
            json!({ "minItems": 1, "maxItems": stampede_domain::limits::BATCH_COMMANDS_MAX, "examples": [[{ "cancel_order": { "order_id": ORDER } }]] })
        }
        "page_size" => json!({ "maximum": limits::PAGE_SIZE_MAX }),
        _ => json!({}),
    }
}
