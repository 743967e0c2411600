//! `stampede.admin.v1.RefundService`, and the pages of every list of unpaid refunds.
//!
//! A payout script pays whatever `ListRefundsDue` returns, and settles only afterwards. So that
//! list has only the refunds that nobody else is paying or going to pay.

use stampede_api::handler::unexpected_reply;
use stampede_api::wire::filters::RefundFilter;
use stampede_api::wire::validate::{self, BadField};
use stampede_api::wire::{self, validate_refunds};
use stampede_consensus::Consistency;
use stampede_domain::ledger::payment_ids;
use stampede_domain::refund::command::RefundOutcome;
use stampede_domain::refund::policy::RefundPolicy;
use stampede_domain::refund::status::{RefundContext, RefundStatus};
use stampede_domain::{
    AccountId, Command, LedgerView, Order, Outcome, Payment, PaymentName, Place, Refund,
    RefundReason,
};
use stampede_net::Call;
use stampede_net::errors::{Failure, Reason};
use stampede_proto::admin::refund_service_server::RefundService;
use stampede_proto::admin::{
    self, ClaimRefundResponse, ListRefundsDueResponse, RefundStepResponse,
};
use stampede_proto::v1;
use stampede_refunds::survey::holds_refunds;
use stampede_storage::{PageBudget, RocksView, StorageError};
use tonic::{Request, Response, Status};

use super::Admin;

/// Which unpaid refunds a list has.
pub(super) enum Listed {
    PayableByHand,
    /// All unpaid refunds while a recovery holds them, and no refunds otherwise.
    Held,
    /// The refunds that match the filter. Their status is evaluated under the given policy, or else
    /// under the policy in force.
    Matching(RefundFilter, Option<RefundPolicy>),
}

impl Listed {
    fn has(&self, status: &RefundStatus) -> bool {
        match self {
            Self::PayableByHand => status.is_payable_by_hand(),
            Self::Held => true,
            Self::Matching(filter, _) => filter.matches(status),
        }
    }

    /// Converts the refund, if the list has it.
    fn entry(
        &self,
        view: &RocksView,
        context: &RefundContext,
        refund: &Refund,
    ) -> Result<Option<v1::Refund>, StorageError> {
        // A search for claims passes over the whole backlog, so spare it the look-ups of a status.
        if let Self::Matching(filter, _) = self
            && filter.is_only_in_flight()
            && refund.payout.claim.is_none()
            && refund.payout.open_attempt().is_none()
        {
            return Ok(None);
        }
        // Only a planted bug leaves a refund without its payment.
        let Some(payment) = view.get::<Payment>(&refund.payment)? else {
            return Ok(Some(wire::refund(refund)));
        };
        let status = context.status_in(view, refund, &payment)?;
        Ok(self.has(&status).then(|| wire::refund_with_status(refund, &payment, status)))
    }

    fn page(
        &self,
        view: &RocksView,
        account: Option<&AccountId>,
        after: Option<Place>,
        size: usize,
    ) -> Result<ListRefundsDueResponse, StorageError> {
        let totals = view.totals()?;
        let mut context = RefundContext {
            is_recovery_open: holds_refunds(&totals),
            ..wire::refund_context(&totals)
        };
        match (self, context.is_recovery_open) {
            (Self::PayableByHand, true) => {
                return Ok(ListRefundsDueResponse {
                    refunds_held: totals.refunds_due(),
                    ..Default::default()
                });
            }
            (Self::Held, false) => return Ok(ListRefundsDueResponse::default()),
            (Self::Matching(_, Some(policy)), _) => context.payouts.policy = *policy,
            _ => {}
        }
        self.select(view, &context, account, after, size)
    }

    fn select(
        &self,
        view: &RocksView,
        context: &RefundContext,
        account: Option<&AccountId>,
        mut after: Option<Place>,
        size: usize,
    ) -> Result<ListRefundsDueResponse, StorageError> {
        // The refunds of an account with too many orders for one page are found among all refunds.
        let of_account = account.map(|account| view.refunds_due_to(account)).transpose()?.flatten();
        let mut page = ListRefundsDueResponse::default();
        let mut budget = PageBudget::new();
        loop {
            // One extra record shows whether there is another page.
            let due = match &of_account {
                Some(all) => {
                    let later = all.iter().filter(|refund| Some(refund.due) > after);
                    later.take(size + 1).cloned().collect()
                }
                None => view.refunds_due(after, size + 1)?,
            };
            for refund in &due {
                let is_in_scope = match account {
                    Some(account) => {
                        view.get::<Order>(&refund.order)?.is_some_and(|it| it.account == *account)
                    }
                    None => true,
                };
                let listed = if is_in_scope { self.entry(view, context, refund)? } else { None };
                let starts_next_page = listed.is_some() && page.refunds.len() == size;
                if starts_next_page || !budget.spend() {
                    page.next_page_token = after.map(|last| last.to_string()).unwrap_or_default();
                    return Ok(page);
                }
                match listed {
                    Some(listed) => page.refunds.push(listed),
                    None => page.refunds_skipped += u64::from(is_in_scope),
                }
                after = Some(refund.due);
            }
            if due.len() <= size {
                return Ok(page);
            }
        }
    }
}

