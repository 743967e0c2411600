//! Planted bugs of the ledger's rules; see [`stampede_base::planted`].

use stampede_base::planted::{DocumentBug, ReadBackBug, local_time_ms};

use crate::decision::Decision;
use crate::{DocumentDigest, LedgerTime};

/// Bug 9: each node dates a payment by its own clock.
pub(crate) fn payment_time(now: LedgerTime) -> LedgerTime {
    local_time_ms().map_or(now, LedgerTime)
}

/// Bug 46: a known reference counts as new if it is on another document.
pub(crate) fn ignores_reference(known: DocumentDigest, document: DocumentDigest) -> bool {
    DocumentBug::IgnoreKnownReference.is_active() && known != document
}

/// Bug 56: the receipt of a seal is acknowledged, but changes nothing.
pub(crate) fn drop_seal(mut decision: Decision) -> Decision {
    if ReadBackBug::IgnoreSealReceipts.is_active() {
        decision.changes.clear();
    }
    decision
}
