//! `refund retry|abandon`: hands a refund back to the leader, or takes an attempt away from it.

use clap::Args;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_domain::refund::payout::AttemptState;
use stampede_input::typed;
use stampede_proto::admin::refund_service_client::RefundServiceClient as Client;
use stampede_proto::admin::{AbandonAttemptRequest, RetryRefundRequest};
use stampede_proto::v1::{RefundAttempt, RefundPayer};

use crate::ledger::approve::{self, ApproveArgs, Entry};
use crate::ledger::payment::{self, PaymentArgs, status};
use crate::ledger::{confirm, describe_commit_info, describe_present, read_index};
use crate::output::{self, rupiah};

#[derive(Debug, Args)]
pub(crate) struct RetryArgs {
    #[command(flatten)]
    payment: PaymentArgs,
    /// Skip the question about the order's other payments, for scripts
    #[arg(long)]
    yes: bool,
}

#[derive(Debug, Args)]
pub(crate) struct AbandonArgs {
    #[command(flatten)]
    payment: PaymentArgs,
    /// Number of the attempt, as `payment get` shows it; defaults to the open one
    #[arg(long, value_name = "NUMBER", value_parser = typed::count::<u32>)]
    attempt: Option<u32>,
    /// Skip the confirmation prompt, for scripts; needs --attempt
    #[arg(long, requires = "attempt")]
    yes: bool,
    #[command(flatten)]
    approval: ApproveArgs,
}

pub(super) async fn retry(global: &Global, args: &RetryArgs) -> Result<(), Failure> {
    let read_index = read_index(global).await?;
    let shown = payment::fetch(global, args.payment.name()).await?.refund;
    if !args.yes && shown.as_ref().is_some_and(status::warn_of_other_payments) {
        confirm("You have checked the order's payments, and the buyer is owed this one.", "--yes")?;
    }

    let (gateway, payment_id) = args.payment.name();
    let name = format!("{gateway}/{payment_id}");
    let call = Call::write(
        "retrying the refund",
        format!("stampede payment get {name}"),
        "repeat the command",
    );
    let message = RetryRefundRequest { gateway, payment_id, read_index };
    let retried = global.admins().send(&call, Client::retry_refund, &message).await?;

    let refund = payment::fetch(global, args.payment.name()).await?.refund;
    if let Some(refund) = &refund
        && refund.settled.is_none()
        && refund.payer() != RefundPayer::Automatic
    {
        note!(
            "the leader does not pay it now: {}",
            if refund.explanation.is_empty() { "the dry run is on" } else { &refund.explanation }
        );
    }
    if refund.as_ref().is_some_and(|refund| refund.payer() == RefundPayer::Clerk) {
        note!("warning: check it at the gateway before anyone pays it by hand");
    }
    let record = [
        vec![("payment", json!(name))],
        status::summary(refund.as_ref()),
        describe_commit_info(retried.receipt),
    ];
    output::print_record(global.output, record.concat());
    Ok(())
}

async fn open_attempt(global: &Global, args: &AbandonArgs) -> Result<RefundAttempt, Failure> {
    let refund = payment::fetch(global, args.payment.name()).await?.refund.unwrap_or_default();
    let is_meant = |attempt: &RefundAttempt| {
        attempt.state == AttemptState::Open.name()
            && args.attempt.is_none_or(|asked| asked == attempt.number)
    };
    let Some(attempt) = refund.attempt.filter(is_meant) else {
        let message = "the refund has no such open attempt: nothing was changed";
        return Err(Failure::new(Code::NotFound, message, "see `stampede payment get`"));
    };
    if !refund.explanation.is_empty() {
        note!("the attempt is still open: {}", refund.explanation);
    }
    Ok(attempt)
}

pub(super) async fn abandon(global: &Global, args: AbandonArgs) -> Result<(), Failure> {
    note!(
        "warning: the buyer may have the money even if the gateway shows nothing yet. Pay this \
         refund in another way only if the gateway confirms that it will never pay the attempt"
    );
    let number = match args.attempt.filter(|_| args.yes) {
        Some(number) => number,
        None => {
            let RefundAttempt { number, key, amount_idr, .. } = open_attempt(global, &args).await?;
            let question = format!(
                "The gateway has not paid the {} of attempt {number}, with the key {key}, and \
                 never will. If it does, the refund may be paid twice.",
                rupiah(amount_idr)
            );
            if !args.approval.approve {
                confirm(&question, &format!("--attempt {number} --yes"))?;
            }
            number
        }
    };
    let (gateway, payment_id) = args.payment.name();
    if args.approval.approve {
        return approve::run(global, (&gateway, &payment_id), Entry::AbandonedAttempt(number))
            .await;
    }
    let name = format!("{gateway}/{payment_id}");
    let again = format!("repeat the command with --attempt {number} --yes");
    let call = Call::write("abandoning the attempt", format!("stampede payment get {name}"), again);
    let abandoned = global
        .admins()
        .send(
            &call,
            Client::abandon_attempt,
            &AbandonAttemptRequest { gateway, payment_id, number },
        )
        .await?;
    let record = vec![("payment", json!(name)), ("attempt", json!(number))];
    output::print_record(
        global.output,
        [record, describe_commit_info(abandoned.receipt), describe_present(abandoned.present)]
            .concat(),
    );
    Ok(())
}
