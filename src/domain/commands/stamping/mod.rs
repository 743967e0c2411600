//! Commands that put stamps on documents, and that record the files sealed from stamped documents.

pub(super) mod from_account;
pub(super) mod from_order;
mod next_stamp;
pub(super) mod record_seal;

use super::Step;
use crate::decision::Decision;
use crate::ledger::LedgerView;
use crate::limits;
use crate::stamping::{DocumentCommand, StampSource};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    command: &DocumentCommand,
) -> Result<Decision, V::Error> {
    match command {
        DocumentCommand::Stamp { source, document, reference } => {
            let stamp = |reference| match source {
                StampSource::Order(order) => {
                    from_order::decide(view, step, *order, *document, reference)
                }
                StampSource::Account(account) => {
                    from_account::decide(view, step, account, *document, reference)
                }
            };
            // A client may send a new `Idempotency-Key` with each retry. So look for a stamping of
            // the same document first, or each retry would use another stamp.
            if step.rules.prefers_digest_to_idempotency_key() && reference.is_from_key() {
                let by_digest = stamp(None)?;
                if by_digest.reply.replayed {
                    return Ok(by_digest);
                }
            }
            stamp(Some(*reference))
        }
        DocumentCommand::RecordSeal(sealed) => {
            record_seal::decide(view, step, *sealed, limits::SEALS_MAX)
        }
    }
}
