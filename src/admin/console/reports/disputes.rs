//! Incremental count of the open disputes and the chargebacks.
//!
//! The count reads the index of disputed payments once. It also follows the audit trail, and reads
//! a payment again whenever a command may have changed it. Each read replaces what was known of
//! that payment, so it does not matter whether the scan or the trail reaches a payment first.

use std::collections::BTreeMap;

use stampede_domain::{LedgerView as _, Outcome, Payment, PaymentName, ReversalKind, Rupiah};
use stampede_proto::admin::Disputes;
use stampede_storage::{RocksView, StorageError};
use stampede_transport::wire;

use super::trail::Executed;
use crate::limits;

pub(super) struct DisputeCount {
    /// The key at which the scan of the index continues, or `None` once the scan has ended.
    scan: Option<Vec<u8>>,
    open: BTreeMap<PaymentName, Payment>,
    charged_back: BTreeMap<PaymentName, Rupiah>,
}

/// The sum of a payment's chargebacks that were not undone.
pub(super) fn charged_back(payment: &Payment) -> Rupiah {
    let chargebacks = payment.reversals.iter().filter(|it| it.kind == ReversalKind::Chargeback);
    chargebacks.map(|chargeback| chargeback.amount).fold(Rupiah::ZERO, Rupiah::plus)
}

impl DisputeCount {
    pub(super) fn new() -> Self {
        Self { scan: Some(Vec::new()), open: BTreeMap::new(), charged_back: BTreeMap::new() }
    }

    /// Reads up to `work` more disputed payments, and returns whether all have been read.
    pub(super) fn scan(&mut self, view: &RocksView, work: usize) -> Result<bool, StorageError> {
        let Some(from) = &self.scan else { return Ok(true) };
        let page = view.disputed_payments_page(from, work)?;
        for payment in page.records {
            self.replace(payment);
        }
        self.scan = page.next;
        Ok(self.scan.is_none())
    }

    pub(super) fn follow(
        &mut self,
        view: &RocksView,
        command: &Executed<'_>,
    ) -> Result<(), StorageError> {
        let payment = if let Outcome::EntryCorrected(correction) = command.outcome {
            // Forget the payment first, because the correction may have removed it from the ledger.
            // A removed payment cannot be read again, so its dispute would otherwise stay in the
            // count.
            self.forget(&correction.payment);
            view.payment(&correction.payment)?
        } else {
            command.affected_payment(view)?
        };
        if let Some(payment) = payment {
            self.replace(payment);
        }
        Ok(())
    }

    fn forget(&mut self, name: &PaymentName) {
        self.open.remove(name);
        self.charged_back.remove(name);
    }

    fn replace(&mut self, payment: Payment) {
        self.forget(&payment.name);
        let taken = charged_back(&payment);
        if taken > Rupiah::ZERO {
            self.charged_back.insert(payment.name.clone(), taken);
        }
        if payment.is_disputed() {
            self.open.insert(payment.name.clone(), payment);
        }
    }

    pub(super) fn summary(&self) -> Disputes {
        let mut open: Vec<&Payment> = self.open.values().collect();
        open.sort_by_key(|payment| payment.recorded);
        let disputed = open.iter().map(|payment| payment.amount).fold(Rupiah::ZERO, Rupiah::plus);
        let taken = self.charged_back.values().copied().fold(Rupiah::ZERO, Rupiah::plus);
        let oldest = open.iter().take(limits::CONSOLE_DISPUTES_LISTED_MAX);
        Disputes {
            open_payments: open.len() as u64,
            open_idr: wire::idr(disputed),
            oldest_open: oldest.map(|payment| wire::payment(payment, None)).collect(),
            charged_back_payments: self.charged_back.len() as u64,
            charged_back_idr: wire::idr(taken),
        }
    }
}
