//! `refund list`: the refunds to pay by hand, or all that are unpaid.

use std::collections::HashSet;

use clap::{Args, ValueEnum};
use futures_util::future::OptionFuture;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Format, Global, note};
use stampede_input::typed;
use stampede_proto::admin::admin_service_client::AdminServiceClient;
use stampede_proto::admin::recovery_service_client::RecoveryServiceClient;
use stampede_proto::admin::refund_service_client::RefundServiceClient;
use stampede_proto::admin::{
    ListHeldRefundsRequest, ListPaymentsRequest, ListRefundsDueRequest, ListRefundsDueResponse,
    ListRefundsRequest, ListRefundsResponse, PaymentState,
};
use stampede_proto::v1::{PaymentName, Refund, RefundState};

use crate::ledger::list::each_payment;
use crate::ledger::payment::reason;
use crate::ledger::payment::status::{non_empty, payer_name, state_name};
use crate::ledger::recovery::WHY_HELD;
use crate::output::pages::{self, ListPage, page_size};
use crate::output::progress::Progress;
use crate::output::{Record, counted, rupiah};
use crate::values::PeriodArgs;

#[derive(Debug, Args)]
pub(super) struct FilterArgs {
    /// Only refunds of payments through this gateway
    #[arg(long, value_parser = typed::gateway)]
    gateway: Option<String>,
    /// Only refunds for orders of this account
    #[arg(long)]
    pub(super) account: Option<String>,
    #[command(flatten)]
    period: PeriodArgs,
    /// Maximum number of refunds; unlimited by default
    #[arg(long, value_name = "COUNT", value_parser = typed::count::<u32>)]
    pub(super) limit: Option<u32>,
}

#[derive(Debug, Args)]
pub(crate) struct ListArgs {
    #[command(flatten)]
    filter: FilterArgs,
    /// List the refunds that are held after a restore instead. Do not pay these out
    #[arg(long, conflicts_with_all = ["all", "state"])]
    held: bool,
    /// List the unpaid refunds of every payer. Do not pay from this list
    #[arg(long)]
    all: bool,
    /// Like --all, but only refunds in this state; may be repeated
    #[arg(long, ignore_case = true)]
    state: Vec<StateArg>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum StateArg {
    /// Nobody has begun to pay it
    Due,
    /// The portal has to ask for a payout link
    NeedsDestination,
    /// A gateway or a clerk is paying it
    InFlight,
    /// Its payout came back, so it is due again
    Bounced,
}

const STATES: [(StateArg, RefundState); 4] = [
    (StateArg::Due, RefundState::Due),
    (StateArg::NeedsDestination, RefundState::NeedsDestination),
    (StateArg::InFlight, RefundState::InFlight),
    (StateArg::Bounced, RefundState::Bounced),
];

/// The last two columns, `payer` and `batch`, are shown only with `--all` or `--state`.
const COLUMNS: [&str; 10] = [
    "payment",
    "order_id",
    "amount_idr",
    "due_at_ms",
    "reason",
    "method",
    "state",
    "obstacle",
    "payer",
    "batch",
];

/// The filters that the command applies itself. A node filters only by account, and the command
/// cannot rely on that: older nodes and the list of held refunds ignore the account.
pub(super) struct Filter {
    gateway: Option<String>,
    account_payments: Option<HashSet<PaymentName>>,
    period: [i64; 2],
}

impl FilterArgs {
    pub(super) async fn resolve(&self, global: &Global) -> Result<Filter, Failure> {
        let period = self.period.bounds()?;
        let account_payments =
            OptionFuture::from(self.account.clone().map(|account| due_to_account(global, account)))
                .await;
        Ok(Filter {
            gateway: self.gateway.clone().filter(|name| !name.is_empty()),
            account_payments: account_payments.transpose()?,
            period,
        })
    }
}

impl Filter {
    pub(super) fn matches(&self, refund: &Refund) -> bool {
        let name = refund.payment.clone().unwrap_or_default();
        let [from, until] = self.period;
        self.gateway.as_ref().is_none_or(|gateway| *gateway == name.gateway)
            && self.account_payments.as_ref().is_none_or(|names| names.contains(&name))
            && refund.due_at_ms >= from
            && (until == 0 || refund.due_at_ms < until)
    }

    fn matches_all(&self) -> bool {
        self.gateway.is_none() && self.account_payments.is_none() && self.period == [0, 0]
    }
}

/// Returns the payments of an account that have a refund due.
async fn due_to_account(
    global: &Global,
    account_id: String,
) -> Result<HashSet<PaymentName>, Failure> {
    let states = vec![PaymentState::RefundDue.into()];
    let mut names = HashSet::new();
    let filter = ListPaymentsRequest { account_id, states, ..ListPaymentsRequest::default() };
    each_payment(global, filter, |payment| names.extend(payment.name)).await?;
    Ok(names)
}

/// Returns one page of the unpaid refunds that match.
pub(super) async fn unpaid_page(
    global: &Global,
    request: &ListRefundsRequest,
) -> Result<ListRefundsResponse, Failure> {
    let call = Call::read("listing the refunds");
    global.admins().send(&call, RefundServiceClient::list_refunds, request).await
}

/// Calls `take` for every unpaid refund that matches, oldest first.
pub(crate) async fn each_refund(
    global: &Global,
    filter: ListRefundsRequest,
    mut take: impl FnMut(Refund),
) -> Result<(), Failure> {
    let progress = Progress::for_unknown_total("listing", "refunds");
    let mut request = ListRefundsRequest { page_size: page_size(None), ..filter };
    loop {
        let page = unpaid_page(global, &request).await?;
        progress.advance(page.refunds.len() as u64);
        page.refunds.into_iter().for_each(&mut take);
        if page.next_page_token.is_empty() {
            return Ok(());
        }
        request.page_token = page.next_page_token;
    }
}

impl ListArgs {
    const fn has_every_payer(&self) -> bool {
        self.all || !self.state.is_empty()
    }

