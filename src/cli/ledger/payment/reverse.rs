//! `payment reverse`: records a refund or chargeback at the gateway by hand.

use clap::{Args, ValueEnum};
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_input::typed;
use stampede_proto::admin::payment_service_client::PaymentServiceClient as Client;
use stampede_proto::admin::reverse_payment_request::Amount;
use stampede_proto::admin::{PaymentReversed, ReversePaymentRequest};
use stampede_proto::v1::{Reversal, ReversalKind};

use super::{PaymentArgs, fetch, status};
use crate::ledger::approve::{self, ApproveArgs};
use crate::ledger::{confirm, describe_commit_info, describe_present};
use crate::output::{self, Record, rupiah};

#[derive(Debug, Args)]
pub(crate) struct ReverseArgs {
    #[command(flatten)]
    payment: PaymentArgs,
    /// How the money went back
    #[arg(long, ignore_case = true)]
    kind: Kind,
    /// The gateway's id of the refund or dispute. With Xendit's own id, its notification has no
    /// second effect
    #[arg(long, value_parser = typed::reference)]
    reference: String,
    /// Amount of this reversal, in whole rupiah; defaults to all that is left of the payment
    #[arg(long, value_name = "RUPIAH", value_parser = typed::rupiah)]
    amount_idr: Option<i64>,
    /// Skip the confirmation prompt, for scripts
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    approval: ApproveArgs,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Kind {
    /// The seller or the gateway returned it
    Refund,
    /// The buyer's bank took it back
    Chargeback,
}

pub(super) fn kind_name(reversal: &Reversal) -> &'static str {
    if reversal.kind() == ReversalKind::Chargeback { "chargeback" } else { "refund" }
}

pub(super) async fn run(global: &Global, args: ReverseArgs) -> Result<(), Failure> {
    let (gateway, payment_id) = args.payment.name();
    if !args.yes && !args.approval.approve {
        let payment = fetch(global, args.payment.name()).await?;
        let earlier: i64 = payment.reversals.iter().map(|reversal| reversal.amount_idr).sum();
        let remaining_idr = (payment.amount_idr - earlier).max(0);
        let paid = rupiah(payment.amount_idr);
        let earlier = rupiah(earlier);
        let now = rupiah(args.amount_idr.unwrap_or(remaining_idr));
        let order = payment.order_id;
        confirm(
            &format!(
                "{now} of the {paid} paid for order {order} went back, after {earlier} before. \
                 Unused stamps become void."
            ),
            "--yes",
        )?;
    }
    let call = Call::write(
        "reversing the payment",
        format!("stampede payment get {gateway}/{payment_id}"),
        "repeat the command",
    );
    let kind = match args.kind {
        Kind::Refund => ReversalKind::Refund,
        Kind::Chargeback => ReversalKind::Chargeback,
    };
    let reference = args.reference;
    let amount = args.amount_idr.map(Amount::AmountIdr);
    let message =
        ReversePaymentRequest { gateway, payment_id, reference, kind: kind.into(), amount };
    if args.approval.approve {
        return approve::run(
            global,
            (&message.gateway, &message.payment_id),
            approve::reversal(&message),
        )
        .await;
    }
    let response = global.admins().send(&call, Client::reverse_payment, &message).await?;
    let reversed = response.reversed.unwrap_or_default();
    let may_be_duplicate =
        reversed.reversal.as_ref().is_some_and(|it| it.refund_part_idr > 0 && !it.settles_refund);
    let mut record = describe(reversed);
    record.extend(describe_commit_info(response.receipt));
    record.extend(describe_present(response.present));
    output::print_record(global.output, record);

    // The reversal is recorded, so a failed read must not fail the command.
    if may_be_duplicate {
        match fetch(global, args.payment.name()).await {
            Ok(payment) => status::warn_of_assumed_duplicates(&payment),
            Err(_) => note!("warning: see `stampede payment get` for a refund that was paid twice"),
        }
    }
    Ok(())
}

pub(crate) fn describe(reversed: PaymentReversed) -> Record {
    let name = reversed.payment.unwrap_or_default();
    let reversal = reversed.reversal.unwrap_or_default();
    vec![
        ("payment", json!(format!("{}/{}", name.gateway, name.payment_id))),
        ("order_id", json!(reversed.order_id)),
        ("kind", json!(kind_name(&reversal))),
        ("reference", json!(reversal.reference)),
        ("amount_idr", json!(reversal.amount_idr)),
        ("refund_part_idr", json!(reversal.refund_part_idr)),
        ("stamps_voided", json!(reversal.stamps_voided)),
        ("loss_idr", json!(reversal.loss_idr)),
    ]
}
