//! `reconcile`: compares a gateway's statement with the ledger, and records the payments whose
//! notification never arrived.

mod apply;
mod compare;
mod spool;
mod statement;
#[cfg(test)]
mod tests;

use std::io::{self, IsTerminal as _};
use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use self::compare::{Finding, Recorded, Scope, Verdict};
use self::spool::{Item, Spool};
use self::statement::Statement;
use super::list::each_payment;
use crate::domain::OrderId;
use crate::limits::RECONCILE_PARTITIONS;
use crate::operations::cli::Global;
use crate::operations::cli::audit::progress::Progress;
use crate::operations::cli::exit::{Code, Failure};
use crate::operations::cli::output::{self, Record, counted, note, rupiah};
use crate::operations::cli::pages::{self, Page};
use crate::operations::cli::typed;
use crate::operations::cli::typed::dates::DateOrder;
use crate::operations::cli::typed::time::PeriodArgs;
use crate::proto::admin::ListPaymentsRequest;
use crate::proto::v1::Payment;
use crate::transport::gateways::{ForeignIds, Source};

const COLUMNS: [&str; 7] = ["result", "order_id", "row", "gateway_idr", "payment", "ledger_idr", "problem"];
/// The verdicts in their order, and then the payments of other systems.
const RESULTS: [&str; 5] = ["matches", "missing_in_ledger", "missing_at_gateway", "differs", "not_compared"];
const NOT_COMPARED: usize = 4;

#[derive(Debug, Args)]
#[command(mut_arg("zone", |zone| zone.default_value("WIB").help("Zone of the times that name none, in the statement too")))]
pub(crate) struct ReconcileArgs {
    /// The statement, in CSV or xlsx
    file: PathBuf,
    /// midtrans or xendit
    #[arg(long, value_parser = parse_source)]
    gateway: Source,
    /// Record the missing payments that cannot count twice, so that their buyers get stamps or a
    /// refund
    #[arg(long)]
    apply: bool,
    /// Do not ask before recording them
    #[arg(long, requires = "apply")]
    yes: bool,
    /// Record an amount up to this far above the order's price as a fee that the buyer paid on top.
    /// Otherwise such a payment becomes a refund due
    #[arg(long, value_name = "RUPIAH", requires = "apply", value_parser = typed::rupiah)]
    fee_max_idr: Option<i64>,
    /// Print the sums instead of the differences
    #[arg(long)]
    summary: bool,
    /// How to read a date such as 05/10/2026
    #[arg(long, value_name = "ORDER", ignore_case = true)]
    date_order: Option<DateOrder>,
    #[command(flatten)]
    period: PeriodArgs,
}

fn parse_source(text: &str) -> Result<Source, &'static str> {
    Source::ALL.into_iter().find(|source| source.name().eq_ignore_ascii_case(text.trim())).ok_or("must be midtrans or xendit")
}

#[derive(Debug, Clone, Copy, Default)]
struct Sum {
    payments: u64,
    gateway_idr: i64,
    ledger_idr: i64,
}

impl Sum {
    fn add(&mut self, gateway_idr: i64, ledger_idr: i64) {
        self.payments += 1;
        self.gateway_idr = self.gateway_idr.saturating_add(gateway_idr);
        self.ledger_idr = self.ledger_idr.saturating_add(ledger_idr);
    }
}

struct Reconciliation<'a> {
    global: &'a Global,
    scope: Scope,
    spool: Spool,
    sums: [Sum; RESULTS.len()],
    /// The part of the missing payments that `--apply` records.
    recordable: Sum,
}

fn no_room(error: io::Error) -> Failure {
    Failure::new(Code::Failed, format!("cannot use a temporary file: {error}"), "set TMPDIR to a folder with free space")
}

