//! Index of the commands that name the reference of a transfer or a dispute. A sale adds no entry.
//!
//! It derives from the audit trail, because a correction removes a reference from the records. It
//! lists only commands that took effect in the real ledger, and ignores letter case.

use stampede_domain::{Command, Reply};

use crate::keys;

/// Returns the command's key in the index, or `None` if the index does not list the command.
pub(in crate::ledger) fn reference_key(command: &Command, reply: &Reply) -> Option<Vec<u8>> {
    let reference = command.action.describe().reference?;
    command.event(reply, None).map(|_| keys::reference(reference, reply.place))
}
