//! Count of the open disputes and the chargebacks, from the index of disputed payments.

use stampede_domain::{Payment, ReversalKind, Rupiah};
use stampede_proto::admin::Disputes;
use stampede_storage::{RocksView, StorageError};
use stampede_transport::wire;

use crate::limits;

/// The sum of a payment's chargebacks that were not undone.
pub(super) fn charged_back(payment: &Payment) -> Rupiah {
    let chargebacks = payment.reversals.iter().filter(|it| it.kind == ReversalKind::Chargeback);
    chargebacks.map(|chargeback| chargeback.amount).fold(Rupiah::ZERO, Rupiah::plus)
}

pub(super) fn summary(view: &RocksView) -> Result<Disputes, StorageError> {
    let mut open: Vec<Payment> = Vec::new();
    let mut taken: Vec<Rupiah> = Vec::new();
    let mut next = Some(Vec::new());
    while let Some(from) = next {
        let page = view.disputed_payments_page(&from, limits::CONSOLE_PAYMENTS_SORTED_MAX)?;
        taken.extend(page.records.iter().map(charged_back).filter(|sum| *sum > Rupiah::ZERO));
        open.extend(page.records.into_iter().filter(Payment::is_disputed));
        next = page.next;
    }

    open.sort_by_key(|payment| payment.recorded);
    let disputed = open.iter().map(|payment| payment.amount).fold(Rupiah::ZERO, Rupiah::plus);
    let oldest = open.iter().take(limits::CONSOLE_DISPUTES_LISTED_MAX);
    Ok(Disputes {
        open_payments: open.len() as u64,
        open_idr: wire::idr(disputed),
        oldest_open: oldest.map(|payment| wire::payment(payment, None)).collect(),
        charged_back_payments: taken.len() as u64,
        charged_back_idr: wire::idr(taken.into_iter().fold(Rupiah::ZERO, Rupiah::plus)),
    })
}
