//! Encoding of clerk records: an approval, and corrected entries.

use stampede_domain::PaymentName;
use stampede_domain::payment::clerk_record::{ClerkRecord, CorrectedEntry, EntryContent};
use stampede_domain::refund::approval::{Approval, ManualEntry};

use super::values::paid;
use super::{Spread, Stored};
use crate::proto::manual_entry::Entry;
use crate::{StorageError, proto};

encoding!(ClerkRecord as proto::ApprovalRecord, "clerk record");

stored! {
    ClerkRecord as proto::ApprovalRecord {
        payment: PaymentName { gateway, payment_id },
        approval with Spread,
        corrected,
    }
}

impl Spread<proto::ApprovalRecord> for Option<Approval> {
    fn spread(&self, record: &mut proto::ApprovalRecord) {
        let Some(Approval { entry, by, place, at }) = self else { return };
        record.entry = Some(entry.store());
        record.by = by.store();
        record.place = place.store();
        record.at_ms = at.store();
    }

    fn gather(record: &proto::ApprovalRecord, what: &str) -> Result<Self, StorageError> {
        let Some(entry) = load!(what, record.entry)? else { return Ok(None) };
        Ok(Some(Approval {
            entry,
            by: load!(what, record.by)?,
            place: load!(what, record.place)?,
            at: load!(what, record.at_ms)?,
        }))
    }
}

stored_in_message!(ManualEntry as proto::ManualEntry { entry }, "approved entry");

stored_variants! {
    ManualEntry as Entry {
        Payment { order: order_id, amount: amount_idr with paid },
        Settlement { amount: amount_idr with paid, reference },
        Correction(entry),
        Reversal { reference, kind: is_chargeback, amount },
        FailedTransfer(reference),
        AbandonedAttempt(number),
    }
}

stored! {
    CorrectedEntry as proto::CorrectedEntry {
        content with Spread,
        entry,
        payment_id,
        aliases,
    }
}

/// Only a settlement has a reference.
impl Spread<proto::CorrectedEntry> for EntryContent {
    fn spread(&self, entry: &mut proto::CorrectedEntry) {
        match self {
            Self::Payment { order, amount, fee } => {
                entry.amount_idr = amount.store();
                entry.order_id = order.store();
                entry.fee_idr = fee.store();
            }
            Self::Settlement { amount, reference } => {
                entry.amount_idr = amount.store();
                entry.reference = reference.store();
            }
        }
    }

    fn gather(entry: &proto::CorrectedEntry, what: &str) -> Result<Self, StorageError> {
        let amount = paid::load(&entry.amount_idr, what, "amount_idr")?;
        Ok(match load!(what, entry.reference)? {
            Some(reference) => Self::Settlement { amount, reference },
            None => Self::Payment {
                order: load!(what, entry.order_id)?,
                amount,
                fee: load!(what, entry.fee_idr)?,
            },
        })
    }
}
