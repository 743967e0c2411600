//! `refund claim|unclaim`: reserves refunds for one clerk's batch of transfers, and releases them.
//!
//! The output of `claim` is an instruction to pay. So it lists only refunds that the ledger shows
//! as claimed by this batch, and nothing is printed unless every claim has a known outcome. The
//! exception is the batch `unreachable`, which parks a refund that cannot be paid.

use clap::Args;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Global, note, terminal};
use stampede_domain::SettlementReference;
use stampede_domain::refund::payout::UNREACHABLE_BATCH;
use stampede_proto::admin::refund_service_client::RefundServiceClient as Client;
use stampede_proto::admin::{ClaimRefundRequest, ListRefundsRequest};
use stampede_proto::v1::{Refund, RefundPayer, RefundReason, RefundState};
use uuid::Uuid;

use super::list::{self, Filter, FilterArgs, each_refund, unpaid_page};
use crate::ledger::payment::status::{is_in_doubt, non_empty, warn_of_other_payments};
use crate::ledger::payment::{self, PaymentArgs};
use crate::ledger::{confirm, has_reason, read_index, recovery};
use crate::limits::CLAIMS_IN_FLIGHT;
use crate::output::pages::page_size;
use crate::output::progress::Progress;
use crate::output::{self, Record, counted, rupiah};

#[derive(Debug, Args)]
#[command(mut_arg("payment", |it| it.required(false).conflicts_with_all(["gateway", "account", "from", "until", "limit"])))]
pub(crate) struct ClaimArgs {
    #[command(flatten)]
    payment: PaymentArgs,
    /// Name of this round of payouts; generated if omitted. With the name of an earlier one, its
    /// unsettled refunds are printed again. The name `unreachable` parks one refund whose buyer
    /// you cannot reach
    #[arg(long, value_parser = parse_batch)]
    batch: Option<String>,
    #[command(flatten)]
    filter: FilterArgs,
    /// Claim the named refund although it is in doubt. Check it at its gateway first
    #[arg(long, requires = "payment")]
    yes: bool,
}

#[derive(Debug, Args)]
#[command(mut_arg("payment", |payment| payment.required(false).required_unless_present("batch")))]
pub(crate) struct UnclaimArgs {
    #[command(flatten)]
    payment: PaymentArgs,
    /// End the claims of this batch, as `refund list --state in-flight` shows it
    #[arg(long, value_parser = parse_batch)]
    batch: Option<String>,
    /// Skip the confirmation prompt, for scripts
    #[arg(long)]
    yes: bool,
}

const LIST_CLAIMS: &str = "stampede refund list --state in-flight";
const COLUMNS: [&str; 8] =
    ["payment", "order_id", "amount_idr", "due_at_ms", "reason", "method", "batch", "doubt"];
/// Refusals which mean that a refund was settled, corrected, claimed, disputed or sent to a gateway
/// after it was listed. Such a refund is left out of the batch.
const TAKEN: [&str; 6] = [
    "PAYMENT_UNKNOWN",
    "REFUND_UNKNOWN",
    "ATTEMPT_STALE",
    "ATTEMPT_OPEN",
    "REFUND_CLAIMED",
    "PAYMENT_DISPUTED",
];

/// A refund that the ledger shows as claimed by this batch.
struct Claimed {
    refund: Refund,
    account_id: String,
    /// Whether the batch may have claimed it before.
    is_repeat: bool,
}

fn parse_batch(text: &str) -> Result<String, String> {
    SettlementReference::new(text).map(|batch| batch.to_string()).map_err(|limit| limit.to_string())
}

fn batch_of(refund: &Refund) -> Option<&str> {
    refund.claim.as_ref().map(|claim| claim.batch.as_str())
}

fn request(refund: &Refund, batch: &str, read_index: u64) -> ClaimRefundRequest {
    let name = refund.payment.clone().unwrap_or_default();
    ClaimRefundRequest {
        gateway: name.gateway,
        payment_id: name.payment_id,
        batch: batch.to_owned(),
        read_index,
    }
}

