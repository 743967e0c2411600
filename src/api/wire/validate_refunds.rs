//! Validation of the requests of `RefundService`, by the rules of [`super::validate`].

use stampede_domain::refund::approval::ManualEntry;
use stampede_domain::refund::command::{RefundCommand, RefundStep};
use stampede_domain::refund::policy::RefundPolicy;
use stampede_domain::{
    Action, Command, PaymentName, Place, ReversedAmount, Rupiah, SettlementReference,
};
use stampede_proto::admin::manual_entry::Entry;
use stampede_proto::admin::manual_entry::reversal::Amount;
use stampede_proto::{admin, v1};

use super::filters::RefundFilter;
use super::validate::{
    BadField, Field as _, distinct_values, order_id, payment_name, reversal_kind,
};

pub fn set_policy(request: &admin::SetRefundPolicyRequest) -> Result<Command, BadField> {
    let asked = request.policy.as_ref().ok_or(BadField::new("policy", "is missing"))?;
    Ok(Action::SetRefundPolicy(policy(asked)?).into())
}

fn policy(policy: &admin::RefundPolicy) -> Result<RefundPolicy, BadField> {
    let sum = |idr: i64, field| {
        idr.try_into()
            .map(Rupiah::from_idr)
            .map_err(|_| BadField::new(field, "must not be negative"))
    };
    let daily_cap = sum(policy.daily_cap_idr, "policy.daily_cap_idr")?;
    if daily_cap == Rupiah::ZERO && (policy.midtrans || policy.xendit) {
        return Err(BadField::new("policy.daily_cap_idr", "must be at least 1 if a gateway is on"));
    }
    Ok(RefundPolicy {
        version: policy.version,
        midtrans: policy.midtrans,
        xendit: policy.xendit,
        payout_links: policy.payout_links,
        is_dry_run: policy.dry_run,
        daily_cap,
        second_clerk_above: policy
            .second_clerk_above_idr
            .map(|idr| sum(idr, "policy.second_clerk_above_idr"))
            .transpose()?,
    })
}

/// Returns the filter, and the policy to assume instead of the one in force.
pub fn list(
    request: &admin::ListRefundsRequest,
) -> Result<(RefundFilter, Option<RefundPolicy>), BadField> {
    const STATES: &str = "must be RefundState values other than UNSPECIFIED and PAID";
    let states = distinct_values("states", &request.states, STATES)?;
    if states.contains(&v1::RefundState::Paid) {
        return Err(BadField::new("states", STATES));
    }
    let payers = distinct_values(
        "payers",
        &request.payers,
        "must be RefundPayer values other than UNSPECIFIED",
    )?;
    Ok((RefundFilter { states, payers }, request.policy.as_ref().map(policy).transpose()?))
}

fn reference(text: &str, field: &'static str) -> Result<SettlementReference, BadField> {
    SettlementReference::new(text).field(field)
}

fn attempt_number(number: u32, field: &'static str) -> Result<u32, BadField> {
    if number == 0 { Err(BadField::new(field, "must be at least 1")) } else { Ok(number) }
}

/// Returns the command for a clerk's step. A request without a `read_index` counts as older than
/// every step, because it may be a late copy.
fn as_of(read_index: u64, payment: PaymentName, step: RefundStep) -> Command {
    // In the log export, 0 means a command that is never stale.
    RefundCommand { payment, step, read_index: Some(read_index.max(1)) }.into()
}

pub fn allow(request: &admin::AllowEntryRequest) -> Result<Command, BadField> {
    let payment = payment_name(&request.gateway, &request.payment_id)?;
    let at = request.entry.ok_or(BadField::new("entry", "is missing"))?;
    let entry = Place { log_index: at.log_index, offset: at.offset };
    Ok(Action::AllowEntry { payment, entry }.into())
}

pub fn claim(request: &admin::ClaimRefundRequest) -> Result<Command, BadField> {
    let payment = payment_name(&request.gateway, &request.payment_id)?;
    let batch = reference(&request.batch, "batch")?;
    Ok(as_of(request.read_index, payment, RefundStep::Claim { batch }))
}

pub fn unclaim(request: &admin::ClaimRefundRequest) -> Result<Command, BadField> {
    let payment = payment_name(&request.gateway, &request.payment_id)?;
    let batch = reference(&request.batch, "batch")?;
    Ok(as_of(request.read_index, payment, RefundStep::Unclaim { batch }))
}

pub fn retry(request: &admin::RetryRefundRequest) -> Result<Command, BadField> {
    let payment = payment_name(&request.gateway, &request.payment_id)?;
    Ok(as_of(request.read_index, payment, RefundStep::Retry))
}

pub fn abandon(request: &admin::AbandonAttemptRequest) -> Result<Command, BadField> {
    let payment = payment_name(&request.gateway, &request.payment_id)?;
    Ok(RefundStep::Abandon { number: attempt_number(request.number, "number")? }
        .into_command(payment))
}

pub fn open_dispute(request: &admin::TransferRequest) -> Result<Command, BadField> {
    let payment = payment_name(&request.gateway, &request.payment_id)?;
    Ok(RefundStep::OpenDispute { reference: reference(&request.reference, "reference")? }
        .into_command(payment))
}

pub fn fail_transfer(request: &admin::TransferRequest) -> Result<Command, BadField> {
    let payment = payment_name(&request.gateway, &request.payment_id)?;
    Ok(RefundStep::FailTransfer { reference: reference(&request.reference, "reference")? }
        .into_command(payment))
}

pub fn approve(request: &admin::ApproveEntryRequest) -> Result<Command, BadField> {
    let payment = payment_name(&request.gateway, &request.payment_id)?;
    let entry = request
        .entry
        .as_ref()
        .and_then(|entry| entry.entry.as_ref())
        .ok_or(BadField::new("entry", "is missing"))?;
    let entry = match entry {
        Entry::Payment(paid) => ManualEntry::Payment {
            order: order_id(&paid.order_id).map_err(|bad| bad.renamed("entry.payment.order_id"))?,
            amount: Rupiah::payment(paid.amount_idr).field("entry.payment.amount_idr")?,
        },
        Entry::Settlement(settled) => ManualEntry::Settlement {
            amount: Rupiah::payment(settled.amount_idr).field("entry.settlement.amount_idr")?,
            reference: reference(&settled.reference, "entry.settlement.reference")?,
        },
        Entry::Correction(at) => {
            ManualEntry::Correction { entry: Place { log_index: at.log_index, offset: at.offset } }
        }
        Entry::Reversal(reversal) => ManualEntry::Reversal {
            reference: reference(&reversal.reference, "entry.reversal.reference")?,
            kind: reversal_kind(reversal.kind())
                .map_err(|bad| bad.renamed("entry.reversal.kind"))?,
            amount: match reversal.amount {
                Some(Amount::AmountIdr(idr)) => {
                    ReversedAmount::Part(Rupiah::payment(idr).field("entry.reversal.amount_idr")?)
                }
                Some(Amount::TotalIdr(idr)) => {
                    ReversedAmount::Total(Rupiah::payment(idr).field("entry.reversal.total_idr")?)
                }
                None => ReversedAmount::Whole,
            },
        },
        Entry::FailedTransfer(text) => {
            ManualEntry::FailedTransfer { reference: reference(text, "entry.failed_transfer")? }
        }
        Entry::AbandonedAttempt(number) => ManualEntry::AbandonedAttempt {
            number: attempt_number(*number, "entry.abandoned_attempt")?,
        },
    };
    Ok(as_of(request.read_index, payment, RefundStep::Approve(entry)))
}
