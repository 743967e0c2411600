//! Index of the payments that have an open dispute or a chargeback. A sale adds no entry.

use stampede_domain::{Payment, ReversalKind};

use crate::StorageError;
use crate::codec::{Encoding, corrupt};
use crate::keys::{self, Table};
use crate::ledger::PageBudget;
use crate::ledger::list::Page;
use crate::ledger::view::RocksView;

/// Returns the payment's key in the index, or `None` if the index does not list the payment.
pub(super) fn disputed_key(payment: &Payment) -> Option<Vec<u8>> {
    let is_charged_back = payment.reversals.iter().any(|it| it.kind == ReversalKind::Chargeback);
    (is_charged_back || payment.is_disputed()).then(|| keys::disputed_payment(&payment.name))
}

impl RocksView {
    /// Returns up to `size` payments that have an open dispute or a chargeback, by name. `from` is
    /// the `next` of the previous page, or empty for the first page.
    ///
    /// # Errors
    /// A record could not be read.
    pub fn disputed_payments_page(
        &self,
        from: &[u8],
        size: usize,
    ) -> Result<Page<Payment>, StorageError> {
        let table = Table::DisputedPayments;
        let all = (table.start().to_vec(), table.end().to_vec());
        self.page_within(PageBudget::untimed(), all, from, size, |key, _| {
            let payment_key = [&Table::Payments.start()[..], &key[1..]].concat();
            let payment = self.records().read(payment_key, Payment::decode)?;
            payment.ok_or_else(|| corrupt("index", "a dispute has no payment")).map(Some)
        })
    }
}
