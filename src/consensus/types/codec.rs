//! Protobuf decoding of commands and replies from peers: the `storage` codec, with errors that name
//! the part of the message.

use bytes::Bytes;
use stampede_domain::{Command, Reply};
use stampede_storage::{CommandBatch, codec, proto as wire};

/// A message that no correct node could have sent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{what}: {cause}")]
pub(crate) struct WireError {
    what: &'static str,
    cause: String,
}

impl WireError {
    pub(crate) fn new(what: &'static str, cause: impl ToString) -> Self {
        Self { what, cause: cause.to_string() }
    }

    pub(crate) fn missing(what: &'static str) -> Self {
        Self::new(what, "missing")
    }
}

/// Adds the field name to a validation error.
fn checked<T, E: ToString>(what: &'static str, value: Result<T, E>) -> Result<T, WireError> {
    value.map_err(|cause| WireError::new(what, cause))
}

pub(crate) fn decode_batch(bytes: &Bytes) -> Result<CommandBatch, WireError> {
    checked("command batch", CommandBatch::decode(bytes.clone()))
}

pub(crate) fn commands_from_wire(commands: Vec<wire::Command>) -> Result<Vec<Command>, WireError> {
    commands.iter().map(|command| checked("command", codec::command_from_proto(command))).collect()
}

pub(crate) fn replies_from_wire(replies: &[wire::Reply]) -> Result<Vec<Reply>, WireError> {
    replies.iter().map(|reply| checked("reply", codec::reply_from_proto(reply))).collect()
}
