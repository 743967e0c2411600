//! `payment reinstate` and `refund bounce`, which record that money came back to the seller, and
//! `payment dispute`, which records that the buyer's bank may take money back.
//!
//! The ledger records a failed transfer under any reference, and never again accepts a successful
//! transfer with that reference. To guard against typing errors, `reinstate` and `bounce` send only
//! a reference that the payment already has.

use clap::Args;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_input::typed;
use stampede_proto::admin::refund_service_client::RefundServiceClient as Client;
use stampede_proto::admin::{FailTransferResponse, TransferFailed, TransferRequest};
use stampede_proto::v1::{Payment, ReversalKind};

use super::{PaymentArgs, fetch, reverse};
use crate::ledger::approve::{self, ApproveArgs, Entry};
use crate::ledger::{confirm, describe_commit_info, describe_present};
use crate::output::{self, Record, rupiah};

#[derive(Debug, Args)]
pub(crate) struct UndoArgs {
    #[command(flatten)]
    payment: PaymentArgs,
    /// Reference of what is undone, as `payment get` shows it; optional at a terminal, if there is
    /// only one
    #[arg(long, value_parser = typed::reference)]
    reference: Option<String>,
    /// Skip the confirmation prompt, for scripts. It needs --reference, so that a repeated command
    /// cannot undo a later transfer
    #[arg(long, requires = "reference")]
    yes: bool,
    #[command(flatten)]
    approval: ApproveArgs,
}

#[derive(Debug, Args)]
pub(crate) struct DisputeArgs {
    #[command(flatten)]
    payment: PaymentArgs,
    /// The gateway's id of the dispute
    #[arg(long, value_parser = typed::reference)]
    reference: String,
}

/// What a command undoes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Undo {
    /// A refund's transfer, by a bank or through a gateway.
    Payout,
    /// A reversal of either kind, or an open dispute.
    Reversal,
}

#[derive(Debug, PartialEq, Eq)]
struct Candidate<'a> {
    reference: &'a str,
    /// `None` for an open dispute, which has moved no money.
    amount_idr: Option<i64>,
}

impl Undo {
    fn candidates(self, payment: &Payment) -> Vec<Candidate<'_>> {
        let reversals = payment
            .reversals
            .iter()
            .filter(|it| self == Self::Reversal || it.kind() == ReversalKind::Refund);
        let mut found: Vec<_> = reversals
            .map(|it| Candidate { reference: &it.reference, amount_idr: Some(it.amount_idr) })
            .collect();
        match (self, &payment.refund) {
            (Self::Reversal, _) => found.extend(
                payment
                    .open_disputes
                    .iter()
                    .map(|reference| Candidate { reference, amount_idr: None }),
            ),
            (Self::Payout, Some(refund)) => {
                let parts = refund.parts.iter().map(|part| (&part.settlement, part.amount_idr));
                let settlements = parts.chain([(&refund.settled, refund.amount_idr)]).filter_map(
                    |(settlement, idr)| {
                        Some(Candidate {
                            reference: &settlement.as_ref()?.reference,
                            amount_idr: Some(idr),
                        })
                    },
                );
                // A reversal that pays a refund also appears as the refund's settlement. List such
                // a transfer only once.
                found.extend(settlements.filter(|it| {
                    payment.reversals.iter().all(|other| other.reference != it.reference)
                }));
            }
            (Self::Payout, None) => {}
        }
        found
    }

    fn choose<'a>(
        self,
        payment: &'a Payment,
        typed: Option<&str>,
    ) -> Result<Candidate<'a>, Failure> {
        let (what, other) = match self {
            Self::Payout => ("payout", "`stampede payment reinstate` undoes a chargeback"),
            Self::Reversal => {
                ("reversal or open dispute", "`stampede refund bounce` undoes a bank transfer")
            }
        };
        let mut found = self.candidates(payment);
        let all = found.iter().map(|it| it.reference).collect::<Vec<_>>().join(", ");
        found.retain(|it| typed.is_none_or(|typed| typed == it.reference));
        if found.len() > 1 {
            let message = format!("the payment has more than one {what}: nothing was changed");
            return Err(Failure::new(
                Code::Usage,
                message,
                format!("pass --reference with one of {all}"),
            ));
        }
        found.pop().ok_or_else(|| {
            let named =
                typed.map(|typed| format!(" with the reference {typed}")).unwrap_or_default();
            let next = if all.is_empty() {
                "see `stampede payment get`".to_owned()
            } else {
                format!("it has {all}")
            };
            Failure::new(
                Code::NotFound,
                format!("the payment has no {what}{named}: nothing was changed"),
                format!("{next}; {other}"),
            )
        })
    }
}

fn question(chosen: &Candidate<'_>, order_id: &str) -> String {
    let reference = chosen.reference;
    match chosen.amount_idr.map(rupiah) {
        None => format!(
            "The dispute {reference} of the payment for order {order_id} was won, and can no \
             longer be lost."
        ),
        Some(sum) => format!(
            "The {sum} of transfer {reference} for order {order_id} came back. What it paid of a \
             refund is due again, and so is the value of stamps that it voided."
        ),
    }
}

