//! Commands that put stamps on documents, and that record the files sealed from those.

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
        DocumentCommand::Stamp { source: StampSource::Order(order), document, reference } => {
            from_order::decide(view, step, *order, *document, Some(*reference))
        }
        DocumentCommand::Stamp { source: StampSource::Account(account), document, reference } => {
            from_account::decide(view, step, account, *document, Some(*reference))
        }
        DocumentCommand::RecordSeal(sealed) => {
            record_seal::decide(view, step, *sealed, limits::SEALS_MAX)
        }
    }
}