/// Reads the refund of a payment, and the account of its buyer.
fn read_claimed(view: &RocksView, name: &PaymentName) -> Result<ClaimRefundResponse, StorageError> {
    let payment = payment_ids::find(view, name)?;
    let Some(refund) =
        payment.map(|payment| view.get::<Refund>(&payment.name)).transpose()?.flatten()
    else {
        return Ok(ClaimRefundResponse::default());
    };

    // Anyone may have placed an unknown order since, so its account need not be the payer's.
    let has_order = refund.reason != RefundReason::OrderUnknown;
    let order = if has_order { view.get::<Order>(&refund.order)? } else { None };
    let context = wire::refund_context(&view.totals()?);
    Ok(ClaimRefundResponse {
        receipt: None,
        refund: Some(wire::refund_in(view, &refund, &context)?),
        account_id: order.map(|order| order.account.as_str().to_owned()).unwrap_or_default(),
    })
}

impl Admin {
    pub(super) async fn refunds_page(
        &self,
        listed: Listed,
        account_id: &str,
        (page_size, page_token): (u32, &str),
        call: &Call,
    ) -> Result<ListRefundsDueResponse, Failure> {
        let size = validate::page_size(page_size)?;
        let after = validate::page_after(page_token)?;
        let account =
            (!account_id.is_empty()).then(|| validate::account_id(account_id)).transpose()?;
        let (mark, view) = self
            .handler
            .read(Consistency::Linearizable, call.budget, |view| Ok(view.clone()))
            .await?;
        // A long list must not delay the same caller's console or backup.
        let subject = format!("refunds of {account_id}");
        let read = move || listed.page(&view, account.as_ref(), after, size);
        let page = self.handler.look_up_page_about(subject, call.deadline.into(), read).await?;
        Ok(ListRefundsDueResponse { mark: Some(mark), ..page })
    }

    async fn execute_refund_command(
        &self,
        command: Command,
        call: &Call,
    ) -> Result<(v1::Receipt, RefundOutcome, Option<v1::PresentState>), Failure> {
        let (receipt, outcome, present) = self.handler.execute_with_state(command, call).await?;
        if let Outcome::Refused(refusal) = outcome {
            return Err(Failure::refused(refusal, Some(receipt)));
        }
        let Outcome::Refund(outcome) = outcome else { return Err(unexpected_reply()) };
        Ok((receipt, *outcome, present))
    }

    /// Serves a request whose response says only that the step was taken.
    async fn refund_step<Q>(
        &self,
        request: Request<Q>,
        validate: fn(&Q) -> Result<Command, BadField>,
    ) -> Result<Response<RefundStepResponse>, Status> {
        let (call, request) = Call::begin(request);
        let command = validate(&request)?;
        let (receipt, _, present) = self.execute_refund_command(command, &call).await?;
        Ok(Response::new(RefundStepResponse { receipt: Some(receipt), present }))
    }
}

#[tonic::async_trait]
impl RefundService for Admin {
    async fn get_refund_policy(
        &self,
        request: Request<admin::GetRefundPolicyRequest>,
    ) -> Result<Response<admin::GetRefundPolicyResponse>, Status> {
        let (call, _) = Call::begin(request);
        let context = |view: &RocksView| Ok(wire::refund_context(&view.totals()?));
        let (mark, context) =
            self.handler.read(Consistency::Linearizable, call.budget, context).await?;
        Ok(Response::new(admin::GetRefundPolicyResponse {
            mark: Some(mark),
            policy: Some(wire::refund_policy(&context.payouts.policy)),
            spent_today_idr: wire::idr(context.payouts.spent_on(context.now)),
        }))
    }

    async fn set_refund_policy(
        &self,
        request: Request<admin::SetRefundPolicyRequest>,
    ) -> Result<Response<RefundStepResponse>, Status> {
        self.refund_step(request, validate_refunds::set_policy).await
    }