fn total<'a>(refunds: impl IntoIterator<Item = &'a Refund>) -> String {
    rupiah(refunds.into_iter().fold(0, |sum, refund| sum.saturating_add(refund.amount_idr)))
}

fn describe(global: &Global, refund: &Refund) -> Record {
    let mut record = list::describe(global.output, refund, &COLUMNS);
    let doubt = is_in_doubt(refund).then_some(&refund.obstacle);
    record.push(("doubt", json!(doubt)));
    record
}

/// Prints the claimed refunds, each with its buyer's account.
fn print_batch(global: &Global, batch: &[Claimed]) {
    let lacks_account = |claimed: &Claimed| {
        claimed.account_id.is_empty() && claimed.refund.reason() != RefundReason::OrderUnknown
    };
    // The claims have taken effect, so a missing account must not withhold the batch.
    if batch.iter().any(lacks_account) {
        note!(
            "warning: a node older than 0.7.0 left account_id empty, so use `stampede order get`"
        );
    }

    let with_account = |claimed: &Claimed| {
        let mut record = describe(global, &claimed.refund);
        record.push(("account_id", non_empty(&claimed.account_id)));
        record
    };
    let columns = [&COLUMNS[..], &["account_id"]].concat();
    output::print_records(global.output, &columns, batch.iter().map(with_account).collect());
}

async fn send_claim(global: &Global, message: &ClaimRefundRequest) -> Result<Claimed, Failure> {
    let again = format!("repeat the command with --batch {}", message.batch);
    let call = Call::write("claiming the refund", LIST_CLAIMS, again);
    let claimed = global.admins().send(&call, Client::claim_refund, message).await?;
    let is_ours = |refund: &Refund| {
        let claim = refund.claim.as_ref().filter(|_| refund.payer() == RefundPayer::Clerk);
        claim.is_some_and(|claim| {
            claim.batch == message.batch && claim.amount_idr == refund.amount_idr
        })
    };
    let lost = || {
        let message = "claiming the refund: it has changed meanwhile (REFUND_CLAIMED)";
        Failure::new(Code::RefusedForSafety, message, "do not pay it: see `stampede payment get`")
    };
    let refund = claimed.refund.filter(is_ours).ok_or_else(lost)?;
    let is_repeat = claimed.receipt.is_some_and(|receipt| receipt.replayed);
    Ok(Claimed { refund, account_id: claimed.account_id, is_repeat })
}

async fn send_unclaim(global: &Global, message: &ClaimRefundRequest) -> Result<(), Failure> {
    let call = Call::write("ending the claim", LIST_CLAIMS, "repeat the command");
    global.admins().send(&call, Client::unclaim_refund, message).await.map(drop)
}

/// Claims one refund, and asks for confirmation if it is in doubt. The claim comes first, so that
/// the question covers a doubt that the leader has only just found.
async fn claim_by_name(
    global: &Global,
    args: &ClaimArgs,
    message: &ClaimRefundRequest,
) -> Result<Claimed, Failure> {
    let claimed = send_claim(global, message).await?;
    let refund = &claimed.refund;
    // Nobody pays a parked refund, so its doubt needs no answer.
    if !is_in_doubt(refund) || message.batch == UNREACHABLE_BATCH {
        return Ok(claimed);
    }

    note!("warning: this refund is in doubt ({}): {}", refund.obstacle, refund.explanation);
    warn_of_other_payments(refund);
    let question = "Type yes if you have checked that the buyer is still owed this money:";
    if args.yes || terminal::prompt(question).as_deref() == Some("yes") {
        return Ok(claimed);
    }

    // An earlier run's claim stays, because its transfer may have been made.
    let is_from_earlier_run = claimed.is_repeat && args.batch.is_some();
    if !is_from_earlier_run {
        let read_index = read_index(global).await?;
        send_unclaim(global, &ClaimRefundRequest { read_index, ..message.clone() }).await?;
    }
    Err(Failure::new(
        Code::RefusedForSafety,
        "the refund is in doubt, and the claim was not confirmed: do not pay it",
        "check the order's payments at the gateway, and add --yes only if the buyer is still owed \
         the money",
    ))
}

