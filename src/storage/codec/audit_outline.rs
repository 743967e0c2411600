//! Decoding of single commands of an audit record.
//!
//! A record has up to a thousand commands, and decoding them all costs far more than reading the
//! record. An outline only finds where each command lies. The messages below have the field numbers
//! of `AuditRecord`, `AuditedCommands` and `CommandBatch` in `storage.proto`.

use bytes::Bytes;
use prost::Message;
use stampede_domain::{Command, LedgerTime, Reply};

use super::{command_from_proto, corrupt, message, reply_from_proto};
use crate::StorageError;

const WHAT: &str = "audit record";

/// An audit record whose commands and replies are still encoded.
#[derive(Debug)]
pub struct AuditOutline {
    pub ledger_time: LedgerTime,
    commands: Vec<Bytes>,
    replies: Vec<Bytes>,
}

#[derive(Message)]
struct RecordFields {
    #[prost(uint64, tag = "3")]
    ledger_time_ms: u64,
    #[prost(message, optional, tag = "5")]
    body: Option<BodyFields>,
}

#[derive(Message)]
struct BodyFields {
    #[prost(message, optional, tag = "1")]
    batch: Option<BatchFields>,
    #[prost(bytes = "bytes", repeated, tag = "2")]
    replies: Vec<Bytes>,
}

#[derive(Message)]
struct BatchFields {
    #[prost(bytes = "bytes", repeated, tag = "2")]
    commands: Vec<Bytes>,
}

impl AuditOutline {
    /// # Errors
    /// [`StorageError::Corrupt`] if the bytes are not a record.
    pub fn decode(bytes: Vec<u8>) -> Result<Self, StorageError> {
        // The parts of a `Bytes` share its memory, so no command is copied.
        let record =
            RecordFields::decode(Bytes::from(bytes)).map_err(|error| corrupt(WHAT, error))?;
        let body = record.body.unwrap_or_default();
        Ok(Self {
            ledger_time: LedgerTime(record.ledger_time_ms),
            commands: body.batch.unwrap_or_default().commands,
            replies: body.replies,
        })
    }

    #[must_use]
    pub fn command_count(&self) -> usize {
        self.commands.len()
    }

    /// Decodes the command at `offset` and its reply. Returns `None` if the record has fewer
    /// commands.
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] names the invalid field.
    pub fn command(&self, offset: u32) -> Result<Option<(Command, Reply)>, StorageError> {
        let Some(command) = self.commands.get(offset as usize) else { return Ok(None) };
        let Some(reply) = self.replies.get(offset as usize) else {
            return Err(corrupt(WHAT, format_args!("has no reply to command {offset}")));
        };
        let command = command_from_proto(&message(WHAT, command)?)?;
        let reply = reply_from_proto(&message(WHAT, reply)?)?;
        Ok(Some((command, reply)))
    }
}

#[cfg(test)]
mod tests {
    use stampede_domain::{OrderId, Outcome, Place};

    use super::*;
    use crate::codec::{command_to_proto, decode_audit_record, reply_to_proto};
    use crate::proto;

    #[test]
    fn one_command_is_decoded_without_the_others() {
        let command = Command::CancelOrder { order: OrderId::from_bytes([7; 16]) };
        let place = Place { log_index: 9, offset: 1 };
        let reply = Reply { place, replayed: false, outcome: Outcome::OrderCancelled };
        // An empty command is invalid, so decoding it fails.
        let commands = vec![proto::Command::default(), command_to_proto(&command)];
        let batch = proto::CommandBatch { commands, ..Default::default() };
        let body = proto::AuditedCommands {
            batch: batch.encode_to_vec().into(),
            replies: vec![reply_to_proto(&reply); 2],
            ..Default::default()
        };
        let body = Some(proto::audit_record::Body::Commands(body));
        let record = proto::AuditRecord { ledger_time_ms: 5, body, ..Default::default() };
        assert!(decode_audit_record(&record.encode_to_vec()).is_err());

        let outline = AuditOutline::decode(record.encode_to_vec()).unwrap();
        assert_eq!(outline.ledger_time, LedgerTime(5));
        assert!(outline.command(0).is_err());
        assert_eq!(outline.command(1), Ok(Some((command, reply))));
        assert_eq!(outline.command(2), Ok(None));
    }
}
