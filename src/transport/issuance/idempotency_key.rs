//! The header `Idempotency-Key` on a stamping without a reference.
//!
//! A node cannot refuse the header, as a sealer does: released clients may send it with every
//! request, and are correct if they repeat the same digest. So the key becomes a reference with
//! which the ledger refuses another digest, and still replays a known one.

use stampede_domain::stamping::{DocumentCommand, DocumentRef};
use stampede_domain::{Command, FeatureLevel};
use tonic::metadata::MetadataMap;

/// Returns the command with the request's key as its reference, if it can take one.
pub(super) fn attach(
    command: Command,
    metadata: &MetadataMap,
    level: impl FnOnce() -> FeatureLevel,
) -> Command {
    let Some(key) = metadata.get("idempotency-key") else { return command };
    let Some((source, document, None)) = command.as_stamp() else { return command };
    // Below level 3, each new key would use a stamp.
    if key.is_empty() || level() < FeatureLevel::THREE {
        return command;
    }
    let reference = DocumentRef::from_key(key.as_bytes());
    DocumentCommand::Stamp { source, document, reference }.into()
}