    async fn fetch_page(
        &self,
        global: &Global,
        page_size: u32,
        page_token: String,
    ) -> Result<ListRefundsDueResponse, Failure> {
        let call = Call::read("listing the refunds due");
        let servers = global.admins();
        let account_id = self.filter.account.clone().unwrap_or_default();
        let (refunds, next_page_token) = if self.held {
            let message = ListHeldRefundsRequest { page_size, page_token };
            let page =
                servers.send(&call, RecoveryServiceClient::list_held_refunds, &message).await?;
            (page.refunds, page.next_page_token)
        } else if self.has_every_payer() {
            let states = STATES
                .iter()
                .filter(|(asked, _)| self.state.contains(asked))
                .map(|(_, state)| (*state).into())
                .collect();
            let message = ListRefundsRequest {
                page_size,
                page_token,
                states,
                account_id,
                ..ListRefundsRequest::default()
            };
            let page = servers.send(&call, RefundServiceClient::list_refunds, &message).await?;
            (page.refunds, page.next_page_token)
        } else {
            let message = ListRefundsDueRequest { page_size, page_token, account_id };
            return servers.send(&call, AdminServiceClient::list_refunds_due, &message).await;
        };
        Ok(ListRefundsDueResponse { refunds, next_page_token, ..Default::default() })
    }
}

pub(super) async fn run(global: &Global, args: ListArgs) -> Result<(), Failure> {
    let filter = args.filter.resolve(global).await?;
    let limit = args.filter.limit;
    let hidden_columns = if args.has_every_payer() { 0 } else { 2 };
    let columns = &COLUMNS[..COLUMNS.len() - hidden_columns];
    let mut left = limit.map_or(usize::MAX, |limit| limit as usize);
    let mut sum = 0_i64;
    let mut withheld = 0;
    let mut skipped = 0;
    let progress = Progress::for_unknown_total("searching", "refunds");
    let page = async |page_token| {
        let mut page = args
            .fetch_page(global, page_size(limit.filter(|_| filter.matches_all())), page_token)
            .await?;
        progress.advance(page.refunds.len() as u64 + page.refunds_skipped);
        page.refunds.retain(|refund| filter.matches(refund));
        // Leave out the extra record that is fetched only to detect that there are more.
        sum = page
            .refunds
            .iter()
            .take(left)
            .fold(sum, |sum, refund| sum.saturating_add(refund.amount_idr));
        left = left.saturating_sub(page.refunds.len());
        withheld = page.refunds_held;
        skipped += page.refunds_skipped;
        let records =
            page.refunds.iter().map(|refund| describe(global.output, refund, columns)).collect();
        let page = ListPage { records, next_page_token: page.next_page_token };
        page.clear_progress(&progress);
        Ok(page)
    };
    let printed = pages::print(global.output, columns, limit, page).await?;
    progress.finish();

    let Some(printed) = printed else { return Ok(()) };
    let more = if printed.has_more { "; these are the oldest, and there are more" } else { "" };
    let kind = match (args.held, args.has_every_payer()) {
        (true, _) => "held",
        (_, true) => "unpaid",
        _ => "due",
    };
    note!("refunds {kind}: {}, total {}{more}", printed.records, rupiah(sum));
    if withheld > 0 {
        note!(
            "warning: this leaves out {}, which --held lists. Refunds are held, {WHY_HELD}",
            counted(withheld, "refund")
        );
    } else if args.held && printed.records > 0 {
        note!("warning: do not pay these out. They are held, {WHY_HELD}");
    } else if args.has_every_payer() && printed.records > 0 {
        note!("warning: do not pay from this list. Pay only what `stampede refund claim` prints");
    } else if skipped > 0 {
        let bound = if printed.has_more { "at least " } else { "" };
        // A node counts them without the gateway and the period, and an older one also without the
        // account.
        let listed = if filter.matches_all() {
            "--all lists them"
        } else {
            "they need not match the filter, and --all lists those that do"
        };
        note!(
            "left out: {bound}{}, claimed, disputed, in doubt or paid automatically; {listed}",
            counted(skipped, "refund")
        );
    }
    Ok(())
}

/// Builds a refund's record with only the given `columns`, which are a subset of [`COLUMNS`].
pub(super) fn describe(format: Format, refund: &Refund, columns: &[&str]) -> Record {
    let payment = refund.payment.clone().unwrap_or_default();
    let values = [
        json!(format!("{}/{}", payment.gateway, payment.payment_id)),
        json!(refund.order_id),
        json!(refund.amount_idr),
        json!(refund.due_at_ms),
        reason(format, refund.reason()),
        non_empty(&refund.method),
        state_name(refund),
        non_empty(&refund.obstacle),
        payer_name(refund),
        json!(refund.claim.as_ref().map(|claim| &claim.batch)),
    ];
    COLUMNS.into_iter().zip(values).filter(|(name, _)| columns.contains(name)).collect()
}
