//! The header `Idempotency-Key` on a stamping without a reference.
//!
//! A node cannot refuse the header, as a sealer does: released clients may send it with every
//! request, and are correct if they repeat the same digest. So the key becomes a reference with
//! which the ledger refuses another digest, and still replays a known one.

use std::time::Duration;

use stampede_consensus::Consistency;
use stampede_domain::stamping::{DocumentCommand, DocumentRef};
use stampede_domain::{Command, FeatureLevel};
use tonic::metadata::MetadataMap;

use crate::errors::Failure;
use crate::handler::Handler;
use crate::ledger_node::LedgerNode;

/// Returns the command with the request's key as its reference, if it can take one.
pub(super) async fn attach<N: LedgerNode>(
    command: Command,
    metadata: &MetadataMap,
    handler: &Handler<N>,
    within: Duration,
) -> Result<Command, Failure> {
    let Some(key) = metadata.get("idempotency-key") else { return Ok(command) };
    let Some((source, document, None)) = command.as_stamp() else { return Ok(command) };
    if handler.node().may_have_missed(FeatureLevel::THREE) {
        handler.read(Consistency::Linearizable, within, |_| Ok(())).await?;
    }
    // Below level 3, each new key would use a stamp.
    if key.is_empty() || handler.node().level() < FeatureLevel::THREE {
        return Ok(command);
    }
    let reference = DocumentRef::from_key(key.as_bytes());
    Ok(DocumentCommand::Stamp { source, document, reference }.into())
}
