//! `reconcile`: compares a gateway's statement with the ledger, and records the payments whose
//! notification never arrived.

mod apply;
mod fetch;

use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;
use stampede_api::limits::PAGE_SIZE_MAX;
use stampede_base::exit::{Code, Failure};
use stampede_client::{Format, Global, note, terminal};
use stampede_input::gateway::Source;
use stampede_input::typed;
use stampede_input::typed::dates::DateOrder;
use stampede_reconciliation::{
    Comparison, FindingKind, Intake, IntakeError, Reconciliation, Statement, Sum, Totals,
};
use strum::IntoEnumIterator;

use super::approve::ApproveArgs;
use super::transfers::ColumnArgs;
use crate::output::pages::{self, ListPage};
use crate::output::progress::Progress;
use crate::output::{self, Record, counted, rupiah};
use crate::values::PeriodArgs;

const COLUMNS: [&str; 9] = [
    "result",
    "order_id",
    "row",
    "gateway_idr",
    "payment",
    "ledger_idr",
    "problem",
    "next",
    "sheet",
];

#[derive(Debug, Args)]
#[command(mut_arg("zone", |zone| zone.default_value("WIB").help("Zone of the times that name none, in the statement too")))]
#[command(mut_arg("approve", |approve| approve.requires("apply")))]
pub(crate) struct ReconcileArgs {
    /// The statement, in CSV or xlsx
    file: PathBuf,
    /// midtrans or xendit
    #[arg(long, value_parser = crate::values::gateway)]
    gateway: Source,
    /// A statement of an earlier period, to recognise the payments that were recorded late. Repeat
    /// it for each file
    #[arg(long, value_name = "FILE")]
    earlier: Vec<PathBuf>,
    /// Record the missing payments that cannot count twice, so that their buyers get stamps or a
    /// refund
    #[arg(long)]
    apply: bool,
    /// Do not ask before recording them
    #[arg(long, requires = "apply")]
    yes: bool,
    /// Record an amount up to this far above the order's price as a fee that the buyer paid on top.
    /// A larger payment becomes a refund due. Without this flag, any payment above the price is
    /// skipped
    #[arg(long, value_name = "RUPIAH", requires = "apply", value_parser = typed::rupiah)]
    fee_max_idr: Option<i64>,
    /// Print the sums instead of the differences
    #[arg(long)]
    summary: bool,
    /// How to read a date such as 05/10/2026
    #[arg(long, value_name = "ORDER", ignore_case = true, value_parser = crate::values::date_order())]
    date_order: Option<DateOrder>,
    #[command(flatten)]
    period: PeriodArgs,
    #[command(flatten)]
    layout: ColumnArgs,
    #[command(flatten)]
    approval: ApproveArgs,
}

fn no_room(error: io::Error) -> Failure {
    Failure::new(
        Code::Failed,
        format!("cannot use a temporary file: {error}"),
        "set TMPDIR to a folder with free space",
    )
}

