//! Encoding of audit records. The hash chain is computed over these bytes.

use prost::Message;

use super::cluster::{outcome_from_proto, outcome_to_proto};
use super::{corrupt, fixed_bytes, message, order_id, order_id_bytes, reply_from_proto, reply_to_proto, required};
use crate::domain::{LedgerTime, OrderId, Reply};
use crate::proto::storage as proto;
use crate::proto::storage::audit_record::Body;
use crate::storage::audit_record::{AuditBody, AuditHash, AuditRecord, AuditedCommand};
use crate::storage::cluster::ClusterOutcome;
use crate::storage::{CommandBatch, LogPosition, StorageError};

const WHAT: &str = "audit record";

/// A borrowed form of [`AuditBody`], for encoding without copies.
pub(in crate::storage) enum AuditBodyRef<'a> {
    Blank,
    /// The batch's bytes are stored unchanged. `expired` has the offset of each `ExpireOrders` and
    /// the orders that it expired.
    Commands {
        batch: &'a CommandBatch,
        replies: Vec<&'a Reply>,
        expired: Vec<(u32, &'a [OrderId])>,
        cluster: Option<ClusterOutcome>,
    },
    Membership(&'a proto::Membership),
}

pub(in crate::storage) fn encode_audit_parts(
    position: LogPosition,
    previous: AuditHash,
    ledger_time: LedgerTime,
    body: AuditBodyRef<'_>,
) -> Vec<u8> {
    let body = match body {
        AuditBodyRef::Blank => Body::Blank(proto::Blank {}),
        AuditBodyRef::Commands { batch, replies, expired, cluster } => Body::Commands(proto::AuditedCommands {
            batch: batch.encoded().clone(),
            replies: replies.into_iter().map(reply_to_proto).collect(),
            expired: expired.into_iter().map(expired_to_proto).collect(),
            cluster: cluster.map(outcome_to_proto),
        }),
        AuditBodyRef::Membership(membership) => Body::Membership(membership.clone()),
    };
    let record = proto::AuditRecord {
        position: Some(position),
        previous: bytes::Bytes::copy_from_slice(previous.as_bytes()),
        ledger_time_ms: ledger_time.0,
        body: Some(body),
    };
    record.encode_to_vec()
}

#[must_use]
pub fn encode_audit_record(record: &AuditRecord) -> Vec<u8> {
    let body = match &record.body {
        AuditBody::Blank => AuditBodyRef::Blank,
        AuditBody::Commands { batch, commands, cluster } => {
            let expired = (0..).zip(commands).map(|(offset, audited)| (offset, audited.expired.as_slice()));
            AuditBodyRef::Commands {
                batch,
                replies: commands.iter().map(|audited| &audited.reply).collect(),
                expired: expired.filter(|(_, orders)| !orders.is_empty()).collect(),
                cluster: *cluster,
            }
        }
        AuditBody::Membership(membership) => AuditBodyRef::Membership(membership),
    };
    encode_audit_parts(record.position, record.previous, record.ledger_time, body)
}

/// # Errors
/// [`StorageError::Corrupt`] names the invalid field.
pub fn decode_audit_record(bytes: &[u8]) -> Result<AuditRecord, StorageError> {
    let record: proto::AuditRecord = message(WHAT, bytes)?;
    let body = match required(WHAT, "body", record.body)? {
        Body::Blank(proto::Blank {}) => AuditBody::Blank,
        Body::Commands(audited) => audited_commands(audited)?,
        Body::Membership(membership) => AuditBody::Membership(membership),
    };
    Ok(AuditRecord {
        position: required(WHAT, "position", record.position)?,
        previous: AuditHash(fixed_bytes(WHAT, "previous", &record.previous)?),
        ledger_time: LedgerTime(record.ledger_time_ms),
        body,
    })
}

/// Decodes only the position and the previous hash of a record.
///
/// # Errors
/// As [`decode_audit_record`].
pub fn decode_audit_link(bytes: &[u8]) -> Result<(LogPosition, AuditHash), StorageError> {
    let link: proto::AuditLink = message(WHAT, bytes)?;
    Ok((required(WHAT, "position", link.position)?, AuditHash(fixed_bytes(WHAT, "previous", &link.previous)?)))
}

fn expired_to_proto((offset, orders): (u32, &[OrderId])) -> proto::Expired {
    proto::Expired { offset, order_ids: orders.iter().map(|id| order_id_bytes(*id)).collect() }
}

/// Checks that every command has one reply, and that every list of expired orders refers to a
/// command.
fn audited_commands(audited: proto::AuditedCommands) -> Result<AuditBody, StorageError> {
    let batch = CommandBatch::decode(audited.batch)?;
    let (asked, answered) = (batch.commands.len(), audited.replies.len());
    if asked != answered {
        return Err(corrupt(WHAT, format_args!("has {answered} replies to {asked} commands")));
    }
    let with_reply = |(command, reply): (&_, &_)| {
        Ok(AuditedCommand { command: Clone::clone(command), reply: reply_from_proto(reply)?, expired: Vec::new() })
    };
    let mut commands: Vec<AuditedCommand> =
        batch.commands.iter().zip(&audited.replies).map(with_reply).collect::<Result<_, StorageError>>()?;
    for expired in &audited.expired {
        let orders = expired.order_ids.iter().map(|id| order_id(WHAT, id)).collect::<Result<_, _>>()?;
        let command = commands.get_mut(expired.offset as usize);
        let command = command.ok_or_else(|| corrupt(WHAT, format_args!("has no command {} to expire", expired.offset)))?;
        command.expired = orders;
    }
    let cluster = audited.cluster.map(outcome_from_proto).transpose()?;
    if batch.cluster.is_some() != cluster.is_some() {
        return Err(corrupt(WHAT, "has a cluster command without an outcome, or an outcome without a command"));
    }
    Ok(AuditBody::Commands { batch, commands, cluster })
}
