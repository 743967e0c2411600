//! Encoding of audit records. The hash chain is computed over these bytes.

use bytes::Bytes;
use prost::Message;
use stampede_domain::cluster::ClusterOutcome;
use stampede_domain::{LedgerTime, OrderId, Reply};

use super::cluster::{outcome_from_proto, outcome_to_proto};
use super::fields::Fields;
use super::reply::write_reply;
use super::{Stored, corrupt, fixed_bytes, message, reply_from_proto, required};
use crate::audit_record::{AuditBody, AuditHash, AuditRecord, AuditedCommand};
use crate::proto::audit_record::Body;
use crate::{CommandBatch, CommittedEntry, EntryBody, LogPosition, StorageError, limits, proto};

const WHAT: &str = "audit record";

/// The offset of an `ExpireOrders` command, and the orders that it expired.
pub(crate) type Expired = (u32, Vec<OrderId>);

/// A borrowed form of [`AuditBody`], for encoding without copies.
pub(crate) enum AuditBodyRef<'a> {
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

pub(crate) fn encode_audit_parts(
    position: LogPosition,
    previous: AuditHash,
    ledger_time: LedgerTime,
    body: AuditBodyRef<'_>,
) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(limits::RECORD_BYTES_TYPICAL);
    let mut record = Fields(&mut bytes);
    record.message(1, &position);
    record.bytes(2, previous.as_bytes());
    record.number(3, ledger_time.0);
    match body {
        AuditBodyRef::Blank => record.message(4, &proto::Blank {}),
        AuditBodyRef::Commands { batch, replies, expired, cluster } => {
            record.nested(5, |audited| {
                // A reply is usually shorter than its command.
                audited.0.reserve(2 * batch.encoded().len());
                audited.bytes(1, batch.encoded());
                replies.into_iter().for_each(|reply| write_reply(audited, 2, reply));
                expired
                    .into_iter()
                    .for_each(|expired| audited.message(3, &expired_to_proto(expired)));
                if let Some(outcome) = cluster {
                    audited.message(4, &outcome_to_proto(outcome));
                }
            })
        }
        AuditBodyRef::Membership(membership) => record.message(6, membership),
    }
    bytes
}

#[must_use]
pub fn encode_audit_record(record: &AuditRecord) -> Vec<u8> {
    let body = match &record.body {
        AuditBody::Blank => AuditBodyRef::Blank,
        AuditBody::Commands { batch, commands, cluster } => {
            let expired =
                (0..).zip(commands).map(|(offset, audited)| (offset, audited.expired.as_slice()));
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
    Ok((
        required(WHAT, "position", link.position)?,
        AuditHash(fixed_bytes(WHAT, "previous", &link.previous)?),
    ))
}

/// The fields of an `AuditRecord` that hold an entry with commands.
#[derive(Message)]
struct EntryFields {
    #[prost(message, optional, tag = "1")]
    position: Option<LogPosition>,
    #[prost(message, optional, tag = "5")]
    commands: Option<CommandFields>,
}

#[derive(Message)]
struct CommandFields {
    #[prost(bytes = "bytes", tag = "1")]
    batch: Bytes,
}

/// Decodes the log entry that produced a record, and skips the replies.
pub(crate) fn decode_audit_entry(bytes: &[u8]) -> Result<CommittedEntry, StorageError> {
    let EntryFields { position: Some(position), commands: Some(commands) } = message(WHAT, bytes)?
    else {
        return Ok(decode_audit_record(bytes)?.entry());
    };
    let body = EntryBody::Commands(CommandBatch::decode(commands.batch)?);
    Ok(CommittedEntry { position, body })
}

fn expired_to_proto((offset, orders): (u32, &[OrderId])) -> proto::Expired {
    proto::Expired { offset, order_ids: orders.iter().map(Stored::store).collect() }
}

pub(super) fn expired_from_proto(expired: &proto::Expired) -> Result<Expired, StorageError> {
    Ok((expired.offset, Stored::load(&expired.order_ids, WHAT, "order_id")?))
}

/// Checks that every command has one reply, and that every list of expired orders refers to a
/// command.
fn audited_commands(audited: proto::AuditedCommands) -> Result<AuditBody, StorageError> {
    let batch = CommandBatch::decode(audited.batch)?;
    let asked = batch.commands.len();
    let answered = audited.replies.len();
    if asked != answered {
        return Err(corrupt(WHAT, format_args!("has {answered} replies to {asked} commands")));
    }
    let with_reply = |(command, reply): (&_, &_)| {
        Ok(AuditedCommand {
            command: Clone::clone(command),
            reply: reply_from_proto(reply)?,
            expired: Vec::new(),
        })
    };
    let mut commands: Vec<AuditedCommand> = batch
        .commands
        .iter()
        .zip(&audited.replies)
        .map(with_reply)
        .collect::<Result<_, StorageError>>()?;
    for expired in &audited.expired {
        let (offset, orders) = expired_from_proto(expired)?;
        let command = commands
            .get_mut(offset as usize)
            .ok_or_else(|| corrupt(WHAT, format_args!("has no command {offset} to expire")))?;
        command.expired = orders;
    }
    let cluster = audited.cluster.map(outcome_from_proto).transpose()?;
    if batch.cluster.is_some() != cluster.is_some() {
        return Err(corrupt(
            WHAT,
            "has a cluster command without an outcome, or an outcome without a command",
        ));
    }
    Ok(AuditBody::Commands { batch, commands, cluster })
}