pub(crate) async fn run(global: &Global, args: &ReconcileArgs) -> Result<(), Failure> {
    if args.apply && !args.yes && !io::stdin().is_terminal() {
        return Err(Failure::new(
            Code::RefusedForSafety,
            "there is no terminal at which to confirm --apply",
            "add --yes",
        ));
    }
    let mut intake = read_statement(args)?;
    let log_index = fetch::payments(global, &mut intake).await?;
    let progress = Progress::for_step("sorting the payments");
    let reconciliation = intake.finish().map_err(no_room)?;
    progress.finish();

    if let Some(refunds) = reconciliation.unplaced_refunds {
        let count = counted(refunds.count, "refund");
        let row = refunds.example;
        note!("warning: no order is named by {count}, as in {row}: check the dashboard");
    }
    let totals = compare(global.output, &reconciliation, !args.summary).await?;
    print_totals(global.output, &totals, reconciliation.not_compared, args.summary);
    let period = reconciliation.period();
    let [from, until] =
        [period.start, period.end].map(|ms| terminal::date(ms.unsigned_abs()).unwrap_or_default());
    note!("compared as of log index {log_index}, for the period from {from} to {until}");
    note!("the statement's times that name no zone were read in {}", args.period.zone);
    if totals.sum_for(FindingKind::MissingAtGateway).payments > 0 {
        note!(
            "a payment that was recorded late, as by --apply, is in an earlier statement: add that \
             file with --earlier before you correct anything"
        );
    }

    let recordable = totals.recordable;
    let mut open = totals.differences();
    let mut next = "docs/finance/reconciliation.md says what to do for each";
    if args.apply && recordable.payments > 0 {
        let verb = if args.approval.approve { "Approve" } else { "Record" };
        let question = format!(
            "{verb} {} of {} in all?",
            counted(recordable.payments, "payment"),
            rupiah(recordable.gateway_idr)
        );
        if !args.yes && !terminal::agrees(&question) {
            return Err(Failure::new(
                Code::RefusedForSafety,
                "nothing was recorded",
                "run the command again to record them",
            ));
        }
        open -= if args.approval.approve {
            apply::consent(global, &reconciliation, recordable.payments).await?
        } else {
            apply::run(global, &reconciliation, recordable.payments, args.fee_max_idr).await?
        };
    } else if recordable.payments > 0 {
        next = "--apply records the missing payments that have no problem; \
                docs/finance/reconciliation.md explains the others";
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

fn read_statement(args: &ReconcileArgs) -> Result<Intake, Failure> {
    let bounds = args.period.bounds()?;
    let statement = open_statement(args, &args.file)?;
    let progress = Progress::for_bytes(
        "reading the statement",
        args.file.metadata().map_or(0, |stat| stat.len()),
    );
    let intake = Intake::read(statement, bounds, |bytes| progress.advance(bytes));
    progress.finish();
    let mut intake = intake.map_err(|error| unreadable(&args.file, error))?;

    let progress = Progress::for_step("reading the earlier statements");
    for file in &args.earlier {
        let statement = open_statement(args, file)?;
        intake.add_earlier(statement).map_err(|error| unreadable(file, error))?;
    }
    progress.finish();
    Ok(intake)
}

fn open_statement(args: &ReconcileArgs, file: &Path) -> Result<Statement, Failure> {
    let notify = |remark: &str| note!("note: {remark}");
    let times = (args.period.zone, args.date_order);
    Statement::open(file, args.gateway, times, &args.layout.columns, notify)
        .map_err(|why| unreadable(file, IntakeError::Statement(why)))
}

fn unreadable(file: &Path, error: IntakeError) -> Failure {
    let why = match error {
        IntakeError::Statement(why) => why,
        IntakeError::UnknownPeriod => {
            "it has no payment, so its period is unknown: pass --from and --until".to_owned()
        }
        IntakeError::TemporaryFile(error) => return no_room(error),
    };
    let message = format!("{}: {why}", file.display());
    Failure::new(Code::Usage, message, "nothing was changed; check --gateway and the file")
}

/// Adds up the comparisons, and prints the differences meanwhile if `is_listed`.
async fn compare(
    format: Format,
    reconciliation: &Reconciliation,
    is_listed: bool,
) -> Result<Totals, Failure> {
    let progress = Progress::for_unknown_total("comparing", "payments");
    let mut totals = Totals::default();
    let mut differences = reconciliation
        .comparisons()
        .map_err(no_room)?
        .inspect(|_| progress.advance(1))
        .inspect(|comparison| comparison.iter().for_each(|comparison| totals.add(comparison)))
        .filter(|comparison| {
            !comparison.as_ref().is_ok_and(|comparison| comparison.kind == FindingKind::Matches)
        });
    if is_listed {
        let page_size = PAGE_SIZE_MAX as usize;
        let page = async |_| {
            let records =
                differences.by_ref().take(page_size).map(|comparison| comparison.map(describe));
            let records: Vec<Record> = records.collect::<Result<_, _>>().map_err(no_room)?;
            // A bar would garble the rows, which show the progress from here on.
            progress.finish();
            Ok(ListPage {
                next_page_token: if records.len() < page_size { "" } else { "more" }.to_owned(),
                records,
            })
        };
        pages::print(format, &COLUMNS, None, page).await?;
    }
    // Consume the comparisons that were not printed, so that the totals cover them too. Some remain
    // if the list was not requested, or if the reader closed the pipe.
    differences.try_for_each(|comparison| comparison.map(drop)).map_err(no_room)?;
    drop(differences);
    progress.finish();
    Ok(totals)
}

/// Prints the totals as the result if `is_summary`, and otherwise as messages.
fn print_totals(format: Format, totals: &Totals, not_compared: Sum, is_summary: bool) {
    let compared = FindingKind::iter().map(|kind| (kind.name(), totals.sum_for(kind)));
    let sums = compared.chain([("not_compared", not_compared)]);
    if is_summary {
        let columns = ["result", "payments", "gateway_idr", "ledger_idr"];
        let row = |(result, sum): (&str, Sum)| {
            let values =
                [json!(result), json!(sum.payments), json!(sum.gateway_idr), json!(sum.ledger_idr)];
            columns.into_iter().zip(values).collect()
        };
        return output::print_records(format, &columns, sums.map(row).collect());
    }
    for (result, sum) in sums {
        let at_gateway = rupiah(sum.gateway_idr);
        let in_ledger = rupiah(sum.ledger_idr);
        note!(
            "{result}: {}, {at_gateway} at the gateway, {in_ledger} in the ledger",
            counted(sum.payments, "payment")
        );
    }
}

fn describe(comparison: Comparison) -> Record {
    let values = [
        json!(comparison.kind.name()),
        json!(comparison.order_id),
        json!(comparison.location.map(|at| at.row)),
        json!(comparison.gateway_idr),
        json!(comparison.payment),
        json!(comparison.ledger_idr),
        json!(comparison.problem.map(|problem| problem.to_string())),
        json!(comparison.next),
        json!(comparison.location.and_then(|at| at.sheet)),
    ];
    COLUMNS.into_iter().zip(values).collect()
}
