//! Conversion between domain types and the messages of `proto/stampede/storage/v1`, the format of
//! the disk and the Raft log.
//!
//! Most types list their fields once, and `stored.rs` derives both directions from the list. The
//! records that every sale writes have a direct writer instead (`fields.rs`).
//!
//! Decoding is strict, because only this module writes these bytes. A value that it never writes
//! yields [`StorageError::Corrupt`] with the field's name, and nothing is repaired. Protobuf does
//! not distinguish a missing number from 0. Such a number is rejected where 0 is never written
//! (amounts, quantities, capacities, limits, windows, expiry), and read as 0 where 0 is valid (the
//! first number of a series, counts, offsets, positions, timestamps). A missing string, id, message
//! or `oneof` is always rejected.
//!
//! Encoding is deterministic, because prost writes fields in the order of their numbers. The state
//! digest depends on this, and `tests/storage/golden.rs` freezes the bytes.
//!
//! Other modules validate the rest: the domain checks invariants across records, consensus checks
//! memberships, and the log decodes its own vote and its committed and purged positions.

#[macro_use]
mod stored;

mod access;
mod audit;
mod audit_outline;
mod books;
mod checksum;
mod clerk_record;
mod cluster;
mod command;
mod correction;
mod entry;
mod fields;
mod node_keys;
mod payment;
mod payout;
mod portal;
pub mod receipt;
mod record;
mod recovery;
mod refund;
mod refund_command;
mod reply;
mod series;
mod stamping;
mod totals;
mod values;

use std::fmt::Display;

pub(crate) use audit::{AuditBodyRef, Expired, decode_audit_entry, encode_audit_parts};
pub use audit::{decode_audit_link, decode_audit_record, encode_audit_record};
pub use audit_outline::AuditOutline;
pub(crate) use books::{decode_movement, decode_running_sum, encode_movement, encode_running_sum};
pub(crate) use checksum::decode_log_record;
pub use checksum::{entry_checksum, matches_checksum, payload_checksum};
pub use cluster::{
    command_from_proto as cluster_command_from_proto, command_to_proto as cluster_command_to_proto,
};
pub use command::{command_from_proto, command_to_proto};
pub(crate) use entry::{decode_commands, encode_commands};
pub use entry::{decode_entry, entry_to_proto};
pub(crate) use payment::decode_order_of_payment;
pub use record::{decode_meta, encode_meta, meta_to_proto};
pub(crate) use record::{decode_unpaid_order, meta_from_proto};
pub use reply::{reply_from_proto, reply_to_proto};
use stampede_domain::names::InvalidValue;
use stored::{Spread, Stored};

use super::StorageError;
use crate::limits;

/// The stored form of a record of the ledger.
pub trait Encoding: Sized {
    /// Appends the stored form to `bytes`.
    fn write(&self, bytes: &mut Vec<u8>);

    /// # Errors
    /// [`StorageError::Corrupt`] names the invalid field.
    fn decode(bytes: &[u8]) -> Result<Self, StorageError>;

    #[must_use]
    fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(limits::RECORD_BYTES_TYPICAL);
        self.write(&mut bytes);
        bytes
    }
}

fn append(bytes: &mut Vec<u8>, message: &impl prost::Message) {
    bytes.reserve(message.encoded_len());
    message.encode_raw(bytes);
}

/// Builds a [`StorageError::Corrupt`] for the record or file `what`.
pub fn corrupt(what: &str, cause: impl Display) -> StorageError {
    StorageError::Corrupt { what: what.to_owned(), cause: cause.to_string() }
}

fn message<M: prost::Message + Default>(what: &str, bytes: &[u8]) -> Result<M, StorageError> {
    M::decode(bytes).map_err(|error| corrupt(what, error))
}

/// Adds the field's name to a validation error.
fn checked<T>(what: &str, field: &str, value: Result<T, InvalidValue>) -> Result<T, StorageError> {
    value.map_err(|error| corrupt(what, format_args!("{field} {error}")))
}

fn required<T>(what: &str, field: &str, value: Option<T>) -> Result<T, StorageError> {
    value.ok_or_else(|| corrupt(what, format_args!("{field} is missing")))
}

fn fixed_bytes<const N: usize>(
    what: &str,
    field: &str,
    bytes: &[u8],
) -> Result<[u8; N], StorageError> {
    bytes.try_into().map_err(|_| {
        corrupt(what, format_args!("{field} must have {N} bytes, has {}", bytes.len()))
    })
}
