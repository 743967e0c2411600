//! The header `Idempotency-Key` on a stamping without a reference.
//!
//! A sealer rejects this header. A node must accept it, because released clients may send it with
//! every request. Those clients work correctly as long as a retry has the same digest. So the node
//! turns the key into the stamping's reference. The ledger then refuses the same key with another
//! digest, and still replays the result for a digest that it knows.
//!
//! With `compatibility.legacy_stamping`, a node ignores the header, as release 0.3.0 did. The
//! ledger looks for the digest first in both cases, so a retry with the same digest is safe between
//! nodes that differ (`retry_at_a_node_with_the_other_setting_uses_no_second_stamp`).

use std::time::Duration;

use stampede_consensus::Consistency;
use stampede_domain::stamping::{DocumentCommand, DocumentRef};
use stampede_domain::{Command, FeatureLevel};
use tonic::metadata::MetadataMap;

use crate::errors::Failure;
use crate::handler::Handler;
use crate::ledger_node::LedgerNode;

/// Sets the request's idempotency key as the reference of a stamping that has none. Other commands
/// are returned unchanged.
pub(super) async fn attach<N: LedgerNode>(
    command: Command,
    metadata: &MetadataMap,
    handler: &Handler<N>,
    within: Duration,
) -> Result<Command, Failure> {
    let Some(key) = metadata.get("idempotency-key") else { return Ok(command) };
    let Some((source, document, None)) = command.as_stamp() else { return Ok(command) };
    if handler.has_legacy_stamping() {
        return Ok(command);
    }

    if handler.node().may_have_missed(FeatureLevel::THREE) {
        handler.read(Consistency::Linearizable, within, |_| Ok(())).await?;
    }
    // Ignore the key below feature level 3. There, a retry of the same document with a new key
    // would use up another stamp.
    if key.is_empty() || handler.node().level() < FeatureLevel::THREE {
        return Ok(command);
    }
    let reference = DocumentRef::from_key(key.as_bytes());
    Ok(DocumentCommand::Stamp { source, document, reference }.into())
}

/// Rewords the refusal of a reference that [`attach`] made, because the caller never sent a
/// `document_ref`.
pub(super) fn reword_refusal(failure: &mut Failure) {
    if let Some(field) = &failure.field {
        failure.message = format!(
            "this Idempotency-Key header already has a stamp, with a different {field}: send the \
             first request unchanged, or send a new key to use another stamp; an operator can set \
             compatibility.legacy_stamping to make nodes ignore the header"
        );
    }
}
