//! The operator, who turns automatic refunds on and lifts their daily cap.

use anyhow::bail;
use stampede_chaos_client::limits::{FORM_DEADLINE, STATUS_INTERVAL};
use stampede_chaos_history::{HistoryClosed, Outcome, Purpose, Request};
use stampede_chaos_proto::admin::RefundPolicy;
use stampede_chaos_proto::v1::Refund;
use stampede_chaos_scenario::Mishap;
use stampede_chaos_util::slowdown::Deadline;
use tokio::time::sleep;

use super::RefundProvider;
use crate::limits;
use crate::retry::RetryableCall;

impl RefundProvider {
    /// Retries, because a new cluster refuses the policy until it has raised its feature level.
    pub(super) async fn turn_refunds_on(&self) -> anyhow::Result<()> {
        let cap_idr = self.terms.daily_cap_idr.map_or(limits::LIFTED_CAP_IDR, i64::from);
        let deadline = Deadline::after(FORM_DEADLINE);
        loop {
            match self.set_policy(1, cap_idr).await? {
                Some(Outcome::Written(_)) => return Ok(()),
                other if deadline.has_passed() => {
                    bail!("the refund policy could not be set: {other:?}")
                }
                _ => sleep(STATUS_INTERVAL).await,
            }
        }
    }

    /// Lifts the daily cap if it holds one of these refunds back.
    pub(super) async fn lift_cap_if_reached(&self, unpaid: &[Refund]) {
        let held = unpaid.iter().find(|refund| refund.obstacle == "daily_cap_reached");
        let Some(account) = held.and_then(|refund| self.account_of(refund)) else { return };
        self.note(&account.lock(), Mishap::DailyCap);
        sleep(limits::CAP_LIFTED_AFTER).await;
        let lifted = self.set_policy(2, limits::LIFTED_CAP_IDR).await;
        self.workload.note_closed(lifted.map(drop));
    }

    async fn set_policy(
        &self,
        version: u32,
        daily_cap_idr: i64,
    ) -> Result<Option<Outcome>, HistoryClosed> {
        let policy = RefundPolicy {
            version,
            midtrans: true,
            xendit: true,
            payout_links: true,
            daily_cap_idr,
            ..Default::default()
        };
        let session = self.workload.provider.session();
        let call = self.workload.call(session, Purpose::Traffic, Request::SetRefundPolicy(policy));
        self.workload.until_known(RetryableCall { first_node: 0, ..call }).await
    }
}