    async fn list_refunds(
        &self,
        request: Request<admin::ListRefundsRequest>,
    ) -> Result<Response<admin::ListRefundsResponse>, Status> {
        let (call, request) = Call::begin(request);
        let (filter, policy) = validate_refunds::list(&request)?;
        let ListRefundsDueResponse { mark, refunds, next_page_token, .. } = self
            .refunds_page(
                Listed::Matching(filter, policy),
                &request.account_id,
                (request.page_size, &request.page_token),
                &call,
            )
            .await?;
        Ok(Response::new(admin::ListRefundsResponse { mark, refunds, next_page_token }))
    }

    async fn claim_refund(
        &self,
        request: Request<admin::ClaimRefundRequest>,
    ) -> Result<Response<ClaimRefundResponse>, Status> {
        let (call, request) = Call::begin(request);
        let name = validate::payment_name(&request.gateway, &request.payment_id)?;
        let command = validate_refunds::claim(&request)?;
        let (receipt, ..) = self.execute_refund_command(command, &call).await?;

        // A state that includes a new claim also includes every write that preceded the call. A
        // repeat has only the first claim's position, so `u64::MAX` forces a linearizable read.
        let position = receipt.position.filter(|_| !receipt.replayed);
        let log_index = position.map_or(u64::MAX, |position| position.log_index);
        let look_up = move |view: &RocksView| read_claimed(view, &name);
        let read = self.handler.short_read_after_write(log_index, call.deadline, look_up);
        // The claim has taken effect, so a failed read must not look like a refusal. Report an
        // unknown outcome instead.
        let unknown = |failure: Failure| {
            Failure::new(Reason::OutcomeUnknown, failure.message).of_executed(receipt)
        };
        let claimed = read.await.map_err(unknown)?;
        Ok(Response::new(ClaimRefundResponse { receipt: Some(receipt), ..claimed }))
    }

    async fn unclaim_refund(
        &self,
        request: Request<admin::ClaimRefundRequest>,
    ) -> Result<Response<RefundStepResponse>, Status> {
        self.refund_step(request, validate_refunds::unclaim).await
    }

    async fn retry_refund(
        &self,
        request: Request<admin::RetryRefundRequest>,
    ) -> Result<Response<RefundStepResponse>, Status> {
        self.refund_step(request, validate_refunds::retry).await
    }

    async fn abandon_attempt(
        &self,
        request: Request<admin::AbandonAttemptRequest>,
    ) -> Result<Response<RefundStepResponse>, Status> {
        self.refund_step(request, validate_refunds::abandon).await
    }

    async fn open_dispute(
        &self,
        request: Request<admin::TransferRequest>,
    ) -> Result<Response<RefundStepResponse>, Status> {
        self.refund_step(request, validate_refunds::open_dispute).await
    }

    async fn fail_transfer(
        &self,
        request: Request<admin::TransferRequest>,
    ) -> Result<Response<admin::FailTransferResponse>, Status> {
        let (call, request) = Call::begin(request);
        let command = validate_refunds::fail_transfer(&request)?;
        let (receipt, outcome, present) = self.execute_refund_command(command, &call).await?;
        let RefundOutcome::TransferFailed(failed) = outcome else {
            return Err(unexpected_reply().into());
        };
        Ok(Response::new(admin::FailTransferResponse {
            receipt: Some(receipt),
            failed: Some(wire::transfer_failed(&failed)),
            present,
        }))
    }

    async fn approve_entry(
        &self,
        request: Request<admin::ApproveEntryRequest>,
    ) -> Result<Response<RefundStepResponse>, Status> {
        self.refund_step(request, validate_refunds::approve).await
    }

    async fn list_corrected_entries(
        &self,
        request: Request<admin::ListCorrectedEntriesRequest>,
    ) -> Result<Response<admin::ListCorrectedEntriesResponse>, Status> {
        let (call, request) = Call::begin(request);
        let size = validate::page_size(request.page_size)?;
        let shown = format!("corrected entries {:?}", self.handler.drill());
        let read = move |view: &RocksView, from: &[u8]| view.corrected_entries_page(from, size);
        let (mark, records, next_page_token) =
            self.lists.page(&self.handler, &request.page_token, shown, call.budget, read).await?;

        let mut entries = Vec::new();
        for record in &records {
            let own = record.own_entries();
            entries.extend(own.map(|entry| wire::corrected_entry(&record.payment, entry)));
        }
        let mark = Some(mark);
        Ok(Response::new(admin::ListCorrectedEntriesResponse { mark, entries, next_page_token }))
    }

    async fn allow_entry(
        &self,
        request: Request<admin::AllowEntryRequest>,
    ) -> Result<Response<RefundStepResponse>, Status> {
        self.refund_step(request, validate_refunds::allow).await
    }
}
