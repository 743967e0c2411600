//! Encoding of log entries. An entry embeds its commands as opaque bytes, so the log and the peers
//! pass them on without decoding them.

use bytes::Bytes;
use prost::Message;
use stampede_domain::cluster::ClusterCommand;
use stampede_domain::{Command, LedgerTime, limits};

use super::cluster::{
    command_from_proto as command_from_cluster_proto, command_to_proto as command_to_cluster_proto,
};
use super::{command_from_proto, command_to_proto, corrupt, message, required};
use crate::proto::log_entry::Payload;
use crate::{CommandBatch, CommittedEntry, EntryBody, LogPosition, StorageError, proto};

/// Encodes the contents of a [`CommandBatch`].
pub(crate) fn encode_commands(
    proposed_at: LedgerTime,
    commands: &[Command],
    cluster: Option<&ClusterCommand>,
) -> Bytes {
    let commands = commands.iter().map(command_to_proto).collect();
    let cluster = cluster.map(command_to_cluster_proto);
    proto::CommandBatch { proposed_at_ms: proposed_at.0, commands, cluster }.encode_to_vec().into()
}

/// # Errors
/// [`StorageError::Corrupt`] if the bytes are not a batch, a command violates a limit, or the batch
/// has too many commands.
pub(crate) fn decode_commands(
    bytes: &[u8],
) -> Result<(LedgerTime, Vec<Command>, Option<ClusterCommand>), StorageError> {
    let batch: proto::CommandBatch = message("command batch", bytes)?;
    if batch.commands.len() > limits::BATCH_COMMANDS_MAX {
        let cause = format_args!(
            "has {} commands, the limit is {}",
            batch.commands.len(),
            limits::BATCH_COMMANDS_MAX
        );
        return Err(corrupt("command batch", cause));
    }
    if batch.cluster.is_some() && !batch.commands.is_empty() {
        return Err(corrupt("command batch", "has both a cluster command and ledger commands"));
    }
    let commands =
        batch.commands.iter().map(command_from_proto).collect::<Result<Vec<Command>, _>>()?;
    let cluster = batch.cluster.map(command_from_cluster_proto).transpose()?;
    Ok((LedgerTime(batch.proposed_at_ms), commands, cluster))
}

/// Converts an entry to its stored message, without a checksum. Consensus adds the checksum.
#[must_use]
pub fn entry_to_proto(position: LogPosition, body: &EntryBody) -> proto::LogEntry {
    let payload = match body {
        EntryBody::Blank => Payload::Blank(proto::Blank {}),
        EntryBody::Commands(batch) => Payload::Commands(batch.encoded().clone()),
        EntryBody::Membership(membership) => Payload::Membership(membership.clone()),
    };
    proto::LogEntry { position: Some(position), payload: Some(payload), checksum: None }
}

/// # Errors
/// [`StorageError::Corrupt`] if a field is missing or the payload is not a valid command batch.
pub(crate) fn entry_from_proto(entry: proto::LogEntry) -> Result<CommittedEntry, StorageError> {
    let position = required("log entry", "position", entry.position)?;
    let body = match required("log entry", "payload", entry.payload)? {
        Payload::Blank(proto::Blank {}) => EntryBody::Blank,
        Payload::Commands(bytes) => EntryBody::Commands(CommandBatch::decode(bytes)?),
        Payload::Membership(membership) => EntryBody::Membership(membership),
    };
    Ok(CommittedEntry { position, body })
}

/// # Errors
/// As [`entry_from_proto`].
pub fn decode_entry(bytes: &[u8]) -> Result<CommittedEntry, StorageError> {
    entry_from_proto(message("log entry", bytes)?)
}
