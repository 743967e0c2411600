//! Calls to the refund service: the refund policy, a clerk's steps, and a second clerk's approvals.

use std::time::Duration;

use stampede_chaos_history::{
    ORDER_DOUBTS, Outcome, PaymentName, RefundStep, Request, WriteAnswer, wire,
};
use stampede_chaos_proto::admin::refund_service_client::RefundServiceClient;
use stampede_chaos_proto::{admin, v1};
use tonic::Status;

use super::convert::written;
use super::deadline::Deadline;
use super::{Channel, Client};

/// Time for one node to list all unpaid refunds, page by page.
const LIST_DEADLINE: Duration = Duration::from_secs(30);

/// One client for each caller.
#[derive(Clone)]
pub(crate) struct RefundClients {
    admin: RefundServiceClient<Channel>,
    clerk: RefundServiceClient<Channel>,
    second_clerk: RefundServiceClient<Channel>,
}

impl RefundClients {
    pub(crate) fn new(admin: Channel, clerk: Channel, second_clerk: Channel) -> Self {
        let [admin, clerk, second_clerk] =
            [admin, clerk, second_clerk].map(RefundServiceClient::new);
        Self { admin, clerk, second_clerk }
    }

    async fn with_obstacles(mut self, obstacles: &[&str]) -> Option<Vec<PaymentName>> {
        let mut found = Vec::new();
        let payers = vec![v1::RefundPayer::Clerk.into()];
        let mut request = admin::ListRefundsRequest { payers, ..Default::default() };
        loop {
            let page = self.clerk.list_refunds(request.clone()).await.ok()?.into_inner();
            let in_doubt = page.refunds.iter().filter(|it| obstacles.contains(&&*it.obstacle));
            found.extend(in_doubt.filter_map(|it| it.payment.as_ref()).map(wire::payment_name));
            if page.next_page_token.is_empty() {
                return Some(found);
            }
            request.page_token = page.next_page_token;
        }
    }

    pub(crate) async fn call(
        self,
        request: Request,
        deadline: Deadline,
    ) -> Result<Outcome, Status> {
        let Self { admin: mut operator, mut clerk, mut second_clerk } = self;
        let admin::RefundCommand { payment, command, read_index } =
            wire::refund_command_message(&request).expect("matched by the caller");
        let v1::PaymentName { gateway, payment_id } = payment.unwrap_or_default();

        Ok(match command.expect("it was made of a request") {
            RefundStep::SetPolicy(policy) => {
                let set = admin::SetRefundPolicyRequest { policy: Some(policy) };
                taken(operator.set_refund_policy(deadline.on(set)).await?.into_inner())
            }
            RefundStep::Approve(entry) => {
                let entry = Some(entry);
                let approve = admin::ApproveEntryRequest { gateway, payment_id, entry, read_index };
                taken(second_clerk.approve_entry(deadline.on(approve)).await?.into_inner())
            }
            RefundStep::Allow(entry) => {
                let allow = admin::AllowEntryRequest { gateway, payment_id, entry: Some(entry) };
                taken(clerk.allow_entry(deadline.on(allow)).await?.into_inner())
            }
            RefundStep::Claim(batch) => {
                let claim = admin::ClaimRefundRequest { gateway, payment_id, batch, read_index };
                claimed(clerk.claim_refund(deadline.on(claim)).await?.into_inner())
            }
            RefundStep::Unclaim(batch) => {
                let claim = admin::ClaimRefundRequest { gateway, payment_id, batch, read_index };
                taken(clerk.unclaim_refund(deadline.on(claim)).await?.into_inner())
            }
            RefundStep::Retry(_) => {
                let retry = admin::RetryRefundRequest { gateway, payment_id, read_index };
                taken(clerk.retry_refund(deadline.on(retry)).await?.into_inner())
            }
            RefundStep::Abandon(number) => {
                let abandon = admin::AbandonAttemptRequest { gateway, payment_id, number };
                taken(clerk.abandon_attempt(deadline.on(abandon)).await?.into_inner())
            }
            RefundStep::OpenDispute(reference) => {
                let transfer = admin::TransferRequest { gateway, payment_id, reference };
                taken(clerk.open_dispute(deadline.on(transfer)).await?.into_inner())
            }
            RefundStep::FailTransfer(reference) => {
                let transfer = admin::TransferRequest { gateway, payment_id, reference };
                failed(clerk.fail_transfer(deadline.on(transfer)).await?.into_inner())
            }
            other => unreachable!("only a node takes this step: {other:?}"),
        })
    }
}

impl Client {
    /// Returns the payments whose refunds are in doubt because of their orders' other payments, or
    /// `None` if no node lists them. These calls are not in the history.
    pub async fn refunds_in_doubt(&self) -> Option<Vec<PaymentName>> {
        self.refunds_with(&ORDER_DOUBTS).await
    }

    /// Like [`Self::refunds_in_doubt`], for the payments whose orders are unknown.
    pub async fn refunds_of_unknown_orders(&self) -> Option<Vec<PaymentName>> {
        self.refunds_with(&["order_unknown"]).await
    }

    async fn refunds_with(&self, obstacles: &[&str]) -> Option<Vec<PaymentName>> {
        for node in &self.nodes {
            let listing = node.unary.get().refunds.with_obstacles(obstacles);
            if let Ok(Some(found)) = tokio::time::timeout(LIST_DEADLINE, listing).await {
                return Some(found);
            }
        }
        None
    }
}

fn taken(response: admin::RefundStepResponse) -> Outcome {
    written(response.receipt, WriteAnswer::StepTaken, "a step of a payout")
}

/// A node reads the refund after committing the claim. The claim may have ended by then, in which
/// case the response shows no claimed amount.
fn claimed(response: admin::ClaimRefundResponse) -> Outcome {
    let refund = response.refund.filter(|refund| refund.claim.is_some());
    let answer = refund.map_or(WriteAnswer::StepTaken, |refund| WriteAnswer::Claimed {
        amount_idr: refund.amount_idr,
    });
    written(response.receipt, answer, "ClaimRefund")
}

fn failed(response: admin::FailTransferResponse) -> Outcome {
    let failed = response.failed.as_ref().and_then(wire::transfer_failed);
    let answer = failed.map(|seen| WriteAnswer::TransferFailed(seen.into()));
    written(response.receipt, answer, "FailTransfer")
}