/// Lists the refunds that the batch should claim. Those that it has already claimed come first, so
/// repeating the command with the same limit claims no additional refunds.
async fn choose(
    global: &Global,
    args: &ClaimArgs,
    filter: &Filter,
    batch: &str,
) -> Result<Vec<Refund>, Failure> {
    let limit = args.filter.limit.map_or(usize::MAX, |limit| limit as usize);
    let mut request = ListRefundsRequest {
        page_size: page_size(args.filter.limit),
        payers: vec![RefundPayer::Clerk.into()],
        account_id: args.filter.account.clone().unwrap_or_default(),
        ..ListRefundsRequest::default()
    };
    let mut own = Vec::new();
    let mut unclaimed = Vec::new();
    let progress = Progress::for_unknown_total("listing", "refunds");
    loop {
        let page = unpaid_page(global, &request).await?;
        progress.advance(page.refunds.len() as u64);
        for refund in page.refunds.into_iter().filter(|refund| filter.matches(refund)) {
            // These obstacles mean that the leader could not check the refund at its gateway.
            let is_unchecked =
                ["not_traceable", "look_up_failing"].contains(&refund.obstacle.as_str());
            if is_unchecked || is_in_doubt(&refund) {
                note_doubt(&refund, batch);
            } else if refund.claim.is_none() {
                unclaimed.push(refund);
            } else if batch_of(&refund) == Some(batch) {
                own.push(refund);
            }
        }

        // One extra refund shows that the limit leaves some out.
        let has_enough = own.len() + unclaimed.len() > limit;
        // An earlier run's claims may lie anywhere in the list. A generated name had no such run.
        let may_miss_own = args.batch.is_some() && own.len() < limit;
        if page.next_page_token.is_empty() || (has_enough && !may_miss_own) {
            break;
        }
        if has_enough {
            request.states = vec![RefundState::InFlight.into()];
        }
        request.page_size = page_size(None);
        request.page_token = page.next_page_token;
    }
    progress.finish();

    let mut chosen = own;
    chosen.append(&mut unclaimed);
    if chosen.len() > limit {
        note!("--limit leaves out further refunds");
        chosen.truncate(limit);
    }
    Ok(chosen)
}

fn note_doubt(refund: &Refund, batch: &str) {
    let name = refund.payment.clone().unwrap_or_default();
    note!(
        "left out {}/{}: {}; claim it by name once you have checked, with --batch {batch}",
        name.gateway,
        name.payment_id,
        refund.explanation
    );
}

/// Claims one refund of a list. Returns `None` if the refund must be left out of the batch.
async fn claim_listed(
    global: &Global,
    message: ClaimRefundRequest,
) -> Result<Option<Claimed>, Failure> {
    let batch = &message.batch;
    match send_claim(global, &message).await {
        Err(failure) if TAKEN.iter().any(|reason| has_reason(&failure, reason)) => {
            note!("left out {}/{}: {}", message.gateway, message.payment_id, failure.message);
            Ok(None)
        }
        Err(failure) => {
            let next = format!(
                "pay nothing yet: some may be claimed, which --batch {batch} prints again; {}",
                failure.next
            );
            Err(Failure { next, ..failure })
        }
        Ok(claimed) if is_in_doubt(&claimed.refund) => {
            note_doubt(&claimed.refund, batch);
            Ok(None)
        }
        Ok(claimed) => Ok(Some(claimed)),
    }
}

async fn claim_many(
    global: &Global,
    args: &ClaimArgs,
    batch: &str,
) -> Result<Vec<Claimed>, Failure> {
    let global = &global.keeping_connections();
    let filter = args.filter.resolve(global).await?;
    let read_index = read_index(global).await?;
    let chosen = choose(global, args, &filter, batch).await?;
    if chosen.is_empty() {
        recovery::warn_if_refunds_are_held(global).await;
    }

    let progress = Progress::for_items("claiming", "refunds", chosen.len() as u64);
    let claims = stream::iter(&chosen)
        .map(|refund| claim_listed(global, request(refund, batch, read_index)))
        .buffered(CLAIMS_IN_FLIGHT)
        .inspect(|_| progress.advance(1));
    let claimed: Vec<_> = claims.try_collect().await?;
    Ok(claimed.into_iter().flatten().collect())
}

