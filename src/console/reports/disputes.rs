//! Count of the open disputes and the chargebacks, from the index of disputed payments.

use stampede_api::wire;
use stampede_domain::{Payment, ReversalKind, Rupiah};
use stampede_net::errors::Failure;
use stampede_proto::admin::Disputes;
use stampede_storage::RocksView;
use tokio::time::Instant;

use super::pacer::Pacer;
use crate::limits;

/// The sum of a payment's chargebacks that were not undone.
pub(super) fn charged_back(payment: &Payment) -> Rupiah {
    let chargebacks = payment.reversals.iter().filter(|it| it.kind == ReversalKind::Chargeback);
    chargebacks.map(|chargeback| chargeback.amount).fold(Rupiah::ZERO, Rupiah::plus)
}

/// Reads the index page by page, so that other reads get their turns in between.
pub(super) async fn summary(
    pacer: &Pacer,
    view: &RocksView,
    deadline: Instant,
) -> Result<Disputes, Failure> {
    let mut summary = Disputes::default();
    let mut oldest: Vec<Payment> = Vec::new();
    let mut next = Some(Vec::new());
    while let Some(from) = next {
        let view = view.clone();
        let read = move || view.disputed_payments_page(&from, limits::CONSOLE_PAYMENTS_SORTED_MAX);
        let page = pacer.read(deadline, read).await?;
        for payment in page.records {
            let taken = charged_back(&payment);
            summary.charged_back_payments += u64::from(taken > Rupiah::ZERO);
            summary.charged_back_idr = summary.charged_back_idr.saturating_add(wire::idr(taken));
            if payment.is_disputed() {
                summary.open_payments += 1;
                summary.open_idr = summary.open_idr.saturating_add(wire::idr(payment.amount));
                oldest.push(payment);
            }
        }
        oldest.sort_by_key(|payment| payment.recorded);
        oldest.truncate(limits::CONSOLE_DISPUTES_LISTED_MAX);
        next = page.next;
    }

    summary.oldest_open = oldest.iter().map(|payment| wire::payment(payment, None)).collect();
    Ok(summary)
}
