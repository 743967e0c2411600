//! The operator's last step of an upgrade from release 0.3.0 (`docs/operate/upgrade.md`).
//!
//! That release cannot look up the payment of a Xendit payment request, so it leaves the refund to
//! a clerk. The operator hands each such refund back to the new leader, which must then pay it.

use anyhow::{Context, ensure};
use stampede_chaos_history::{PaymentName, Purpose, RefundStep, Request};
use stampede_chaos_proto::admin::refund_command::Retry;
use stampede_chaos_proto::v1::Refund;
use stampede_chaos_util::slowdown::Deadline;
use tokio::time::{sleep, timeout};

use super::RefundProvider;
use crate::charge::QR_PAYMENT_PREFIX;
use crate::incidents::UNARY;
use crate::limits;

impl RefundProvider {
    /// Retries each refund once, so V30 still reports one that the new leader cannot confirm.
    pub(super) async fn retry_unconfirmed_payment_requests(&self) -> anyhow::Result<()> {
        let deadline = Deadline::after(self.terms.stall_max.get());
        let unpaid = loop {
            if let Some(unpaid) = self.portal.unpaid().await {
                break unpaid;
            }
            ensure!(!deadline.has_passed(), "no node listed the refunds within refunds.stall_max");
            sleep(limits::REFUND_INTERVAL).await;
        };
        for payment in unpaid.into_iter().filter_map(payment_to_retry) {
            let retry = Request::refund_step(&payment, RefundStep::Retry(Retry {}));
            let call = self.workload.insist(Purpose::Traffic, retry, UNARY);
            let response = timeout(self.terms.stall_max.get(), call).await;
            response.context("no node took the retry of a refund within refunds.stall_max")??;
        }
        Ok(())
    }
}

fn payment_to_retry(refund: Refund) -> Option<PaymentName> {
    let payment = refund.payment?;
    if refund.obstacle != "not_confirmed" || !payment.payment_id.starts_with(QR_PAYMENT_PREFIX) {
        return None;
    }
    Some(PaymentName { gateway: payment.gateway.into(), payment_id: payment.payment_id.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_retried(payment_id: &str, obstacle: &str) -> bool {
        let mut refund = Refund { obstacle: obstacle.to_owned(), ..Refund::default() };
        refund.payment.get_or_insert_default().payment_id = payment_id.to_owned();
        payment_to_retry(refund).is_some()
    }

    #[test]
    fn only_an_unconfirmed_payment_request_is_retried() {
        assert!(is_retried("qrpy_207-1", "not_confirmed"));
        assert!(!is_retried("qrpy_207-1", "books_differ"));
        assert!(!is_retried("py-207-1", "not_confirmed"));
    }
}
