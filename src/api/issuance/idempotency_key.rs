//! The header `Idempotency-Key` on a stamping without a reference.
//!
//! A sealer rejects this header. A node must accept it, because some HTTP libraries add it to
//! every request. Those clients work correctly as long as a retry has the same digest. So the node
//! turns the key into the stamping's reference. The ledger then refuses the same key with another
//! digest, and still replays the result for a digest that it knows.

use stampede_domain::stamping::DocumentRef;
use stampede_domain::{Action, Command};
use stampede_net::errors::Failure;
use tonic::metadata::MetadataMap;

/// Sets the request's idempotency key as the reference of a stamping that has none. Other commands
/// are returned unchanged.
pub(super) fn attach(mut command: Command, metadata: &MetadataMap) -> Command {
    let key = metadata.get("idempotency-key").filter(|key| !key.is_empty());
    if let (Some(key), Action::StampDocument { reference: reference @ None, .. }) =
        (key, &mut command.action)
    {
        *reference = Some(DocumentRef::from_key(key.as_bytes()));
    }
    command
}

/// Rewords the refusal of a reference that [`attach`] made, because the caller never sent a
/// `document_ref`.
pub(super) fn reword_refusal(failure: &mut Failure) {
    if let Some(field) = &failure.field {
        failure.message = format!(
            "this Idempotency-Key header already has a stamp, with a different {field}: send the \
             first request unchanged, or send a new key to use another stamp"
        );
    }
}
