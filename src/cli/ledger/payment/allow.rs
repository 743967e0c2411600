//! `payment allow`: lets an entry that was corrected be recorded again.

use clap::Args;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_proto::admin::refund_service_client::RefundServiceClient as Client;
use stampede_proto::admin::{AllowEntryRequest, CorrectedEntry};
use stampede_proto::v1::Position;

use super::correct::parse_entry;
use super::{PaymentArgs, entry};
use crate::ledger::approve::Entry;
use crate::ledger::{confirm, describe_commit_info, list};
use crate::output::{self, rupiah};

#[derive(Debug, Args)]
pub(crate) struct AllowArgs {
    #[command(flatten)]
    payment: PaymentArgs,
    /// Position of the corrected entry, such as 812.0; needed if the payment has several
    #[arg(long, value_name = "LOG_INDEX.OFFSET", value_parser = parse_entry)]
    entry: Option<Position>,
    /// Skip the confirmation prompt, for scripts; needs --entry
    #[arg(long, requires = "entry")]
    yes: bool,
}

pub(super) async fn run(global: &Global, args: AllowArgs) -> Result<(), Failure> {
    let (gateway, payment_id) = args.payment.name();
    let name = format!("{gateway}/{payment_id}");
    let position = match args.entry.filter(|_| args.yes) {
        Some(position) => position,
        None => choose_entry(global, &args).await?,
    };

    let again = format!("repeat the command with --entry {} --yes", entry(position));
    let call = Call::write("allowing the entry", format!("stampede payment allow {name}"), again);
    let message = AllowEntryRequest { gateway, payment_id, entry: Some(position) };
    let allowed = global.admins().send(&call, Client::allow_entry, &message).await?;

    let mut record = vec![("payment", json!(name)), ("entry", json!(entry(position)))];
    record.extend(describe_commit_info(allowed.receipt));
    output::print_record(global.output, record);
    note!("allowed, and not yet recorded: now repeat the command, the file or the notification");
    Ok(())
}

/// Finds the entry that the arguments mean, and asks for confirmation.
async fn choose_entry(global: &Global, args: &AllowArgs) -> Result<Position, Failure> {
    let asked = args.payment.name();
    let mut found = list::corrected_entries(global).await?;
    found.retain(|corrected| {
        let name = corrected.payment.clone().unwrap_or_default();
        let is_meant = args.entry.is_none() || args.entry == corrected.position;
        is_meant && (name.gateway, name.payment_id) == asked
    });

    match found.as_slice() {
        [] => Err(Failure::new(
            Code::NotFound,
            "the ledger refuses no such corrected entry: nothing was changed",
            "give the id that `stampede payment correct` printed; an entry that is already allowed \
             needs only to be repeated",
        )),
        [corrected] => {
            let position = corrected.position.unwrap_or_default();
            let question = format!("The corrected {} was right after all.", describe(corrected));
            confirm(&question, &format!("--entry {} --yes", entry(position)))?;
            Ok(position)
        }
        several => {
            let entries: Vec<String> = several.iter().map(describe).collect();
            let message = "the payment has several corrected entries: nothing was changed";
            let next = format!("choose one with --entry: {}", entries.join("; "));
            Err(Failure::new(Code::Usage, message, next))
        }
    }
}

fn describe(corrected: &CorrectedEntry) -> String {
    let position = entry(corrected.position.unwrap_or_default());
    match corrected.entry.as_ref().and_then(|entry| entry.entry.as_ref()) {
        Some(Entry::Payment(paid)) => {
            let amount = rupiah(paid.amount_idr);
            format!("payment of {amount} for order {} (entry {position})", paid.order_id)
        }
        Some(Entry::Settlement(settled)) => {
            let amount = rupiah(settled.amount_idr);
            format!("payout {} of {amount} (entry {position})", settled.reference)
        }
        _ => format!("entry {position}"),
    }
}
