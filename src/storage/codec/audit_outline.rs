//! Decoding of single commands of an audit record.
//!
//! A record has up to a thousand commands, and decoding them all costs far more than reading the
//! record. An outline only finds where each command lies. The messages below have the field numbers
//! of `AuditRecord`, `AuditedCommands` and `CommandBatch` in `storage.proto`.

use bytes::Bytes;
use prost::Message;
use prost::encoding::decode_key;
use stampede_domain::{Command, LedgerTime, Reply};

use super::audit::{Expired, expired_from_proto};
use super::{command_from_proto, corrupt, message, reply_from_proto};
use crate::StorageError;

const WHAT: &str = "audit record";

/// The fields of `Command` in `storage.proto` that hold an order, a payment, a stamping or a seal.
/// These make up most of the audit trail, and none names the reference of a transfer.
const FREQUENT_COMMANDS: [u32; 6] = [2, 3, 7, 17, 20, 21];

/// An audit record whose commands and replies are still encoded.
#[derive(Debug)]
pub struct AuditOutline {
    pub ledger_time: LedgerTime,
    commands: Vec<Bytes>,
    replies: Vec<Bytes>,
    expired: Vec<Bytes>,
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
    #[prost(bytes = "bytes", repeated, tag = "3")]
    expired: Vec<Bytes>,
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
            expired: body.expired,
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

    pub(crate) fn expired(&self) -> Result<Vec<Expired>, StorageError> {
        self.expired.iter().map(|bytes| expired_from_proto(&message(WHAT, bytes)?)).collect()
    }

    /// Decodes all commands but the [`FREQUENT_COMMANDS`], each with its reply.
    pub(crate) fn rare_commands(
        &self,
    ) -> impl Iterator<Item = Result<(Command, Reply), StorageError>> {
        (0_u32..)
            .zip(&self.commands)
            .filter(|(_, command)| !is_frequent(command))
            .filter_map(|(offset, _)| self.command(offset).transpose())
    }
}

/// A command's kind is its first field, also if it has a caller or a drill. Bytes that start in any
/// other way count as rare, so they are decoded in full.
fn is_frequent(mut command: &[u8]) -> bool {
    decode_key(&mut command).is_ok_and(|(field, _)| FREQUENT_COMMANDS.contains(&field))
}

#[cfg(test)]
mod tests {
    use stampede_domain::stamping::{DocumentRef, SealedFile, StampSource};
    use stampede_domain::{
        AccountId, Action, DocumentDigest, OrderId, Outcome, PaymentDetails, PaymentReport, Place,
        Quantity, Rupiah, SeriesCode, StampNumber,
    };

    use super::*;
    use crate::codec::values::payment_name;
    use crate::codec::{command_to_proto, decode_audit_record, reply_to_proto};
    use crate::proto;

    #[test]
    fn one_command_is_decoded_without_the_others() {
        let command = Command::new(Action::CancelOrder { order: OrderId::from_bytes([7; 16]) });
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

    /// Returns every form of the commands in [`FREQUENT_COMMANDS`].
    fn frequent_actions() -> Vec<Action> {
        let order = OrderId::from_bytes([7; 16]);
        let account = AccountId::new("ani").unwrap();
        let series = SeriesCode::new("AAA").unwrap();
        let quantity = Quantity::new(1).unwrap();
        let name = payment_name(WHAT, "xendit", "p-1").unwrap();
        let amount = Rupiah::from_idr(10_000);
        let details = PaymentDetails { fee: Rupiah::from_idr(1), ..PaymentDetails::default() };
        let document = DocumentDigest::from_bytes([1; 32]);
        let number = StampNumber::new(0).unwrap();
        let reference = DocumentRef::new("invoice-1").ok();
        let stamp = |source, reference| Action::StampDocument { source, document, reference };
        vec![
            Action::PlaceOrder { order, account: account.clone(), series, quantity },
            Action::RecordPayment(PaymentReport::new(name.clone(), order, amount)),
            Action::RecordPayment(PaymentReport { name, order, amount, details }),
            stamp(StampSource::Order(order), None),
            stamp(StampSource::Account(account.clone()), None),
            stamp(StampSource::Order(order), reference),
            stamp(StampSource::Account(account), reference),
            Action::RecordSeal(SealedFile { series, number, document, file: document }),
        ]
    }

    #[test]
    fn skipped_commands_have_no_reference_and_are_recognized_with_caller_and_drill() {
        let mut fields = Vec::new();
        for command in frequent_actions().into_iter().map(Command::new) {
            assert!(command.action.describe().reference.is_none(), "{command:?}");
            let plain = command_to_proto(&command);
            fields.push(decode_key(&mut plain.encode_to_vec().as_slice()).unwrap().0);

            let caller = Some(proto::Caller::default());
            let wrapped = proto::Command { caller, drill_id: 1, ..plain };
            assert!(is_frequent(&wrapped.encode_to_vec()), "{command:?}");
        }
        fields.dedup();
        assert_eq!(fields, FREQUENT_COMMANDS);
    }
}
