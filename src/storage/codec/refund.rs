//! Encoding of refunds and void policies.

use stampede_domain::{PaymentName, Policy, PolicyTerms, Refund, RefundReason, Settlement};

use super::values::{paid, unless_default};
use super::{Spread, Stored, corrupt};
use crate::{StorageError, proto};

encoding!(Refund as proto::RefundRecord, "refund record");

stored! {
    Refund as proto::RefundRecord {
        reason,
        payment: PaymentName { gateway, payment_id },
        order: order_id,
        amount: amount_idr with paid,
        due,
        due_at: due_at_ms,
        settled,
        returned: returned_idr,
        payout with unless_default,
    }
}

stored_as_number! {
    RefundReason as proto::RefundReason {
        OrderUnknown,
        OrderCancelled,
        OrderVoided,
        AlreadyPaid,
        WrongAmount,
        NoStock,
        Void,
        SellerFault,
        ReversalUndone,
    }
}

stored! {
    Settlement as proto::Settlement {
        reference named "settled.reference",
        place named "settled.place",
        at: at_ms,
    }
}

encoding!(Policy as proto::PolicyRecord, "policy record");

stored! {
    Policy as proto::PolicyRecord { terms with Spread, set, set_at: set_at_ms }
}

impl Spread<proto::PolicyRecord> for PolicyTerms {
    fn spread(&self, record: &mut proto::PolicyRecord) {
        let proto::SetPolicy { version, void_refund_percent, void_window_ms } = self.store();
        *record = proto::PolicyRecord { version, void_refund_percent, void_window_ms, ..*record };
    }

    fn gather(record: &proto::PolicyRecord, what: &str) -> Result<Self, StorageError> {
        Self::new(record.version, record.void_refund_percent, record.void_window_ms)
            .map_err(|term| corrupt(what, term))
    }
}

impl Stored<proto::SetPolicy> for PolicyTerms {
    fn store(&self) -> proto::SetPolicy {
        proto::SetPolicy {
            version: self.version(),
            void_refund_percent: self.void_refund_percent().get(),
            void_window_ms: self.void_window_ms(),
        }
    }

    fn load(terms: &proto::SetPolicy, what: &str, _: &str) -> Result<Self, StorageError> {
        Self::new(terms.version, terms.void_refund_percent, terms.void_window_ms)
            .map_err(|term| corrupt(what, term))
    }
}
