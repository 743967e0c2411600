//! `payment correct`: undoes a wrong payment or settlement, or books a refund that was paid twice.

use clap::Args;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_proto::admin::payment_service_client::PaymentServiceClient as Client;
use stampede_proto::admin::{CorrectEntryRequest, Correction};
use stampede_proto::v1::{PaidPart, Payment, PaymentOutcome, Position};

use super::{PaymentArgs, entry, fetch, status};
use crate::ledger::approve::{self, ApproveArgs, Entry};
use crate::ledger::{confirm, describe_commit_info, describe_present};
use crate::output::{self, Record, rupiah};

#[derive(Debug, Args)]
pub(crate) struct CorrectArgs {
    #[command(flatten)]
    payment: PaymentArgs,
    /// Why the entry was wrong. It is stored permanently, so never give a person's name or number
    #[arg(long)]
    reason: String,
    /// Undo the settlement of the payment's refund, not the payment
    #[arg(long)]
    settlement: bool,
    /// Position of the wrong entry, such as 812.0, as `payment get` shows it. With it, a repeated
    /// command cannot undo the true payment
    #[arg(long, value_name = "LOG_INDEX.OFFSET", value_parser = parse_entry)]
    entry: Option<Position>,
    /// Skip the confirmation prompt, for scripts; needs --entry
    #[arg(long, requires = "entry")]
    yes: bool,
    #[command(flatten)]
    approval: ApproveArgs,
}

pub(super) fn parse_entry(text: &str) -> Result<Position, &'static str> {
    let parts = text
        .trim()
        .split_once('.')
        .and_then(|(index, offset)| index.parse().ok().zip(offset.parse().ok()));
    parts
        .map(|(log_index, offset)| Position { log_index, offset })
        .ok_or("must be a log index and an offset, such as 812.0")
}

pub(super) async fn run(global: &Global, args: CorrectArgs) -> Result<(), Failure> {
    let ((gateway, payment_id), wrong) = match args.entry.filter(|_| args.yes) {
        Some(wrong) => {
            if args.settlement {
                check_kind(&fetch(global, args.payment.name()).await?, &args)?;
            }
            (args.payment.name(), wrong)
        }
        None => {
            let payment = fetch(global, args.payment.name()).await?;
            check_kind(&payment, &args)?;
            let (wrong, question) = choose_entry(&payment, &args)?;
            if args.approval.approve {
                note!("{question}");
            } else {
                confirm(&question, &format!("--entry {} --yes", entry(wrong)))?;
            }
            let name = payment.name.unwrap_or_default();
            ((name.gateway, name.payment_id), wrong)
        }
    };
    if args.approval.approve {
        return approve::run(global, (&gateway, &payment_id), Entry::Correction(wrong)).await;
    }
    let again = format!("repeat the command with --entry {} --yes", entry(wrong));
    let call = Call::write(
        "correcting the entry",
        format!("stampede payment get {gateway}/{payment_id}"),
        again,
    );
    let message =
        CorrectEntryRequest { gateway, payment_id, entry: Some(wrong), reason: args.reason };
    let response = global.admins().send(&call, Client::correct_entry, &message).await?;
    let mut record = describe(response.correction.unwrap_or_default());
    record.extend(describe_commit_info(response.receipt));
    record.extend(describe_present(response.present));
    output::print_record(global.output, record);
    Ok(())
}

fn assumed_duplicate_at(payment: &Payment, entry: Position) -> Option<&PaidPart> {
    status::assumed_duplicates(payment)
        .find(|duplicate| duplicate.settlement.as_ref().and_then(|it| it.position) == Some(entry))
}

/// Refuses `--settlement` if `--entry` names the payment itself, because the command would then
/// undo the payment. An unknown entry is accepted, because a repeated command finds the settlement
/// already undone.
fn check_kind(payment: &Payment, args: &CorrectArgs) -> Result<(), Failure> {
    if args.settlement && args.entry.is_some() && args.entry == payment.recorded {
        return Err(Failure::new(
            Code::Usage,
            "--entry names the payment, and not its settlement: nothing was changed",
            "take the settlement's entry from `stampede payment get`",
        ));
    }
    Ok(())
}

/// Returns the entry to undo, and a sentence that describes the effect for the confirmation prompt.
fn choose_entry(payment: &Payment, args: &CorrectArgs) -> Result<(Position, String), Failure> {
    if let Some(wrong) = args.entry
        && let Some(duplicate) = assumed_duplicate_at(payment, wrong)
    {
        let question = format!(
            "The buyer got the gateway's refund {} as well as the settled payout, and the seller \
             bears the loss.",
            status::describe_transfer(duplicate)
        );
        return Ok((wrong, question));
    }

    let settled = payment
        .refund
        .as_ref()
        .and_then(|refund| Some((refund.amount_idr, refund.settled.as_ref()?)));
    let settled_at = settled.and_then(|(_, settlement)| settlement.position);
    let wrong = args.entry.or(if args.settlement { settled_at } else { payment.recorded });
    let question = match settled {
        Some((idr, settlement)) if wrong == settled_at => {
            format!(
                "The payout {} of {} is undone, and that refund is due again.",
                settlement.reference,
                rupiah(idr)
            )
        }
        _ if wrong == payment.recorded => {
            let stamps = if payment.outcome() == PaymentOutcome::Applied {
                "its unused stamps become void"
            } else {
                "nothing is owed for it"
            };
            format!(
                "The payment of {} for order {} leaves the ledger, and {stamps}.",
                rupiah(payment.amount_idr),
                payment.order_id
            )
        }
        _ => {
            return Err(Failure::new(
                Code::NotFound,
                "the payment has no such entry: nothing was changed",
                "see `stampede payment get`",
            ));
        }
    };
    Ok((wrong.unwrap_or_default(), question))
}

pub(crate) fn describe(correction: Correction) -> Record {
    let undone = if correction.paid_twice {
        "assumed_duplicate"
    } else if correction.outcome() == PaymentOutcome::Unspecified {
        "settlement"
    } else {
        "payment"
    };
    let name = correction.payment.unwrap_or_default();
    vec![
        ("payment", json!(format!("{}/{}", name.gateway, name.payment_id))),
        ("order_id", json!(correction.order_id)),
        ("undone", json!(undone)),
        ("entry", json!(correction.entry.map(entry))),
        ("amount_idr", json!(correction.amount_idr)),
        ("reason", json!(correction.reason)),
        ("stamps_voided", json!(correction.stamps_voided)),
        ("loss_idr", json!(correction.loss_idr)),
    ]
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: CorrectArgs,
    }

    #[test]
    fn settlement_takes_the_advised_flags_and_never_undoes_the_payment() {
        let payment = Payment { recorded: parse_entry("7.0").ok(), ..Payment::default() };
        for (flags, is_allowed) in [
            ("--settlement", true),
            ("--settlement --entry 9.0 --yes", true),
            ("--settlement --entry 7.0 --yes", false),
            ("--entry 7.0 --yes", true),
        ] {
            let line = format!("correct manual/p-1 --reason wrong {flags}");
            let Line { args } = Line::try_parse_from(line.split(' ')).unwrap();
            assert_eq!(check_kind(&payment, &args).is_ok(), is_allowed, "{flags}");
        }
    }
}
