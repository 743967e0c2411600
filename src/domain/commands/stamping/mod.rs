//! Commands that put stamps on documents, and that record the files sealed from stamped documents.

mod from_account;
mod from_order;
mod next_stamp;
pub(super) mod record_seal;

use super::Step;
use crate::decision::Decision;
use crate::ledger::LedgerView;
use crate::names::DocumentDigest;
use crate::stamping::{DocumentRef, StampSource};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    source: &StampSource,
    document: DocumentDigest,
    reference: Option<DocumentRef>,
) -> Result<Decision, V::Error> {
    let stamp = |reference| match source {
        StampSource::Order(order) => from_order::decide(view, step, *order, document, reference),
        StampSource::Account(account) => {
            from_account::decide(view, step, account, document, reference)
        }
    };

    // A client may send a new `Idempotency-Key` with each retry. So look for a stamping of the same
    // document first, or each retry would use another stamp.
    let is_from_key = reference.as_ref().is_some_and(DocumentRef::is_from_key);
    if is_from_key && step.rules.prefers_digest_to_idempotency_key() {
        let by_digest = stamp(None)?;
        if by_digest.reply.replayed {
            return Ok(by_digest);
        }
    }
    stamp(reference)
}
