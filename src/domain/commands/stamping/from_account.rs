//! `StampDocument` from an account: puts its oldest unused stamp on a document. That is the next
//! stamp of the order that was issued first, among those that have one left.
//!
//! The account and the document identify the request. If any order of the account has stamped the
//! document, whether or not the request named the order, the reply is the earliest such stamp. A
//! used stamp is never voided, so that reply stays true. If the request has a reference, the
//! account and the reference identify it instead. A known reference with a different document is
//! refused.

use stampede_base::planted::RepeatBug;

use super::next_stamp::use_next_stamp;
use crate::commands::Step;
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::LedgerView;
use crate::names::{AccountId, DocumentDigest};
use crate::planted;
use crate::stamping::reference::stamping_key;
use crate::stamping::{DocumentRef, Stamping};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    account: &AccountId,
    document: DocumentDigest,
    reference: Option<DocumentRef>,
) -> Result<Decision, V::Error> {
    let outcome = |Stamping { order, series, number, .. }| Outcome::StampedFromAccount {
        order,
        series,
        number,
    };
    let key = reference.map_or(document, DocumentRef::index_key);
    let earlier = view.account_stamping(account, key)?;
    let earlier = earlier.filter(|_| !RepeatBug::StampFromAccountAgain.is_active());
    let earlier = earlier.filter(|earlier| !planted::ignores_reference(earlier.document, document));
    if let Some(earlier) = earlier {
        // After a restore, one reference can be on two documents: the caller reused it, and a
        // receipt then put the lost stamping back. So before refusing, look for a stamping with
        // both this reference and this document.
        let same = if earlier.document == document {
            Some(earlier)
        } else {
            view.account_stamping(account, stamping_key(document, reference))?
        };
        return Ok(match same.filter(|same| same.document == document) {
            Some(same) => Decision::replayed(same.place, outcome(same)),
            None => Decision::refused(
                step.place,
                Refusal::DocumentRefReused { field: "document_sha256" },
            ),
        });
    }
    let Some(order) = view.next_unused(account, None)? else {
        return Ok(Decision::refused(step.place, Refusal::BalanceExhausted));
    };
    Ok(match use_next_stamp(view, step, order, document, reference)? {
        Ok((stamping, changes)) => Decision::done(step.place, outcome(stamping), changes),
        Err(refusal) => Decision::refused(step.place, refusal),
    })
}