pub(super) async fn claim(global: &Global, args: ClaimArgs) -> Result<(), Failure> {
    let batch = args.batch.clone().unwrap_or_else(|| format!("batch-{}", Uuid::now_v7().simple()));
    let is_parking = batch == UNREACHABLE_BATCH;
    if is_parking && args.payment.optional_name().is_none() {
        return Err(Failure::new(
            Code::Usage,
            format!("the batch {batch} ends the overdue alert, so it takes one refund at a time"),
            format!("name the payment, or see the parked refunds with `{LIST_CLAIMS}`"),
        ));
    }

    note!("claiming for batch {batch}");
    let claimed = match args.payment.optional_name() {
        Some((gateway, payment_id)) => {
            let read_index = read_index(global).await?;
            let message = ClaimRefundRequest { gateway, payment_id, batch, read_index };
            vec![claim_by_name(global, &args, &message).await?]
        }
        None => claim_many(global, &args, &batch).await?,
    };
    print_batch(global, &claimed);

    let sum = total(claimed.iter().map(|claimed| &claimed.refund));
    if is_parking {
        note!(
            "refund parked: {sum} stays owed. Do not pay it now: when you reach the buyer, run \
             `stampede refund unclaim` for this payment, and claim it again"
        );
        return Ok(());
    }

    note!(
        "refunds claimed: {}, total {sum}; pay them, and then run `stampede refund settle`",
        claimed.len()
    );
    let repeats = claimed.iter().filter(|claimed| claimed.is_repeat).count();
    // Warn only if `--batch` was given. No earlier run can have used a generated name, so in that
    // case a replay comes from this command's own retry.
    if repeats > 0 && args.batch.is_some() {
        note!(
            "warning: an earlier run may have claimed {}: check at the bank that none was paid",
            counted(repeats, "refund")
        );
    }
    Ok(())
}

async fn claims_to_end(global: &Global, args: &UnclaimArgs) -> Result<Vec<Refund>, Failure> {
    let mut found = Vec::new();
    if let Some(name) = args.payment.optional_name() {
        found.extend(payment::fetch(global, name).await?.refund);
    } else {
        let in_flight = ListRefundsRequest {
            states: vec![RefundState::InFlight.into()],
            ..ListRefundsRequest::default()
        };
        each_refund(global, in_flight, |refund| found.push(refund)).await?;
    }
    found.retain(|refund| {
        batch_of(refund).is_some_and(|batch| args.batch.as_ref().is_none_or(|asked| asked == batch))
    });
    Ok(found)
}

pub(super) async fn unclaim(global: &Global, args: UnclaimArgs) -> Result<(), Failure> {
    let read_index = read_index(global).await?;
    let claimed = claims_to_end(global, &args).await?;
    if claimed.is_empty() {
        return Err(Failure::new(
            Code::NotFound,
            "there is no such claim: nothing was changed",
            format!("see `{LIST_CLAIMS}`"),
        ));
    }
    if !args.yes {
        let count = counted(claimed.len(), "refund");
        let sum = total(&claimed);
        confirm(
            &format!(
                "Others may then pay {count} of {sum}. One whose transfer was already made is \
                 paid twice."
            ),
            "--yes",
        )?;
    }
    let global = &global.keeping_connections();
    let end = async |refund: &Refund| {
        let message = request(refund, batch_of(refund).unwrap_or_default(), read_index);
        send_unclaim(global, &message).await
    };
    let progress = Progress::for_items("ending", "claims", claimed.len() as u64);
    let ends = stream::iter(&claimed).map(end).buffered(CLAIMS_IN_FLIGHT);
    ends.inspect(|_| progress.advance(1)).try_collect::<()>().await?;
    progress.finish();

    let records = claimed.iter().map(|refund| describe(global, refund)).collect();
    output::print_records(global.output, &COLUMNS, records);
    note!("claims ended: {}, total {}", claimed.len(), total(&claimed));
    Ok(())
}