pub(crate) async fn run(global: &Global, args: UndoArgs, undo: Undo) -> Result<(), Failure> {
    let (gateway, payment_id) = args.payment.name();
    let payment = fetch(global, args.payment.name()).await?;
    let typed = args.reference.as_deref();
    // If the transfer is already recorded as failed, this command is a repeat. It needs no
    // confirmation, because the ledger only replays the first result.
    let already_failed = typed
        .filter(|typed| payment.failed_transfers.iter().any(|failed| failed.reference == *typed));
    let reference = match already_failed {
        Some(known) => known,
        None => {
            let chosen = undo.choose(&payment, typed)?;
            if !args.yes && !args.approval.approve {
                confirm(
                    &question(&chosen, &payment.order_id),
                    &format!("--reference {} --yes", chosen.reference),
                )?;
            }
            chosen.reference
        }
    };
    if args.approval.approve {
        return approve::run(
            global,
            (&gateway, &payment_id),
            Entry::FailedTransfer(reference.to_owned()),
        )
        .await;
    }
    let response =
        send(global, &TransferRequest { gateway, payment_id, reference: reference.to_owned() })
            .await?;
    let failed = response.failed.unwrap_or_default();
    let has_money = failed.transfer.as_ref().is_some_and(|transfer| transfer.amount_idr > 0);
    if response.receipt.is_some_and(|receipt| receipt.replayed) {
        note!("{reference} is recorded as failed, and repeating the command undoes nothing more");
    } else if !has_money && payment.open_disputes.iter().all(|dispute| dispute != reference) {
        let message = format!(
            "the payment changed meanwhile, so {reference} is recorded as failed, but nothing was \
             undone"
        );
        return Err(Failure::new(Code::Failed, message, "see `stampede payment get`"));
    }
    output::print_record(
        global.output,
        [
            describe(failed),
            describe_commit_info(response.receipt),
            describe_present(response.present),
        ]
        .concat(),
    );
    Ok(())
}

async fn send(global: &Global, message: &TransferRequest) -> Result<FailTransferResponse, Failure> {
    let check = format!("stampede payment get {}/{}", message.gateway, message.payment_id);
    let again = format!("repeat the command with --reference {}", message.reference);
    global
        .admins()
        .send(
            &Call::write("recording the failed transfer", check, again),
            Client::fail_transfer,
            message,
        )
        .await
}

pub(crate) fn describe(failed: TransferFailed) -> Record {
    let name = failed.payment.unwrap_or_default();
    let transfer = failed.transfer.unwrap_or_default();
    let undone = transfer
        .reversal
        .as_ref()
        .map(reverse::kind_name)
        .or((transfer.amount_idr > 0).then_some("settlement"));
    vec![
        ("payment", json!(format!("{}/{}", name.gateway, name.payment_id))),
        ("order_id", json!(failed.order_id)),
        ("reference", json!(transfer.reference)),
        ("undone", json!(undone)),
        ("amount_idr", json!(transfer.amount_idr)),
        ("made_due_idr", json!(transfer.made_due_idr)),
    ]
}

pub(super) async fn dispute(global: &Global, args: DisputeArgs) -> Result<(), Failure> {
    let (gateway, payment_id) = args.payment.name();
    let name = format!("{gateway}/{payment_id}");
    let call = Call::write(
        "recording the dispute",
        format!("stampede payment get {name}"),
        "repeat the command",
    );
    let message = TransferRequest { gateway, payment_id, reference: args.reference };
    let receipt = global.admins().send(&call, Client::open_dispute, &message).await?.receipt;
    let is_open =
        fetch(global, args.payment.name()).await?.open_disputes.contains(&message.reference);
    if !is_open {
        note!(
            "this dispute has already ended, so it holds nothing: see `stampede payment get \
             {name}`"
        );
    }
    let record = vec![
        ("payment", json!(name)),
        ("reference", json!(message.reference)),
        ("open", json!(is_open)),
    ];
    output::print_record(global.output, [record, describe_commit_info(receipt)].concat());
    Ok(())
}

#[cfg(test)]
mod tests {
    use stampede_proto::v1::{Refund, Reversal, Settlement};

    use super::*;

    fn payment(settled_by: &str, reversals: &[(&str, ReversalKind)], disputes: &[&str]) -> Payment {
        let reversal = |(reference, kind): &(&str, ReversalKind)| Reversal {
            reference: (*reference).to_owned(),
            kind: (*kind).into(),
            ..Reversal::default()
        };
        let settled =
            Some(Settlement { reference: settled_by.to_owned(), ..Settlement::default() });
        Payment {
            refund: Some(Refund { settled, ..Refund::default() }),
            reversals: reversals.iter().map(reversal).collect(),
            open_disputes: disputes.iter().map(|&it| it.to_owned()).collect(),
            ..Payment::default()
        }
    }

    #[test]
    fn reference_is_chosen_only_if_it_is_the_only_one_of_its_kind() {
        let refund = ReversalKind::Refund;
        let chargeback = ReversalKind::Chargeback;
        let table = [
            (payment("trf", &[], &[]), Undo::Payout, None, Ok("trf")),
            (payment("trf", &[], &[]), Undo::Payout, Some("typo"), Err(Code::NotFound)),
            (payment("trf", &[], &[]), Undo::Reversal, None, Err(Code::NotFound)),
            (payment("rf", &[("rf", refund)], &[]), Undo::Payout, None, Ok("rf")),
            (payment("trf", &[("rf", refund)], &[]), Undo::Payout, None, Err(Code::Usage)),
            (
                payment("cb", &[("cb", chargeback)], &[]),
                Undo::Payout,
                Some("cb"),
                Err(Code::NotFound),
            ),
            (payment("trf", &[("cb", chargeback)], &[]), Undo::Reversal, None, Ok("cb")),
            (payment("trf", &[("cb", chargeback)], &["d"]), Undo::Reversal, None, Err(Code::Usage)),
            (payment("trf", &[("cb", chargeback)], &["d"]), Undo::Reversal, Some("d"), Ok("d")),
        ];
        for (row, (payment, undo, typed, expected)) in table.iter().enumerate() {
            let chosen = undo.choose(payment, *typed);
            assert_eq!(chosen.map(|it| it.reference).map_err(|it| it.code), *expected, "row {row}");
        }
    }
}