pub(crate) async fn run(global: &Global, args: &ReconcileArgs) -> Result<(), Failure> {
    if args.apply && !args.yes && !io::stdin().is_terminal() {
        return Err(Failure::new(Code::RefusedForSafety, "there is no terminal at which to confirm --apply", "add --yes"));
    }
    let mut reconciliation = Reconciliation::of_statement(global, args)?;
    reconciliation.scope.links_ids = args.gateway == Source::Xendit && apply::links_ids(global).await?;
    let log_index = reconciliation.add_ledger().await?;
    reconciliation.find_unplaced_refunds()?;
    reconciliation.report(args.summary, log_index).await?;
    let (recordable, sums) = (reconciliation.recordable, reconciliation.sums);
    let mut open: u64 = sums[Verdict::MissingInLedger as usize..NOT_COMPARED].iter().map(|sum| sum.payments).sum();
    let mut next = "docs/finance/reconciliation.md says what to do for each";
    if args.apply && recordable.payments > 0 {
        let question =
            format!("Record {} of {} in all?", counted(recordable.payments, "payment"), rupiah(recordable.gateway_idr));
        if !args.yes && !output::agrees(&question) {
            return Err(Failure::new(Code::RefusedForSafety, "nothing was recorded", "run the command again to record them"));
        }
        open -= reconciliation.apply(args.fee_max_idr.unwrap_or(0)).await?;
    } else if recordable.payments > 0 {
        next = "--apply records the missing payments that have no problem; docs/finance/reconciliation.md explains the others";
    }
    if open == 0 {
        Ok(())
    } else {
        Err(Failure::new(
            Code::VerificationFailed,
            format!("the statement and the ledger differ in {}", counted(open, "payment")),
            next,
        ))
    }
}

impl<'a> Reconciliation<'a> {
    fn of_statement(global: &'a Global, args: &ReconcileArgs) -> Result<Self, Failure> {
        let refused = |why| {
            Failure::new(
                Code::Usage,
                format!("{}: {why}", args.file.display()),
                "nothing was changed; check --gateway and the file",
            )
        };
        let [from, until] = args.period.bounds()?;
        let mut statement = Statement::open(&args.file, args.gateway, args.period.zone, args.date_order).map_err(refused)?;
        let (mut spool, mut sums, mut shown) = (Spool::new().map_err(no_room)?, [Sum::default(); RESULTS.len()], 0);
        let progress = Progress::of_bytes("reading the statement", args.file.metadata().map_or(0, |stat| stat.len()));
        while let Some((order, entry)) = statement.next().map_err(refused)? {
            match order {
                Some(order) => spool.add(&order.to_string(), &Item::Statement(entry)).map_err(no_room)?,
                None if entry.movement.is_payment() => sums[NOT_COMPARED].add(entry.amount_idr, 0),
                None if args.gateway == Source::Xendit => {
                    spool.add(&format!("row {}", entry.row), &Item::Statement(entry)).map_err(no_room)?
                }
                None => {}
            }
            let read = statement.table.bytes_read();
            progress.advance(read - std::mem::replace(&mut shown, read));
        }
        progress.advance(statement.table.bytes_read() - shown);
        progress.finish();
        let empty = || refused("it has no payment, so its period is unknown: pass --from and --until".to_owned());
        let (first, last) = statement.span.or((from > 0 && until > 0).then_some((from, until))).ok_or_else(empty)?;
        let period = if from > 0 { from } else { first }..if until > 0 { until } else { last + 1 };
        let scope = Scope { source: args.gateway, period, unplaced_refund_idr: None, links_ids: false };
        Ok(Self { global, scope, spool, sums, recordable: Sum::default() })
    }

    /// Adds the payments of every gateway and time, because a row may have been recorded by hand,
    /// or long after it was paid. Returns the log index of the list.
    async fn add_ledger(&mut self) -> Result<u64, Failure> {
        let (global, mut written) = (self.global, Ok(()));
        let add = |payment: Payment| {
            let (name, amount_idr, at_ms) = (payment.name.unwrap_or_default(), payment.amount_idr, payment.recorded_at_ms);
            let reversed_idr = payment.reversals.iter().map(|reversal| reversal.amount_idr).sum();
            let is_refunded = reversed_idr > 0 || payment.refund.is_some_and(|refund| refund.settled.is_some());
            let (gateway, payment_id, aliases) = (name.gateway, name.payment_id, payment.aliases);
            let recorded = Recorded { gateway, payment_id, amount_idr, at_ms, is_refunded, aliases, reversed_idr };
            if !OrderId::parse(&payment.order_id).is_ok_and(ForeignIds::may_include) && written.is_ok() {
                written = self.spool.add(&payment.order_id, &Item::Ledger(recorded));
            }
        };
        let log_index = each_payment(global, ListPaymentsRequest::default(), add).await?;
        written.map(|()| log_index).map_err(no_room)
    }

