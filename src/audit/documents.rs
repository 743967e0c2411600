//! The fields of an audit line for stampings and seals.

use serde_json::{Value, json};
use stampede_domain::DocumentDigest;
use stampede_domain::stamping::{DocumentRef, SealedFile, StampSource};

pub(super) fn stamp(source: &StampSource, document: DocumentDigest) -> Value {
    let document = document.to_string();
    match source {
        StampSource::Order(order) => {
            json!({"command": "STAMP_DOCUMENT", "order_id": order.to_string(), "document_sha256": document})
        }
        StampSource::Account(account) => {
            json!({"command": "STAMP_FROM_ACCOUNT", "account_id": account.as_str(), "document_sha256": document})
        }
    }
}

/// Adds `document_ref` only if there is a reference, so that older lines render unchanged.
pub(super) fn with_reference(mut fields: Value, reference: Option<DocumentRef>) -> Value {
    if let Some(reference) = reference {
        fields["document_ref"] = json!(reference.as_str());
    }
    fields
}

pub(super) fn seal(command: &str, sealed: &SealedFile) -> Value {
    json!({
        "command": command,
        "series": sealed.series.as_str(),
        "number": sealed.number.get(),
        "document_sha256": sealed.document.to_string(),
        "sealed_sha256": sealed.file.to_string(),
    })
}