    /// The reference of a refund at Xendit may be its own, and not its order's.
    fn find_unplaced_refunds(&mut self) -> Result<(), Failure> {
        let (mut count, mut smallest, mut example_row) = (0, None::<i64>, 0);
        for partition in (0..RECONCILE_PARTITIONS).filter(|_| self.scope.source == Source::Xendit) {
            let orders = self.spool.read(partition).map_err(no_room)?.into_values();
            let unplaced = orders
                .filter(|(entries, ledger)| ledger.is_empty() && entries.iter().all(|entry| !entry.movement.is_payment()));
            for refund in unplaced.flat_map(|(entries, _)| entries) {
                (count, example_row) = (count + 1, refund.row);
                smallest = Some(smallest.map_or(refund.amount_idr, |idr| idr.min(refund.amount_idr)));
            }
        }
        if count > 0 {
            note!("warning: no order is named by {}, as in row {example_row}: check the dashboard", counted(count, "refund"));
        }
        self.scope.unplaced_refund_idr = smallest;
        Ok(())
    }

    /// Compares one partition, adds it to the sums, and returns its differences.
    fn differences(&mut self, partition: usize) -> Result<Vec<Record>, Failure> {
        let mut records = Vec::new();
        for (order, (entries, ledger)) in self.spool.read(partition).map_err(no_room)? {
            for finding in self.scope.compare(&order, &entries, &ledger) {
                let gateway_idr = finding.entry.map_or(0, |entry| entry.amount_idr);
                let counterpart = finding.recorded.filter(|_| finding.verdict != Verdict::MissingInLedger);
                self.sums[finding.verdict as usize].add(gateway_idr, counterpart.map_or(0, |recorded| recorded.amount_idr));
                if self.request(&order, &finding).is_some() {
                    self.recordable.add(gateway_idr, 0);
                }
                records.extend((finding.verdict != Verdict::Matches).then(|| describe(&order, &finding)));
            }
        }
        Ok(records)
    }

    async fn report(&mut self, is_summary: bool, log_index: u64) -> Result<(), Failure> {
        let (format, mut partitions) = (self.global.output, 0..RECONCILE_PARTITIONS);
        if !is_summary {
            let page = async |_| {
                let records = partitions.next().map_or(Ok(Vec::new()), |partition| self.differences(partition))?;
                Ok(Page { records, next_page_token: if partitions.is_empty() { "" } else { "more" }.to_owned() })
            };
            pages::print(format, &COLUMNS, None, page).await?;
        }
        // Also what is left if the reader has closed the pipe.
        partitions.try_for_each(|partition| self.differences(partition).map(drop))?;
        let columns = ["result", "payments", "gateway_idr", "ledger_idr"];
        let row = |(result, sum): (&str, Sum)| {
            columns
                .into_iter()
                .zip([json!(result), json!(sum.payments), json!(sum.gateway_idr), json!(sum.ledger_idr)])
                .collect()
        };
        if is_summary {
            output::print_records(format, &columns, RESULTS.into_iter().zip(self.sums).map(row).collect());
        }
        for (result, sum) in RESULTS.into_iter().zip(self.sums).filter(|_| !is_summary) {
            note!(
                "{result}: {}, {} at the gateway, {} in the ledger",
                counted(sum.payments, "payment"),
                rupiah(sum.gateway_idr),
                rupiah(sum.ledger_idr)
            );
        }
        let [from, until] =
            [self.scope.period.start, self.scope.period.end].map(|ms| output::date(ms.unsigned_abs()).unwrap_or_default());
        note!("compared as of log index {log_index}, for the period from {from} to {until}");
        Ok(())
    }
}

fn describe(order: &str, finding: &Finding<'_>) -> Record {
    let Finding { verdict, entry, recorded, problem } = finding;
    let values = [
        json!(RESULTS[*verdict as usize]),
        json!(order),
        json!(entry.map(|entry| entry.row)),
        json!(entry.map(|entry| entry.amount_idr)),
        json!(recorded.map(|recorded| format!("{}/{}", recorded.gateway, recorded.payment_id))),
        json!(recorded.map(|recorded| recorded.amount_idr)),
        json!(problem),
    ];
    COLUMNS.into_iter().zip(values).collect()
}
